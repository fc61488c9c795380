import test from 'ava';
import { type BuildEngine, startShoal } from '#test/support/builds/build-engines.ts';
import { compareBuilds, RECORDED_SEEDS } from '#test/support/builds/comparison.ts';
import { PeerAnswers, RECORDED } from '#test/support/builds/peer-answers.ts';
import { sized } from '#test/support/suite.ts';

/* Compares generated builds with the recorded answers of dockerd. `npm run builds -- --seeds N --shrink` shrinks one. */

const answers = new PeerAnswers(RECORDED);
let shoal: BuildEngine;

test.before(async () => {
  shoal = await startShoal();
});
test.after.always(() => shoal[Symbol.asyncDispose]());

for (const [builder, seeds] of Object.entries(RECORDED_SEEDS)) {
  test(`generated builds, ${builder} builder: refusals, files and configuration are those of dockerd`, async (t) => {
    const differing: string[] = [];
    await compareBuilds(
      {
        seeds: sized({ short: seeds.slice(0, seeds.length / 4), full: seeds }),
        isClassic: builder === 'classic',
        shrunkMax: 0,
      },
      { builder: shoal.builder, answers, report: (text) => void differing.push(text) },
    );
    t.is(differing.length, 0, differing.join('\n\n'));
  });
}
