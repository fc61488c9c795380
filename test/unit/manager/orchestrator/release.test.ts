import test from 'ava';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import type { ReconcileContext } from '#manager/orchestrator/controller.ts';
import { releaseController } from '#manager/orchestrator/release.ts';
import type { Draft } from '#manager/store/view.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { attachmentId, type NetworkId, type NodeId, type ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const PUBLISHED = { ports: [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] } as const;
const ROUTED = { 'shoal.http.host': 'web.test' };
const ATTACHED = { container: { image: 'web:1' }, networks: [{ target: 'net-back' }] };

/** A cluster with nodes a, b, c and d, and a service with one task, on node a. */
function cluster(spec: Partial<ServiceSpec>): { sim: SimulatedCluster; web: ServiceId } {
  const sim = new SimulatedCluster();
  sim.commit([{ kind: 'putNetwork', network: networkRow('back') }]);
  for (const name of ['a', 'b', 'c', 'd']) sim.node(name);
  const web = sim.service('web', spec);
  sim.settle();
  return { sim, web };
}

function leaving(sim: SimulatedCluster, web: ServiceId): Task {
  sim.removeService(web);
  sim.settle();
  const [task] = sim.tasks(web);
  if (task === undefined) throw new Error('the task is still there');
  return task;
}

test('release: when no node balances requests to the task, the leader releases it at once', (t) => {
  const { sim, web } = cluster({});
  for (const name of ['a', 'b', 'c', 'd']) sim.silentNodes.add(name as NodeId);
  sim.removeService(web);
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('release: when the task publishes ports, the leader waits for all nodes that are up', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.silentNodes.add('d' as NodeId);
  const task = leaving(sim, web);
  t.falsy(task.released);
  t.is(task.status.state, TaskState.Running);
  sim.silentNodes.clear();
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

const ROUTE_HISTORIES: Record<string, (sim: SimulatedCluster, web: ServiceId) => void> = {
  'has a route': (sim, web) => {
    sim.service('web', { labels: ROUTED });
    sim.image(web, 'web:2');
  },
  'lost its route in the same update': (sim) => {
    sim.service('web', { labels: ROUTED });
    sim.service('web', { labels: {}, task: { container: { image: 'web:2' } } });
  },
  'had a route and is removed': (sim, web) => {
    sim.service('web', { labels: ROUTED });
    sim.removeService(web);
  },
};

for (const [what, change] of Object.entries(ROUTE_HISTORIES))
  test(`release: when the task's service ${what}, the leader waits for all nodes`, (t) => {
    const { sim, web } = cluster({});
    const [{ id }] = sim.running(web) as [Task];
    sim.silentNodes.add('d' as NodeId);
    change(sim, web);
    sim.settle();
    t.like(sim.view.tasks.get(id), { released: undefined, status: { state: TaskState.Running } });
    t.not(sim.view.tasks.get(id)?.leavingVersion, undefined);
    sim.silentNodes.clear();
    sim.settle();
    t.not(sim.view.tasks.get(id)?.status.state, TaskState.Running);
  });

test('release: when many tasks wait for a node, the leader reads the version of each node once', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED, mode: { kind: 'replicated', replicas: 50 } });
  sim.silentNodes.add('d' as NodeId);
  leaving(sim, web);
  const asked: NodeId[] = [];
  const context: ReconcileContext = {
    nowMs: 0,
    scope: {
      services: new Set([web]),
      nodes: new Set(),
      volumes: new Set<string>(),
      stacks: new Set<string>(),
    },
    appliedVersions: { get: (id) => void asked.push(id) },
    usage: new UsageCounters(() => undefined),
  };
  t.deepEqual(releaseController.plan(sim.view as Draft, context).changes, []);
  t.deepEqual(asked, ['a', 'b', 'c', 'd']);
});

test('release: when a node is in state unknown after a change of leader, the leader waits for it too', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.nodeState('d', 'unknown');
  t.falsy(leaving(sim, web).released);
  sim.nodeState('d', 'ready');
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('release: when a node is down, the leader waits as long as a restart of its daemon may take', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.silentNodes.add('d' as NodeId);
  sim.nodeState('d', 'down');
  sim.advance(LIMITS.restartMsMax - 1);
  t.falsy(leaving(sim, web).released);
  sim.advance(1);
  t.is(sim.view.services.get(web), undefined);
});

test('release: when the machine of a node that is down does not answer, the leader does not wait for it', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.silentNodes.add('d' as NodeId);
  sim.nodeState('d', 'down');
  t.falsy(leaving(sim, web).released);
  sim.silentMachines.add('d' as NodeId);
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('release: when the daemon of a node returns, the leader waits until the node has applied the removal', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.silentNodes.add('d' as NodeId);
  sim.nodeState('d', 'down');
  t.falsy(leaving(sim, web).released);
  sim.nodeState('d', 'ready');
  sim.settle();
  t.falsy(sim.tasks(web)[0]?.released);
  sim.silentNodes.clear();
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('release: when a node has only a container outside services on the task’s network, the leader waits for it too', (t) => {
  const { sim, web } = cluster({ task: ATTACHED });
  const [networkId, nodeId] = ['net-back' as NetworkId, 'd' as NodeId];
  const attachment = { id: attachmentId('c1', networkId), networkId, nodeId, names: ['shell'] };
  sim.commit([{ kind: 'putAttachment', attachment }]);
  sim.settle();
  sim.silentNodes.add(nodeId);
  t.falsy(leaving(sim, web).released);
  sim.silentNodes.clear();
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
});

test('release: when the task is on an overlay network, the leader waits only for nodes with tasks on that network', (t) => {
  const { sim, web } = cluster({ task: ATTACHED });
  const other = sim.service('other', { mode: { kind: 'replicated', replicas: 2 }, task: ATTACHED });
  sim.settle();
  const near = sim.running(other)[0]?.nodeId as NodeId;
  for (const name of ['c', 'd']) if (name !== near) sim.silentNodes.add(name as NodeId);
  const idle = [...sim.silentNodes].filter((id) => sim.running(other).every((task) => task.nodeId !== id));
  for (const id of [...sim.silentNodes]) if (!idle.includes(id)) sim.silentNodes.delete(id);
  t.true(idle.length > 0);
  sim.silentNodes.add(near);
  t.falsy(leaving(sim, web).released);
  sim.silentNodes.delete(near);
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
  t.true(idle.every((id) => sim.silentNodes.has(id)));
});

test('release: when a node has only applied an older data plane, the leader waits for the newer one', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  for (const name of ['a', 'b', 'c', 'd']) sim.silentNodes.add(name as NodeId);
  const task = leaving(sim, web);
  t.truthy(task.leavingVersion);
  t.falsy(task.released);
});

test('release: when the task has never run, it stops without being released', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  const second = sim.service('second', { endpoint: PUBLISHED });
  sim.settle();
  for (const name of ['a', 'b', 'c', 'd']) sim.silentNodes.add(name as NodeId);
  sim.removeService(second);
  sim.settle();
  t.is(sim.view.services.get(second), undefined);
  t.is(sim.running(web).length, 1);
});

test('release: when an update replaces a task, the leader stops the old one after all nodes have removed it from balancing', (t) => {
  const { sim, web } = cluster({ endpoint: PUBLISHED });
  sim.silentNodes.add('d' as NodeId);
  sim.image(web, 'web:2');
  sim.settle();
  const old = sim.tasks(web).find((task) => sim.imageOf(task) === 'web:1');
  t.is(old?.desired, TaskState.Shutdown);
  t.is(old?.status.state, TaskState.Running);
  sim.silentNodes.clear();
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:2@a');
});
