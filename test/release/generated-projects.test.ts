import test from 'ava';
import { ComposeAnswers, FAILED_SEEDS } from '#test/support/compose-oracle/answers.ts';
import { problemsOf, seedsFrom } from '#test/support/compose-oracle/comparison.ts';
import { startShoalEngine } from '#test/support/compose-oracle/engines/shoal-engine.ts';

/* Compares generated Compose projects with the recorded answers of `docker compose up`. `npm run projects` takes other seeds. */

const SEEDS = [...FAILED_SEEDS, ...seedsFrom(1, 15)];

test(`${SEEDS.length} projects: programs see what they see under docker compose up`, async (t) => {
  t.timeout(3_600_000);
  await using stack = new AsyncDisposableStack();
  const answers = stack.use(new ComposeAnswers());
  t.is(await problemsOf(SEEDS, { engine: await startShoalEngine(stack), answers }), '');
});
