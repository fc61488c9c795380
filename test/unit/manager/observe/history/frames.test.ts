import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { chartLines } from '#deploy/cli/load/chart-text.ts';
import { Copier, historyService, type SharedEvents } from '#manager/observe/history/copies.ts';
import { FRAMES_KEPT } from '#manager/observe/history/frames.ts';
import { chartRangeOf } from '#manager/observe/history/routes.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import fc from '#test/support/fast-check.ts';
import { FramesLab, NEVER, START, WEB } from './lab.ts';

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);
const minute = fc.record({
  seconds: fc.integer({ min: 10, max: 60 }),
  sentBytes: fc.nat(1e9),
  memoryKibMax: fc.nat(1e7),
  requests: fc.integer({ min: 1, max: 1e6 }),
  latencyUs: fc.nat(1e6),
});

test('roll-up: quarters have the sums, weighted means and peaks of their minutes, in any order of arrival', async (t) => {
  const arrivals = fc.uniqueArray(fc.tuple(fc.nat(59), minute, fc.boolean()), { selector: ([at]) => at });
  const property = fc.property(arrivals, async (minutes) => {
    using lab = new FramesLab();
    lab.now = 60;
    for (const [at, sample, compacts] of minutes) {
      await lab.put(at, sample);
      if (compacts) await lab.frames.compact(NEVER);
    }
    await lab.frames.compact(NEVER);
    const { Points } = await lab.chart({ since: '1h', points: '4' });
    t.is(Points.length, 4);
    for (const [quarter, point] of Points.entries()) {
      const own = minutes.flatMap(([at, sample]) => (Math.floor(at / 15) === quarter ? [sample] : []));
      if (own.length === 0) t.deepEqual(Object.keys(point), ['At']);
      if (own.length === 0) continue;
      const [Seconds, Requests] = [sum(own.map((s) => s.seconds)), sum(own.map((s) => s.requests))];
      const MemoryBytesMax = 1_024 * Math.max(...own.map((s) => s.memoryKibMax));
      const SentBytesPerSecond = Math.round(sum(own.map((s) => s.sentBytes * s.seconds)) / Seconds);
      t.like(point, { Seconds, Requests, MemoryBytesMax, SentBytesPerSecond, CPUPercent: undefined });
      const latencyMs = sum(own.map((s) => s.latencyUs * s.requests)) / Requests / 1_000;
      t.true(Math.abs((point.LatencyMs ?? -1) - latencyMs) < 0.051);
    }
  });
  await fc.assert(property, { numRuns: 20 });
});

test('chart: a gap is no zero, and the minutes after the last quarter count once', async (t) => {
  using lab = new FramesLab();
  await lab.put(13, { milliCpus: 2_000, milliCpusMax: 3_000, restarts: 1 });
  await lab.put(15, { restarts: 0 });
  await lab.put(16, { milliCpus: 0, milliCpusMax: 0, restarts: 7 });
  lab.now = 17;
  await lab.frames.compact(NEVER);
  t.like(await lab.chart({ since: '7d' }), { StepSeconds: 2_700, Summary: { CPUPercent: 100, Restarts: 8 } });
  t.deepEqual(chartLines({ ID: '', Name: 'web', Removed: false, ...(await lab.chart({ since: '5m' })) }), [
    'web, 2024-10-04 00:12 UTC to 2024-10-04 00:17 UTC; 1 min a bar, · not measured',
    'CPU        ·█··▁   mean 100.0%, max 300.0%',
    'RESTARTS   ·▂·▁█   total 8',
  ]);
});

