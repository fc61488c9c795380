import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { LeadershipTimer } from '#manager/consensus/client/leadership-timer.ts';
import { RaftHealth } from '#manager/consensus/client/raft-health.ts';
import { RaftMetrics } from '#manager/consensus/raft-metrics.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { openTestStore } from '#test/support/local-log.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('health: metrics of the Raft loop are recorded and passed on', (t) => {
  const seen: [string, number][] = [];
  const metrics = {
    ...nullMetrics,
    histogram: (name: string) => ({ observe: (value: number) => void seen.push([name, value]) }),
  };
  const health = new RaftHealth('/nowhere', { metrics, clock: new VirtualClock() });
  const core = new RaftMetrics(health.metrics);
  t.is(health.fsync(), undefined);
  core.synced(0.004);
  core.ticked(200, 10);
  t.is(health.fsync()?.count, 1);
  t.true((health.fsync()?.p99Ms ?? 0) >= 4);
  t.true((health.tickLate()?.p99Ms ?? 0) >= 200);
  t.deepEqual(seen, [
    ['shoal_raft_fsync_seconds', 0.004],
    ['shoal_raft_tick_late_seconds', 0.2],
  ]);
});

test('health: diskFull follows the metric of the Raft loop', (t) => {
  const set: [string, number][] = [];
  const metrics = {
    ...nullMetrics,
    gauge: (name: string) => ({ set: (value: number) => void set.push([name, value]) }),
  };
  const health = new RaftHealth('/nowhere', { metrics, clock: new VirtualClock() });
  const core = new RaftMetrics(health.metrics);
  t.false(health.diskFull);
  core.diskFull(true);
  t.true(health.diskFull);
  core.diskFull(false);
  t.false(health.diskFull);
  t.deepEqual(
    set.map(([, value]) => value),
    [0, 1, 0],
  );
});

test('health: diskBytes is the size of log and snapshots, 0 without state', async (t) => {
  const dir = await mkdtemp(join(tmpdir(), 'shoal-test-health-'));
  t.teardown(() => rm(dir, { recursive: true }));
  const health = new RaftHealth(dir, { metrics: nullMetrics, clock: new VirtualClock() });
  t.is(await health.diskBytes(), 0);
  for (const folder of ['log', 'snapshots']) {
    await mkdir(join(dir, folder));
    await writeFile(join(dir, folder, 'file'), Buffer.alloc(1_000));
  }
  t.is(await health.diskBytes(), 2_000);
});

test('leadership timer: starts when the leader is lost, stops when one is known', async (t) => {
  const { log, clock } = openTestStore();
  using watch = new LeadershipTimer({ consensus: log, clock });
  t.is(watch.leaderless(), undefined);
  const lostAtMs = Math.floor(clock.wallMs());
  log.loseLeadership();
  await clock.advance(3_000);
  log.loseLeadership();
  t.deepEqual(watch.leaderless(), { sinceMs: lostAtMs, forMs: 3_000 });
  log.lead();
  t.is(watch.leaderless(), undefined);
});

test('leadership timer: without a leader since the start, counts from the start', async (t) => {
  const { log, clock } = openTestStore();
  log.loseLeadership();
  using watch = new LeadershipTimer({ consensus: log, clock });
  await clock.advance(10);
  t.is(watch.leaderless()?.forMs, 10);
});

test('leadership timer: counts the time of each leader from its election', async (t) => {
  const { log, clock } = openTestStore();
  using watch = new LeadershipTimer({ consensus: log, clock });
  await clock.advance(3_000);
  t.is(watch.leaderForMs(), 3_000);
  log.loseLeadership();
  await clock.advance(2_000);
  t.is(watch.leaderForMs(), 0);
  log.lead();
  await clock.advance(1_000);
  t.is(watch.leaderForMs(), 1_000);
});
