import test from 'ava';
import { type BuildEngine, startShoal } from '#test/support/builds/build-engines.ts';
import { forEachBuild } from '#test/support/builds/comparison.ts';
import type { BuildFailure } from '#test/support/builds/failure.ts';
import { PeerAnswers, RECORDED } from '#test/support/builds/peer-answers.ts';
import { WRITTEN_BUILDS } from '#test/support/builds/written/all.ts';
import { sized } from '#test/support/suite.ts';
import { DOCKERD } from '../../../../bench/peers/dockerd.ts';

/* Compares builds with the recorded answers of dockerd: `npm run builds -- --record` records them anew. */

/** Messages whose text has changed in later releases of BuildKit. */
const NEWER: Readonly<Record<string, BuildFailure>> = {
  'COPY with an unknown flag': failureOf('dockerfile parse error on line 2: unknown flag: --user'),
  'EXPOSE of a word': failureOf('invalid containerPort: web'),
  'HEALTHCHECK of an unknown type': failureOf(
    'dockerfile parse error on line 2: unknown type "TRY" in HEALTHCHECK (try CMD)',
  ),
};

function failureOf(message: string): BuildFailure {
  return { code: 1, message, lines: [2] };
}

const answers = new PeerAnswers(RECORDED);
let shoal: BuildEngine;

test.before(async () => {
  shoal = await startShoal();
});
test.after.always(() => shoal[Symbol.asyncDispose]());

for (const [subject, cases] of Object.entries(WRITTEN_BUILDS)) {
  test(`docker buildx build, ${subject}: configuration, history, files and errors are those of BuildKit`, async (t) => {
    const all = Object.entries(cases);
    await forEachBuild(
      sized({ short: all.filter((_, at) => at % 3 === 0), full: all }),
      async ([name, given]) => {
        const failure = NEWER[name];
        const expected = failure ? { failure } : await answers.outcomeOf(DOCKERD, given);
        t.deepEqual((await shoal.builder.build(given)).outcome, expected, name);
      },
    );
  });
}
