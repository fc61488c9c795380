import test from 'ava';
import { LIMITS } from '#proto/base/limits.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function threeNodes(): SimulatedCluster {
  const sim = new SimulatedCluster();
  for (const name of ['a', 'b', 'c']) sim.node(name);
  return sim;
}

test('replicated: when a service is created, the leader runs one task per replica in slots from 1', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 2:web:1@b 3:web:1@c');
});

test('replicated: when a task is created, it passes all states from New to Running in order', (t) => {
  const sim = threeNodes();
  const web = sim.service('web');
  const states: number[] = [];
  sim.invariant = (view) => {
    const state = view.tasks.byService(web)[0]?.status.state;
    if (state !== undefined && state !== states.at(-1)) states.push(state);
  };
  sim.settle();
  const { Assigned, Accepted, Preparing, Ready, Starting, Running } = TaskState;
  t.deepEqual(states, [Assigned, Accepted, Preparing, Ready, Starting, Running]);
});

test('replicated: when a service is scaled up, the leader leaves the existing tasks unchanged', (t) => {
  const sim = threeNodes();
  const web = sim.service('web');
  sim.settle();
  const before = sim.tasks(web);
  sim.scale(web, 4);
  sim.settle();
  t.is(sim.running(web).length, 4);
  t.deepEqual(
    sim.tasks(web).filter((task) => task.slot === 1),
    before,
  );
  t.is(sim.get(web).update, undefined);
});

test('replicated: when a service is scaled down, the leader removes the slots with their ended tasks', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 6 } });
  sim.settle();
  sim.scale(web, 2);
  sim.settle();
  t.is(sim.tasks(web).length, 2);
  t.is(sim.running(web).length, 2);
});

test('replicated: when a service is scaled down, the leader removes slots that are down, then from the fullest node, then the highest', (t) => {
  const sim = threeNodes();
  sim.outcome = (task, _spec, step) => (task.slot === 2 && step === 'start' ? 'hangs' : 'works');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 4 } });
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 3:web:1@c 4:web:1@a');
  sim.scale(web, 3);
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 3:web:1@c 4:web:1@a');
  sim.scale(web, 2);
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 3:web:1@c');
  sim.scale(web, 1);
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a');
});

test('replicated: when a service is scaled down by several, the leader leaves the nodes evenly loaded', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 6 } });
  sim.settle();
  sim.node('b');
  sim.scale(web, 8);
  sim.settle();
  t.is(sim.running(web).filter((task) => task.nodeId === 'b').length, 2);
  sim.scale(web, 4);
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 2:web:1@a 7:web:1@b 8:web:1@b');
});

test('replicated: when a service is scaled to 0 and back, the leader runs the same number of tasks again', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 } });
  sim.settle();
  sim.scale(web, 0);
  sim.settle();
  t.deepEqual(sim.tasks(web), []);
  sim.scale(web, 2);
  sim.settle();
  t.is(sim.running(web).length, 2);
});

test('replicated: when a task is deleted from the store, the leader creates it again', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 } });
  sim.settle();
  sim.commit([{ kind: 'delete', table: 'task', id: sim.tasks(web)[0]?.id ?? '' }]);
  sim.settle();
  t.deepEqual(
    sim.running(web).map((task) => task.slot),
    [1, 2],
  );
});

test('replicated: when there is no node, the leader writes the reason once and assigns the tasks when a node joins', (t) => {
  const sim = new SimulatedCluster();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 } });
  sim.settle();
  t.deepEqual(
    sim.tasks(web).map(({ status }) => [status.state, status.error]),
    [
      [TaskState.Pending, 'no suitable node'],
      [TaskState.Pending, 'no suitable node'],
    ],
  );
  sim.node('a', { availability: 'pause' });
  const planned = sim.reconcile();
  t.deepEqual(planned.filter(({ kind }) => kind === 'setTaskStatus').length, 2);
  t.is(
    sim.tasks(web)[0]?.status.error,
    'no suitable node (1 node not available for new tasks): paused. Possible changes: activate a',
  );
  sim.node('a', { availability: 'active' });
  sim.settle();
  t.is(sim.describeTasks(web), '1:web:1@a 2:web:1@a');
  t.true(sim.running(web).every(({ status }) => status.error === undefined));
});

test('replicated: when a service is removed, the leader deletes it after its last task', (t) => {
  const sim = threeNodes();
  sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 } });
  sim.settle();
  sim.removeService(web);
  sim.settle();
  t.true(sim.tasks(web).every((task) => task.desired === TaskState.Remove));
  t.true(sim.get(web).pendingDelete);
  sim.outcome = () => 'works';
  sim.settle();
  t.is(sim.view.services.get(web), undefined);
  t.is(sim.view.tasks.size, 0);
});

test('replicated: when only the registry credentials change, the leader keeps the tasks', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  const before = sim.tasks(web).map(({ id }) => id);
  const registryAuth = { username: 'me', password: 'pw' };
  sim.template(web, { container: { image: 'web:1', registryAuth } });
  sim.advance(60_000);
  const after = sim.tasks(web).map(({ id }) => id);
  t.deepEqual(after, before);
});

test('replicated: when only the order of mounts changes, the leader keeps the tasks', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  const mounts = ['/b', '/a'].map((path) => ({
    type: 'bind' as const,
    source: path,
    target: path,
    readOnly: false,
  }));
  const tasksWith = (mounted: typeof mounts): string[] => {
    sim.template(web, { container: { image: 'web:1', mounts: mounted } });
    sim.advance(60_000);
    return sim.running(web).map(({ id }) => id);
  };
  const before = tasksWith(mounts);
  t.deepEqual(tasksWith(mounts.toReversed()), before);
  t.notDeepEqual(tasksWith(mounts.slice(1)), before);
});

test('replicated: when a stored service has more replicas than allowed, the leader keeps and refills its existing slots', (t) => {
  const sim = threeNodes();
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 3 } });
  sim.settle();
  sim.scale(web, LIMITS.replicasPerServiceMax + 1);
  sim.nodeState('c', 'down');
  sim.settle();
  t.deepEqual(
    sim.running(web).map(({ slot }) => slot),
    [1, 2, 3],
  );
  sim.scale(web, 2);
  sim.settle();
  t.is(sim.running(web).length, 2);
});
