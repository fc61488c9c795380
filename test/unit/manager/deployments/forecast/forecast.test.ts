import test from 'ava';
import { forecast } from '#manager/deployments/forecast/forecast.ts';
import { serviceDifference } from '#manager/orchestrator/plan-difference.ts';
import type { Change } from '#manager/store/changes.ts';
import { TablesCopy } from '#manager/store/store-copy.ts';
import { Tables } from '#manager/store/tables.ts';
import type { StoreCopy } from '#manager/store/view.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { clusterRow, networkRow, nodeRow } from '../../leader/rows.ts';

const WEB = 'service-web' as ServiceId;

/** Returns a cluster of three nodes, on which the tasks of `web` run. */
async function clusterWith(spec: Partial<ServiceSpec>): Promise<StoreCopy> {
  const copy = new TablesCopy(new Tables(), 1, 1_700_000_000_000);
  copy.write([
    { kind: 'putCluster', cluster: clusterRow() },
    {
      kind: 'putNetwork',
      network: networkRow('ingress', { ingress: true, ipam: { configs: [{ subnet: '10.0.0.0/24' }] } }),
    },
    ...['a', 'b', 'c'].map((name): Change => ({ kind: 'putNode', node: nodeRow(name, {}) })),
  ]);
  await change(copy, spec);
  return copy;
}

function change(copy: StoreCopy, spec: Partial<ServiceSpec>): Promise<string[]> {
  const before = copy.view().services.get(WEB)?.spec ?? {
    name: 'web',
    task: { container: { image: 'web:1' } },
    mode: { kind: 'replicated', replicas: 3 },
  };
  return planned(copy, [{ kind: 'putService', service: { id: WEB, spec: { ...before, ...spec } } }]);
}

/** Returns the effects of changes as the command prints them. The copy keeps them. */
async function planned(copy: StoreCopy, changes: readonly Change[]): Promise<string[]> {
  const before = copy.view();
  const Complete = await forecast(copy, async () => copy.write(changes), new AbortController().signal);
  const service = serviceDifference(before, copy.view(), WEB);
  return planLines({ Replies: [], Objects: [], Services: service ? [service] : [], Complete });
}

function down(node: string): Change {
  return {
    kind: 'setNodeStatus',
    nodeId: node as NodeId,
    status: { state: 'down', sinceMs: 1_700_000_000_000 },
  };
}

test('forecast: when a service is scaled, only new tasks are created', async (t) => {
  const copy = await clusterWith({});
  t.deepEqual(await change(copy, { mode: { kind: 'replicated', replicas: 5 } }), [
    'service web: update',
    '  web.4: create on a',
    '  web.5: create on b',
    '  3 tasks stay as they are',
  ]);
});

test('forecast: when the image changes, the forecast replaces every task, however long the update takes', async (t) => {
  const copy = await clusterWith({ update: { parallelism: 1, delayNs: 3_600e9 } });
  t.deepEqual(await change(copy, { task: { container: { image: 'web:2' } } }), [
    'service web: update',
    '  web.1: replace on a',
    '  web.2: replace on b',
    '  web.3: replace on c',
  ]);
});

test('forecast: when labels of the service change, the forecast changes it in place', async (t) => {
  const copy = await clusterWith({});
  t.deepEqual(await change(copy, { labels: { team: 'a' } }), [
    'service web: update in place',
    '  3 tasks stay as they are',
  ]);
});

test('forecast: when a node fails, its tasks move, or find no node where the others have no room', async (t) => {
  const copy = await clusterWith({});
  t.deepEqual(await planned(copy, [down('a')]), [
    'service web: same settings',
    '  web.1: move from a to b',
    '  2 tasks stay as they are',
  ]);
  const full = await clusterWith({ task: { container: { image: 'web:1' }, placement: { maxReplicas: 1 } } });
  t.deepEqual(await planned(full, [down('a')]), [
    'service web: same settings',
    '  web.1: move, finds no node: no suitable node (max replicas per node limit exceed; 1 node not available for new tasks): 1 per node; down. Possible changes: raise --replicas-max-per-node or add a node; start a',
    '  2 tasks stay as they are',
  ]);
});

test('forecast: scheduled jobs do not run while an update takes longer', async (t) => {
  const copy = await clusterWith({ update: { delayNs: 3600e9 } });
  const id = 'service-backup' as ServiceId;
  const mode = { kind: 'global-job' } as const;
  const spec = { name: 'backup', mode, task: { container: { image: 'backup' } } };
  const labels = { 'shoal.schedule': '* * * * *' };
  copy.write([
    { kind: 'putService', service: { id, spec: { ...spec, labels } } },
    {
      kind: 'setJobSchedule',
      serviceId: id,
      schedule: { rule: '* * * * * UTC', sinceMs: copy.nowMs, forceUpdate: 0, runs: [] },
    },
  ]);
  const startedMs = copy.nowMs;
  await change(copy, { task: { container: { image: 'web:2' } } });
  t.true(copy.nowMs > startedMs + 3_600_000);
  t.is(copy.view().tasks.serviceTaskCount(id), 0);
});

test('forecast: when a service needs several passes, the forecast places and starts all its tasks', async (t) => {
  const copy = await clusterWith({});
  await change(copy, { mode: { kind: 'replicated', replicas: 2_000 } });
  t.deepEqual([...copy.view().tasks.countByState()], [[TaskState.Running, 2_000]]);
});
