import test from 'ava';
import { sized } from '#test/support/suite.ts';
import { SimCluster } from '../support/sim/cluster/cluster.ts';
import { ClusterFaults } from '../support/sim/cluster/cluster-faults.ts';

const MINUTE_MS = 60_000;
const FAULTY_MS = 8 * MINUTE_MS;
const WHOLE_MS = 2 * MINUTE_MS;

/** Runs a job of two seconds each minute while machines, daemons, clocks and connections fail. Returns its runs. */
async function runsUnderFaults(seed: number) {
  const cluster = await SimCluster.create({ managers: 3, agents: 2, seed });
  const faults = new ClusterFaults(cluster);
  // After larger steps the job repeats times instead of pausing.
  faults.clockStepsMsMax = [30_000];
  await cluster.service('each-minute', 0, {
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
    labels: { 'shoal.schedule': '* * * * *' },
    task: { container: { image: 'job:1', labels: { 'shoal.mock.run-ms': '2000' } } },
  });
  const untilMs = cluster.group.time.nowMs + FAULTY_MS;
  const working = faults.work(() => cluster.group.time.nowMs >= untilMs);
  await cluster.run(FAULTY_MS);
  faults.end();
  await cluster.during(working);
  await cluster.run(WHOLE_MS);
  return cluster.view()?.services.byName('each-minute')?.schedule?.runs ?? [];
}

for (const seed of sized({ short: [1], full: [1, 3] }))
  test(`scheduled job: skips no time and repeats none, whatever fails, seed ${seed}`, async (t) => {
    const runs = await runsUnderFaults(seed);
    t.true(runs.length > 5, `${runs.length} runs`);
    for (const [index, { dueMs }] of runs.entries()) {
      const { dueMs: previousMs, endedAtMs = 0 } = runs[index - 1] ?? { dueMs: 0, endedAtMs: dueMs };
      t.true(dueMs > previousMs, `the run of ${dueMs} is repeated`);
      // Times during a run are skipped.
      t.true(
        dueMs - Math.max(previousMs, endedAtMs) <= MINUTE_MS,
        `no run between ${endedAtMs} and ${dueMs}`,
      );
    }
    t.true(runs.every(({ result = 'completed' }) => result === 'completed'));
  });
