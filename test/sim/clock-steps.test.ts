import test from 'ava';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimCluster } from '../support/sim/cluster/cluster.ts';

const HOUR_MS = 3_600_000;
const DELAY_MS = 60_000;
/** The clocks of simulated managers run at different speeds. */
const MARGIN_MS = 20_000;
const NS_PER_MS = 1_000_000;

const leaderOf = (cluster: SimCluster): string => cluster.group.leader()?.name ?? '';

function running(cluster: SimCluster): Task[] {
  return [...(cluster.view()?.tasks.all() ?? [])].filter(({ status }) => status.state === TaskState.Running);
}

const STEPS: Readonly<Record<string, (cluster: SimCluster, byMs: number) => Promise<void>>> = {
  "the leader's clock steps": async (cluster, byMs) => cluster.stepClock(leaderOf(cluster), byMs),
  'the clock of the next leader differs': async (cluster, byMs) => {
    const leader = leaderOf(cluster);
    for (const { name, raft } of cluster.nodes) if (raft && name !== leader) cluster.stepClock(name, byMs);
    await cluster.run(3_000);
    cluster.crash(leader);
    await cluster.run(4_000);
    cluster.restart(leader);
  },
};

/** Returns a cluster whose only task has just failed and waits for its restart. */
async function withWaitingRestart(managers: number): Promise<SimCluster> {
  const cluster = await SimCluster.create({ managers, agents: 1 });
  const restart = { condition: 'any', delayNs: DELAY_MS * NS_PER_MS, maxAttempts: 0 } as const;
  await cluster.service('web', 1, { task: { container: { image: 'web:1' }, restart } });
  await cluster.converge();
  for (const { executor } of cluster.nodes) executor.endAll({ code: 1 });
  await cluster.run(1_000);
  return cluster;
}

for (const [name, step] of Object.entries(STEPS))
  for (const hours of [-2, 2]) {
    test(`restart delay: keeps its length if ${name} by ${hours} hours`, async (t) => {
      const cluster = await withWaitingRestart(3);
      const failedAtMs = cluster.group.time.nowMs;
      await step(cluster, hours * HOUR_MS);
      await cluster.service('other', 0);
      await cluster.run(failedAtMs + DELAY_MS - MARGIN_MS - cluster.group.time.nowMs);
      t.is(running(cluster).length, 0);
      await cluster.run(2 * MARGIN_MS);
      t.is(running(cluster).length, 1);
    });

    test(`update delay: keeps its length if ${name} by ${hours} hours`, async (t) => {
      const cluster = await SimCluster.create({ managers: 3, agents: 1 });
      const update = { parallelism: 1, delayNs: DELAY_MS * NS_PER_MS };
      await cluster.service('web', 2, { update });
      await cluster.converge();
      await cluster.service('web', 2, { update, task: { container: { image: 'web:2' } } });
      const updated = (): number => {
        const version = cluster.view()?.services.byName('web')?.specVersion;
        return running(cluster).filter(({ specVersion }) => specVersion === version).length;
      };
      await cluster.run(3_000);
      await step(cluster, hours * HOUR_MS);
      await cluster.service('other', 0);
      await cluster.run(DELAY_MS - MARGIN_MS - 10_000);
      t.is(updated(), 1);
      await cluster.run(2 * MARGIN_MS + 10_000);
      t.is(updated(), 2);
    });

    test(`scheduled job: runs once a minute if ${name} by ${hours} hours`, async (t) => {
      const cluster = await SimCluster.create({ managers: 3, agents: 1 });
      await cluster.service('job', 0, {
        mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
        labels: { 'shoal.schedule': '* * * * *' },
        task: { container: { image: 'job:1', labels: { 'shoal.mock.run-ms': '2000' } } },
      });
      await step(cluster, hours * HOUR_MS);
      await cluster.run(190_000);
      const runs = cluster.view()?.services.byName('job')?.schedule?.runs.length ?? 0;
      t.true(runs >= 2 && runs <= 4, `${runs} runs`);
    });
  }

test('restart delay: does not grow if the only manager starts again with a clock that was set back', async (t) => {
  const cluster = await withWaitingRestart(1);
  cluster.stepClock('m1', 2 * HOUR_MS);
  await cluster.service('other', 0);
  await cluster.run(1_000);
  cluster.crash('m1');
  cluster.restart('m1');
  await cluster.run(DELAY_MS + MARGIN_MS);
  t.is(running(cluster).length, 1);
});