test('chart: any range has at most the requested points, or is refused with the reason', async (t) => {
  const rangeOf = (query: Record<string, string>, now = 0) =>
    chartRangeOf(new URLSearchParams(query), (START + now) * MINUTE_MS + 1_234);
  const given = [
    fc.integer({ min: 1, max: 600_000 }),
    fc.integer({ min: 1, max: 1_000 }),
    fc.nat(99),
  ] as const;
  await fc.assert(
    fc.property(...given, (ago, points, now) => {
      const { from, until, step, isCut } = rangeOf({ since: `${ago}m`, points: String(points) }, now);
      t.true(Math.ceil((until - from) / step) <= points && from <= START + now - Math.min(ago, 43_200));
      t.is(isCut, ago > 43_200);
      t.true(step < 15 ? ago <= 2_880 : step % 15 === 0 && from % 15 === 0);
    }),
  );
  t.throws(() => rangeOf({ since: '365d', until: '40d' }), {
    message: /kept for 30 days: choose a range after/,
  });
  t.throws(() => rangeOf({ since: '1h', until: '2h' }), { message: /since must be before until/ });
  t.throws(() => rangeOf({ points: '1001' }), { message: /from 1 to 1000/ });
  t.throws(() => rangeOf({ since: 'noon' }), { message: /failed to parse/ });
});

test('frames: minutes expire after two days, and their quarters stay', async (t) => {
  using lab = new FramesLab();
  await lab.put(0, { restarts: 3 });
  lab.now = FRAMES_KEPT + 1;
  for (let at = 1; at < lab.now; at++) await lab.frames.put({ minutes: 1, at: START + at, seconds: 60 }, []);
  await lab.frames.compact(NEVER);
  t.true(lab.frames.lacks({ minutes: 1, at: START, seconds: 1 }));
  t.false(lab.frames.lacks({ minutes: 1, at: START + 1, seconds: 1 }));
  lab.reopen();
  t.is((await lab.chart({ since: '3d' })).Summary.Restarts, 3);
});

test('frames: a damaged file is replaced', async (t) => {
  using lab = new FramesLab();
  await lab.put(-2, { restarts: 1 });
  lab.reopen(() => writeFileSync(join(lab.folder, 'load.db'), 'x'.repeat(5_000)));
  await lab.put(-1, { restarts: 2 });
  t.is((await lab.chart({})).Summary.Restarts, 2);
});

const NO_EVENTS: SharedEvents = {
  sharedAfter: (serial) => ({ events: [], serial }),
  serialOf: () => 0,
  addFrom: () => undefined,
};

function copy(from: FramesLab, to: FramesLab): Promise<void> {
  const dialer = {
    client: () => historyService({ frames: from.frames, events: NO_EVENTS }),
  } as unknown as RpcDialer;
  const copier = new Copier({ frames: to.frames, events: NO_EVENTS, dialer });
  return copier.copyFrom({ nodeId: 'm' as NodeId, controlAddr: '' }, NEVER);
}

test('copies: two managers fill each other’s gaps, and keep the fuller part of a minute that both have led', async (t) => {
  using one = new FramesLab();
  using other = new FramesLab();
  const many = Array.from({ length: 600 }, (_, n) => ({
    subject: { ...WEB, id: `${n}`, name: '' },
    sample: {},
  }));
  await one.frames.put({ minutes: 1, at: START - 3, seconds: 60 }, [
    ...many,
    { subject: WEB, sample: { restarts: 1 } },
  ]);
  await one.put(-2, { restarts: 2, seconds: 40 });
  await other.put(-2, { restarts: 9, seconds: 10 });
  await other.put(-1, { restarts: 3 }, { ...WEB, project: 'moved' });
  await copy(one, other);
  await copy(other, one);
  for (const lab of [one, other]) {
    t.deepEqual(
      (await lab.chart({ since: '3m' })).Points.map(({ Restarts }) => Restarts),
      [1, 2, 3],
    );
    t.like(lab.frames.seriesOf('service', 'web'), [{ project: 'moved' }]);
  }
});

test('frames: a minute of one service writes less than 8 kB', async (t) => {
  using lab = new FramesLab();
  const loggedBytes = (): number => statSync(join(lab.folder, 'load.db-wal')).size;
  await lab.put(0, { requests: 1 });
  const before = loggedBytes();
  await lab.put(1, { requests: 1 });
  t.true(loggedBytes() - before < 8_000);
});
