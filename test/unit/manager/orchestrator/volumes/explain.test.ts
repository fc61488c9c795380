import test from 'ava';
import { explanationLines } from '#deploy/cli/service/explain.ts';
import { forecast } from '#manager/deployments/forecast/forecast.ts';
import { newObstacles } from '#manager/deployments/forecast/volumes.ts';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { serviceDifference } from '#manager/orchestrator/plan-difference.ts';
import { volumeDifferences } from '#manager/orchestrator/volumes/difference.ts';
import type { Change } from '#manager/store/changes.ts';
import type { TablesView } from '#manager/store/store-copy.ts';
import { TablesCopy } from '#manager/store/store-copy.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { mount, ReportingCluster } from './reporting-cluster.ts';

const DB = 'service-db' as ServiceId;

/** Returns a cluster in which the service db has 48 MB in the volume data on node a. */
function withDatabase(labels?: LabelMap): ReportingCluster {
  const sim = new ReportingCluster();
  sim.deploy('db', [mount('data', labels)]);
  sim.folder('data', 'a', { ...sim.volume('data').copies[0]?.folder, sizeBytes: 48e6 });
  return sim;
}

async function explained(sim: ReportingCluster): Promise<string[]> {
  sim.settle();
  const { view } = sim;
  return explanationLines(explainService(view, await countedUsage(view), sim.get(DB), sim.nowMs)).slice(0, 2);
}

async function planned(sim: ReportingCluster, ...changes: Change[]): Promise<string> {
  const before = sim.view as TablesView;
  const copy = new TablesCopy(before.copy(), before.version, sim.nowMs);
  const Complete = await forecast(copy, async () => copy.write(changes), new AbortController().signal);
  const after = copy.view();
  const Services = [serviceDifference(before, after, DB) ?? []].flat();
  const Volumes = volumeDifferences(before, after, await newObstacles(before, after, copy.nowMs), copy.nowMs);
  return planLines({ Replies: [], Objects: [], Services, Volumes, Complete }).join('\n');
}

function drain(node: string): Change {
  return { kind: 'setNodeSpec', nodeId: node as NodeId, spec: { role: 'worker', availability: 'drain' } };
}

function down({ nowMs }: ReportingCluster): Change {
  return { kind: 'setNodeStatus', nodeId: 'a' as NodeId, status: { state: 'down', sinceMs: nowMs } };
}

test('explain: names the volume that keeps a task on its node, or makes it wait', async (t) => {
  const sim = withDatabase();
  t.deepEqual(await explained(sim), [
    'db.1 on a (running): runs where the data of volume data is',
    'volume data on a (48MB): its tasks run where the data is; "shoal volume move data NODE" moves both',
  ]);
  sim.commit(['a', 'b', 'c'].map(drain));
  t.regex((await explained(sim))[1] ?? '', /^volume data on a \(48MB\): .*drained/);
  sim.nodeState('a', 'down');
  t.regex(
    (await explained(sim))[0] ?? '',
    /^db.1 has no node \(pending\): volume data is on a, which is down/,
  );
});

test('plan: a drain moves the task and its volume, unless no other node can take them', async (t) => {
  const sim = withDatabase();
  t.is(
    await planned(sim, drain('a')),
    'service db: same settings\n  db.1: move from a to b\nvolume data (48MB): move from a to b',
  );
  t.regex(await planned(sim, ...['a', 'b', 'c'].map(drain)), /^volume data \(48MB\): cannot leave a: /);
});

test('plan: when its node fails, a task waits, or starts empty if its label says so', async (t) => {
  const sim = withDatabase();
  t.regex(
    await planned(sim, down(sim)),
    /finds no node: volume data is on a.*\nvolume data \(48MB\): unavailable until a returns: no backup$/,
  );
  const empty = withDatabase({
    'shoal.volume.on-node-loss': 'empty',
    'shoal.volume.on-node-loss.after': '0s',
  });
  t.regex(
    await planned(empty, down(empty)),
    /move from a to b\nvolume data \(48MB\): start empty on b; the data stays on a$/,
  );
});

test('plan: a service that changes its volume gets a new one, and the old data stays', async (t) => {
  const sim = withDatabase();
  const spec = { ...sim.get(DB).spec, task: { container: { image: 'db:1', mounts: [mount('other')] } } };
  t.regex(
    await planned(sim, { kind: 'putService', service: { id: DB, spec } }),
    /volume data \(48MB\): no service uses it; the data stays on a\nvolume other: create on \w$/,
  );
});
