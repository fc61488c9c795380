import test from 'ava';
import type { Leadership } from '#manager/consensus/consensus.ts';
import { ColdStarts } from '#manager/leader/cold-starts.ts';

const LEADER = { leader: {} } as Leadership;

/** Takes the seconds at which a leader is found, lost, found and so on. Returns the verdict at the last. */
function isColdAfter(...seconds: number[]): boolean | undefined {
  let nowMs = 0;
  const starts = new ColdStarts({ monotonicMs: () => nowMs });
  return seconds
    .map((second, index) => {
      nowMs = second * 1_000;
      return starts.follow(index % 2 === 0 ? LEADER : {});
    })
    .at(-1);
}

test('cold start: the first term after the start of a manager is one, and so is the next if that was brief', (t) => {
  t.true(isColdAfter(1));
  t.true(isColdAfter(1, 2, 3));
});

test('cold start: an election after the loss of the leader is none, but a long time without a quorum is', (t) => {
  t.false(isColdAfter(1, 60, 62));
  t.true(isColdAfter(1, 60, 90));
  t.false(isColdAfter(1, 60, 90, 120, 121));
});
