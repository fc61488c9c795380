import test from 'ava';
import { ComposeAnswers, RECORDED_COUNT } from '#test/support/compose-oracle/answers.ts';
import { problemsOf, seedsFrom } from '#test/support/compose-oracle/comparison.ts';
import { startShoalEngine } from '#test/support/compose-oracle/engines/shoal-engine.ts';

/* Compares generated Compose projects with the recorded answers of `docker compose up`. `npm run projects` takes other seeds. */

/** Each test starts a new cluster, because volumes outlast their stacks. */
const PROJECTS_PER_TEST = 50;

for (let first = 1; first <= RECORDED_COUNT; first += PROJECTS_PER_TEST) {
  const seeds = seedsFrom(first, PROJECTS_PER_TEST);
  test.serial(
    `seeds ${first} to ${seeds.at(-1)}: programs see what they see under docker compose up`,
    async (t) => {
      t.timeout(3_600_000);
      await using stack = new AsyncDisposableStack();
      const answers = stack.use(new ComposeAnswers());
      t.is(await problemsOf(seeds, { engine: await startShoalEngine(stack), answers }), '');
    },
  );
}
