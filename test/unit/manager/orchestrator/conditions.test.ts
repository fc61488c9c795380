import test from 'ava';
import { nodeView, withConditionsInVersion } from '#manager/api/convert/node.ts';
import { NO_TLS } from '#manager/api/convert/tls-info.ts';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { conditionsOf, withConditions } from '#proto/types/conditions.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Node, NodeDescription } from '#proto/types/objects.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { engineVersionOf, releaseOf } from '#proto/types/version.ts';
import { nodeRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function cluster(names: string, taskHistoryPerSlot = 5): SimulatedCluster {
  const sim = new SimulatedCluster();
  const stored = sim.view.cluster as Cluster;
  sim.commit([{ kind: 'putCluster', cluster: { ...stored, spec: { ...stored.spec, taskHistoryPerSlot } } }]);
  for (const name of names) sim.node(name, { labels: { zone: name } });
  return sim;
}

function report(sim: SimulatedCluster, name: string, ...kinds: string[]): void {
  const conditions = kinds.map((kind) => ({ kind, message: 'cause; remedy' }));
  const description = withConditions(nodeRow(name, {}).description as NodeDescription, conditions);
  sim.commit([{ kind: 'setNodeStatus', nodeId: name as NodeId, status: { state: 'ready' }, description }]);
  sim.settle();
}

function deploy(sim: SimulatedCluster, replicas: number | 'global', task: Partial<TaskSpec> = {}): ServiceId {
  const mode: ServiceSpec['mode'] =
    replicas === 'global' ? { kind: 'global' } : { kind: 'replicated', replicas };
  const id = sim.service('web', { mode, task: { container: { image: 'web:1' }, ...task } });
  sim.settle();
  return id;
}

function nodesOf(sim: SimulatedCluster, id: ServiceId): string {
  return sim
    .running(id)
    .map(({ nodeId }) => nodeId)
    .sort()
    .join('');
}

/** Lets these nodes reject every task. Returns the node of each rejection. */
function rejectOn(sim: SimulatedCluster, names: string): string[] {
  const rejections: string[] = [];
  sim.outcome = ({ nodeId = '' }, _spec, step) => {
    if (step !== 'prepare' || !names.includes(nodeId)) return 'works';
    rejections.push(nodeId);
    return 'fails';
  };
  return rejections;
}

for (const [kind, withOthers, alone] of [
  ['DiskFull', 'bbcc', ''],
  ['DiskReadOnly', 'bbcc', ''],
  ['DiskNearlyFull', 'bbcc', 'aaaa'],
  ['MemoryPressure', 'bbcc', 'aaaa'],
  ['DataPlaneNotApplied', 'bbcc', 'aaaa'],
  ['ClockOff', 'bbcc', 'aaaa'],
  ['OfANewerRelease', 'aabc', 'aaaa'],
] as const)
  test(`conditions: node a has ${kind}: tasks run on "${withOthers}", and on "${alone}" without other nodes`, (t) => {
    const placed = ['abc', 'a'].map((names) => {
      const sim = cluster(names);
      report(sim, 'a', kind);
      return nodesOf(sim, deploy(sim, 4));
    });
    t.deepEqual(placed, [withOthers, alone]);
  });

test('conditions: an avoided node gets the tasks that fit nowhere else, also if it is alone in its zone', (t) => {
  const sim = cluster('ab');
  report(sim, 'a', 'DiskNearlyFull');
  const web = deploy(sim, 3, { placement: { maxReplicas: 2, preferences: ['node.labels.zone'] } });
  t.is(nodesOf(sim, web), 'abb');
});

test('conditions: memory pressure moves no task, also of a service that is rebalanced', (t) => {
  const sim = cluster('ab');
  const labels = { [SERVICE_SETTINGS.rebalance.label]: 'auto' };
  const web = sim.service('web', { labels, mode: { kind: 'replicated', replicas: 4 } });
  sim.settle();
  const before = sim.running(web);
  report(sim, 'a', 'MemoryPressure');
  sim.advance(3_600_000);
  t.deepEqual(sim.running(web), before);
});

test('conditions: a task of a global service waits for a full disk with the reason, and starts when it ends', (t) => {
  const sim = cluster('ab');
  report(sim, 'a', 'DiskFull');
  report(sim, 'b', 'DiskNearlyFull');
  const web = deploy(sim, 'global');
  t.is(nodesOf(sim, web), 'b');
  t.is(
    sim.tasks(web).find(({ nodeId }) => nodeId === 'a')?.status.error,
    'no suitable node (DiskFull on 1 node): a has DiskFull: cause; remedy. Possible changes: repair a or add a node',
  );
  report(sim, 'a');
  t.is(nodesOf(sim, web), 'ab');
});

for (const replicas of [1, 'global'] as const)
  test(`conditions: a stop-first update keeps the task on a full disk until its successor has a node (${replicas})`, (t) => {
    const sim = cluster('a');
    const web = deploy(sim, replicas);
    const images = (): string[] => sim.running(web).map((task) => sim.imageOf(task));
    report(sim, 'a', 'DiskFull');
    sim.image(web, 'web:2');
    sim.settle();
    t.deepEqual(images(), ['web:1']);
    report(sim, 'a');
    t.deepEqual(images(), ['web:2']);
  });

test('conditions: running tasks stay, and explain names the nodes that new ones avoid', (t) => {
  const sim = cluster('abc');
  const web = deploy(sim, 3);
  report(sim, 'a', 'DiskFull');
  report(sim, 'b', 'ClockOff');
  t.is(nodesOf(sim, web), 'abc');
  const usage = new UsageCounters((id, version) => sim.view.revision(id, version));
  while (usage.countSome(sim.view));
  const { FittingNodes, Refusals } = explainService(sim.view, usage, sim.get(web), sim.nowMs);
  t.deepEqual(FittingNodes, ['c']);
  t.deepEqual(
    Refusals.map(({ Reason }) => Reason),
    [
      'DiskFull on 1 node: a has DiskFull: cause; remedy',
      'used only if no other node fits: b has ClockOff: cause; remedy',
    ],
  );
});

for (const limit of [0, 1, 5, -1]) {
  test(`rejection: history limit ${limit}: a task reaches the only node that takes it without a delay`, (t) => {
    const sim = cluster('abcd', limit);
    const rejections = rejectOn(sim, 'abc');
    const web = deploy(sim, 1, { placement: { preferences: ['node.labels.zone'] } });
    t.is(nodesOf(sim, web), 'd');
    t.deepEqual(rejections, ['a', 'b', 'c']);
    t.is(sim.tasks(web).length, 1 + (limit < 0 ? 3 : Math.min(3, limit)));
  });

  for (const names of ['a', 'abc', 'abcdefghijkl'])
    test(`rejection: history limit ${limit}: all of ${names.length} nodes reject a task, and the delays grow`, (t) => {
      const sim = cluster(names, limit);
      const rejections = rejectOn(sim, names);
      const web = deploy(sim, 1);
      t.true(rejections.length <= Math.min(names.length, 5) + 1);
      rejections.length = 0;
      for (let seconds = 0; seconds < 600; seconds += 5) sim.advance(5_000);
      t.true(rejections.length >= 5 && rejections.length <= 8, String(rejections.length));
      t.true(limit < 0 || sim.tasks(web).length <= 6);
    });
}

test('rejection: the last attempt of the restart policy waits for the delay', (t) => {
  const sim = cluster('abcd');
  rejectOn(sim, 'ab');
  const web = deploy(sim, 1, { restart: { maxAttempts: 2 } });
  t.is(sim.tasks(web).find(({ nodeId }) => nodeId === 'c')?.desired, TaskState.Ready);
  sim.advance(5_000);
  t.is(nodesOf(sim, web), 'c');
});

test('conditions: the API shows them, also unknown ones, with the state and release unchanged, until the node is down', (t) => {
  const sim = cluster('a');
  report(sim, 'a', 'Of a newer release', 'DiskFull');
  const node = sim.view.nodes.get('a' as NodeId) as Node;
  const version = node.description?.engine.version;
  t.like(nodeView(withConditionsInVersion(node), NO_TLS), {
    Description: { Engine: { EngineVersion: `${version}-DiskFull-Ofanewerrelease` } },
    Status: { State: 'ready', Message: 'DiskFull: cause; remedy; Of a newer release: cause; remedy' },
  });
  t.is(releaseOf(`${engineVersionOf('0.4.0')}-DiskFull`), '0.4.0');
  t.deepEqual(conditionsOf({ ...node, status: { state: 'down' } }), []);
});
