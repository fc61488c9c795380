import test from 'ava';
import { StreamMerger, type TimedRecord } from '#manager/observe/logs/merge.ts';
import fc from '#test/support/fast-check.ts';
import { settlePromises, VirtualClock } from '#test/support/virtual-clock.ts';

const at = (ns: number, bytes = 1): TimedRecord => ({ atNs: BigInt(ns), data: new Uint8Array(bytes) });

/** A source whose records are pushed by the test. */
class Told {
  readonly #waiting: (TimedRecord | 'end')[] = [];
  #wake: () => void = () => undefined;
  taken = 0;
  returned = false;

  give(...records: (TimedRecord | 'end')[]): void {
    this.#waiting.push(...records);
    this.#wake();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<TimedRecord[]> {
    try {
      for (;;) {
        const next = this.#waiting.shift();
        if (next === 'end') return;
        if (next === undefined) await new Promise<void>((resolve) => (this.#wake = resolve));
        else {
          this.taken++;
          yield [next];
        }
      }
    } finally {
      this.returned = true;
    }
  }
}

function setUp(count: number) {
  const clock = new VirtualClock();
  const merge = new StreamMerger<TimedRecord>({ clock });
  const sources = Array.from({ length: count }, () => new Told());
  for (const source of sources) merge.add(source);
  const stop = new AbortController();
  const merged: number[] = [];
  const reading = (async () => {
    for await (const records of merge.records(stop.signal))
      merged.push(...records.map(({ atNs }) => Number(atNs)));
  })();
  return { clock, merge, sources, stop, told: merged, reading };
}

test('merge: available records of any streams are yielded in order of time', async (t) => {
  const runs = fc.array(fc.array(fc.nat({ max: 50 }), { maxLength: 20 }), { maxLength: 6 });
  await fc.assert(
    fc.property(runs, async (streams) => {
      const { merge, sources, told, reading } = setUp(streams.length);
      const sorted = streams.map((stream) => stream.sort((a, b) => a - b));
      for (const [index, stream] of sorted.entries())
        sources[index]?.give(...stream.map((ns) => at(ns)), 'end');
      merge.close();
      await reading;
      t.deepEqual(
        told,
        sorted.flat().sort((a, b) => a - b),
      );
    }),
    { numRuns: 50 },
  );
});

test('merge: waits for the first record of every source, up to a limit', async (t) => {
  const { clock, sources, told, stop } = setUp(2);
  sources[0]?.give(at(5));
  await clock.advance(900);
  t.deepEqual(told, []);
  await clock.advance(200);
  t.deepEqual(told, [5]);
  stop.abort();
});

test('merge: records within the window are sorted, and a silent source delays the others only briefly', async (t) => {
  const { clock, sources, told, stop } = setUp(3);
  for (const source of sources) source.give(at(1));
  await clock.advance(1000);
  sources[0]?.give(at(20));
  await clock.advance(50);
  sources[1]?.give(at(10));
  await clock.advance(250);
  t.deepEqual(told, [1, 1, 1, 10, 20]);
  sources[0]?.give(at(30));
  await clock.advance(100);
  t.deepEqual(told, [1, 1, 1, 10, 20, 30]);
  stop.abort();
});

test('merge: a source is read no faster than the result is consumed', async (t) => {
  const { clock, sources, told, stop } = setUp(2);
  sources[0]?.give(...Array.from({ length: 100 }, (_, ns) => at(ns, 10_000)));
  await clock.advance(10);
  t.true((sources[0]?.taken ?? 0) < 10, 'about 64 KiB, while the other has not spoken');
  t.deepEqual(told, []);
  sources[1]?.give('end');
  await clock.advance(1);
  t.is(told.length, 100);
  stop.abort();
});

test('merge: ends after it is closed and all sources have ended', async (t) => {
  const { merge, sources, told, reading } = setUp(1);
  merge.close();
  sources[0]?.give(at(1));
  await settlePromises();
  sources[0]?.give(at(2), 'end');
  await reading;
  t.deepEqual(told, [1, 2]);
});

test('merge: a source added later is merged as well', async (t) => {
  const { clock, merge, told, stop } = setUp(0);
  await clock.advance(10);
  const late = new Told();
  merge.add(late);
  late.give(at(7), 'end');
  await clock.advance(10);
  t.deepEqual(told, [7]);
  stop.abort();
});

test('merge: when the reader stops, all sources are closed', async (t) => {
  const clock = new VirtualClock();
  const merge = new StreamMerger<TimedRecord>({ clock });
  const source = new Told();
  merge.add(source);
  source.give(at(1), at(2));
  for await (const _ of merge.records(new AbortController().signal)) break;
  source.give(at(3));
  await settlePromises();
  t.true(source.returned);
});

test('merge: the failure of a source ends the result with that failure', async (t) => {
  const merge = new StreamMerger<TimedRecord>({ clock: new VirtualClock() });
  merge.add(
    (async function* (): AsyncGenerator<TimedRecord[]> {
      yield [at(1)];
      throw new Error('torn');
    })(),
  );
  const read = async (): Promise<void> => {
    for await (const _ of merge.records(new AbortController().signal));
  };
  await t.throwsAsync(read(), { message: 'torn' });
});
