import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function cluster(spec: Partial<ServiceSpec> = {}): { sim: SimulatedCluster; agent: ServiceId } {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.node('b', { labels: { disk: 'ssd' } });
  const agent = sim.service('agent', { mode: { kind: 'global' }, ...spec });
  sim.settle();
  return { sim, agent };
}

test('global: when a node is added, it runs one task like every other node', (t) => {
  const { sim, agent } = cluster();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b');
  sim.node('c');
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b agent:1@c');
});

test('global: when a node is drained, it loses its task until it is active again', (t) => {
  const { sim, agent } = cluster();
  sim.node('b', { availability: 'drain' });
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a');
  sim.node('b', { availability: 'active' });
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b');
});

test('global: when a node is paused, it keeps its task but gets no new one', (t) => {
  const { sim, agent } = cluster();
  sim.node('b', { availability: 'pause' });
  sim.node('c', { availability: 'pause' });
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b');
});

test('global: when a node comes back after it was down, it keeps its task', (t) => {
  const { sim, agent } = cluster();
  const before = sim.tasks(agent).map(({ id }) => id);
  sim.nodeState('b', 'down');
  sim.advance(3_600_000);
  sim.nodeState('b', 'ready');
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b');
  t.deepEqual(
    sim.tasks(agent).map(({ id }) => id),
    before,
  );
});

test('global: when a node is removed, the leader deletes its tasks', (t) => {
  const { sim, agent } = cluster();
  sim.nodeState('b', 'down');
  sim.removeNode('b');
  sim.settle();
  t.deepEqual(
    sim.tasks(agent).map((task) => task.nodeId as string),
    ['a'],
  );
});

test('global: when node labels change, the leader runs tasks only on nodes that meet the constraints', (t) => {
  const task = { container: { image: 'agent:1' }, placement: { constraints: ['node.labels.disk == ssd'] } };
  const { sim, agent } = cluster({ task });
  t.is(sim.describeTasks(agent), 'agent:1@b');
  sim.node('a', { labels: { disk: 'ssd' } });
  sim.node('b', { labels: {} });
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a');
});

test('global: when a task fails, it is restarted on its node only if the restart policy says so', (t) => {
  for (const condition of ['any', 'none'] as const) {
    const { sim, agent } = cluster({ task: { container: { image: 'agent:1' }, restart: { condition } } });
    const [task] = sim.running(agent);
    if (task === undefined) return t.fail();
    sim.report(task, { state: TaskState.Failed });
    sim.advance(4_999);
    t.is(sim.describeTasks(agent), 'agent:1@b');
    sim.advance(1);
    t.is(sim.describeTasks(agent), condition === 'any' ? 'agent:1@a agent:1@b' : 'agent:1@b');
  }
});

test('global: when tasks fail on several nodes, the leader counts restart attempts per node', (t) => {
  const restart = { maxAttempts: 2, delayNs: 1e9 };
  const { sim, agent } = cluster({ task: { container: { image: 'agent:1' }, restart } });
  sim.outcome = (task, _spec, step) => (step === 'run' && task.nodeId === 'a' ? 'fails' : 'works');
  sim.advance(60_000);
  t.is(sim.describeTasks(agent), 'agent:1@b');
  t.is(sim.tasks(agent).filter((task) => task.nodeId === 'a').length, 3);
});

test('global: when a node lacks resources, the leader leaves its task pending with the reason', (t) => {
  const reservations = { memoryBytes: 5e9 };
  const { sim, agent } = cluster({
    task: { container: { image: 'agent:1' }, resources: { reservations } },
  });
  const second = sim.service('second', {
    mode: { kind: 'global' },
    task: { container: { image: 'second:1' }, resources: { reservations } },
  });
  sim.settle();
  t.deepEqual(
    sim.tasks(second).map(({ status }) => status.error),
    Array<string>(2).fill(
      'no suitable node (insufficient resources on 1 node): 4.66GiB of memory not free. Possible changes: lower --reserve-memory or add a node',
    ),
  );
  sim.removeService(agent);
  sim.settle();
  t.is(sim.describeTasks(second), 'second:1@a second:1@b');
});

test('global: when a node has two tasks, the leader removes one', (t) => {
  const { sim, agent } = cluster();
  sim.commit([
    { kind: 'createTask', serviceId: agent, slot: 0, nodeId: sim.node('a'), desired: TaskState.Running },
  ]);
  sim.settle();
  t.is(sim.describeTasks(agent), 'agent:1@a agent:1@b');
});

test('global: when some nodes are down during an update, the leader updates the others one by one', (t) => {
  const { sim, agent } = cluster({ update: { monitorNs: 1e9 } });
  sim.node('c');
  sim.settle();
  sim.nodeState('c', 'down');
  sim.node('b', { availability: 'pause' });
  sim.image(agent, 'agent:2');
  sim.advance(5_000);
  t.is(sim.describeTasks(agent), 'agent:1@b agent:1@c agent:2@a');
  t.is(sim.get(agent).update?.state, 'completed');
  sim.nodeState('c', 'ready');
  sim.node('b', { availability: 'active' });
  sim.advance(5_000);
  t.is(sim.describeTasks(agent), 'agent:2@a agent:2@b agent:2@c');
});

test('global: an update with start-first runs two tasks on a node until the new one takes over', (t) => {
  const { sim, agent } = cluster({ update: { order: 'start-first' } });
  let fewest = 2;
  sim.invariant = () => {
    fewest = Math.min(fewest, new Set(sim.running(agent).map((task) => task.nodeId)).size);
  };
  sim.image(agent, 'agent:2');
  sim.advance(10_000);
  t.is(fewest, 2);
  t.is(sim.describeTasks(agent), 'agent:2@a agent:2@b');
});

test('global: when a node stops meeting the constraints during an update, it does not delay the other nodes', (t) => {
  const { sim, agent } = cluster();
  sim.template(agent, { placement: { constraints: ['node.hostname != a'] } });
  sim.advance(60_000);
  sim.node('c');
  sim.settle();
  sim.image(agent, 'agent:2');
  sim.advance(60_000);
  t.is(sim.describeTasks(agent), 'agent:2@b agent:2@c');
});
