import test from 'ava';
import { afterPasses, type PassReport } from '#agent/volumes/transfer/pacing.ts';
import { RateLimit } from '#agent/volumes/transfer/receive.ts';

/** Returns the decisions after passes of these durations, which send all that has changed unless `more` says otherwise. */
function decisions(seconds: readonly number[], more: Partial<PassReport> = {}): string {
  const sizes = { changedBytes: 1000, receivedBytes: 1000 };
  const passes = seconds.map((s) => ({ durationMs: s * 1000, sendMs: s * 1000, ...sizes, ...more }));
  return passes.map((_, i) => afterPasses(passes.slice(0, i + 1))).join(' ');
}

test('passes: repeat while they get shorter, until one is short', (t) => {
  t.is(decisions([0.5]), 'stop');
  t.is(decisions([600, 60, 6, 0.6]), 'repeat repeat repeat stop');
});

test('passes: one that gains nothing is the last, if its time is tolerable', (t) => {
  t.is(decisions([60, 5, 5]), 'repeat repeat stop');
});

test('passes: time for reading large files or listing many is no reason to fail', (t) => {
  t.is(decisions([60, 60], { receivedBytes: 10 }), 'repeat stop');
  t.is(decisions([60, 60], { sendMs: 100 }), 'repeat stop');
});

test('passes: the third long one without a gain fails, and so does the twentieth', (t) => {
  t.is(decisions([60, 60, 30, 40, 50]), 'repeat repeat repeat repeat tooFast');
  const slowly = Array.from({ length: 20 }, (_, i) => 10_000 * 0.75 ** i);
  t.is(decisions(slowly), `${'repeat '.repeat(19)}tooFast`);
});

test('rate limit: spreads data over its time in short waits, and saves up little while idle', async (t) => {
  let nowMs = 0;
  const waits: number[] = [];
  const sleep = async (ms: number): Promise<void> => {
    waits.push(ms);
    nowMs += ms;
  };
  const limit = new RateLimit(1000, {
    clock: { monotonicMs: () => nowMs, sleep },
    signal: new AbortController().signal,
  });
  nowMs += 60_000;
  for (const slice of limit.slices(new Uint8Array(450))) await limit.spend(slice.length);
  t.deepEqual(waits, [100, 100, 100, 50]);
});
