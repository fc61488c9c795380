import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const job = (totalCompletions: number, maxConcurrent = totalCompletions) => ({
  kind: 'replicated-job' as const,
  maxConcurrent,
  totalCompletions,
});

function cluster(...nodes: string[]): SimulatedCluster {
  const sim = new SimulatedCluster();
  for (const name of nodes) sim.node(name);
  return sim;
}

/** The tasks of the job's current run that have completed. */
function completed(sim: SimulatedCluster, id: ServiceId) {
  const { specVersion } = sim.get(id);
  return sim
    .tasks(id)
    .filter((task) => task.specVersion === specVersion && task.status.state === TaskState.Complete);
}

function completes(sim: SimulatedCluster): void {
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'completes' : 'works');
}

test('replicated job: when total completions exceed the concurrency, the leader runs the allowed number at a time until all completed', (t) => {
  const sim = cluster('a', 'b');
  completes(sim);
  let most = 0;
  sim.invariant = (view) => {
    most = Math.max(most, [...view.tasks.all()].filter(isActive).length);
  };
  const id = sim.service('batch', { mode: job(5, 2) });
  sim.settle();
  t.is(most, 2);
  t.deepEqual(
    completed(sim, id).map(({ slot, desired }) => ({ slot, desired })),
    [1, 2, 3, 4, 5].map((slot) => ({ slot, desired: TaskState.Complete })),
  );
});

test('replicated job: a concurrency of 0 runs all tasks at once', (t) => {
  const sim = cluster('a');
  const id = sim.service('batch', { mode: job(4, 0) });
  sim.settle();
  t.is(sim.tasks(id).filter(isActive).length, 4);
});

test('replicated job: when it has more tasks than one pass creates, all still run at once', (t) => {
  const sim = cluster('a');
  const id = sim.service('batch', { mode: job(1_001) });
  sim.settle();
  t.is(sim.tasks(id).filter(isActive).length, 1_001);
});

test('replicated job: when a task fails, it is repeated after the delay until it completes', (t) => {
  const sim = cluster('a');
  let runs = 0;
  sim.outcome = (_task, _spec, step) => {
    if (step !== 'run') return 'works';
    return ++runs < 3 ? 'fails' : 'completes';
  };
  const id = sim.service('batch', { mode: job(1) });
  sim.template(id, { restart: { delayNs: 1e9 } });
  sim.settle();
  t.is(completed(sim, id).length, 0);
  sim.advance(10_000);
  t.is(completed(sim, id).length, 1);
  t.is(runs, 3);
});

test('replicated job: when tasks keep failing, the leader stops after the attempts of the restart policy', (t) => {
  const sim = cluster('a');
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  const id = sim.service('batch', {
    mode: job(1),
    task: { container: { image: 'batch:1' }, restart: { maxAttempts: 2, delayNs: 0 } },
  });
  sim.advance(60_000);
  t.is(sim.tasks(id).filter(({ status }: Task) => status.state === TaskState.Failed).length, 3);
  t.is(sim.tasks(id).filter(isActive).length, 0);
});

test('scheduled job: changed while its tasks keep failing, stops after the attempts of the restart policy', (t) => {
  const sim = cluster('a');
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  const id = sim.service('batch', {
    mode: job(1),
    task: { container: { image: 'batch:1' }, restart: { maxAttempts: 2, delayNs: 60e9 } },
    labels: { 'shoal.schedule': '0 0 * * *' },
  });
  sim.nowMs = Date.UTC(2026, 0, 1) - 1;
  sim.settle();
  sim.advance(1);
  sim.image(id, 'batch:2');
  sim.advance(600_000);
  t.is(sim.tasks(id).length, 3);
  t.is(sim.get(id).schedule?.runs[0]?.result, 'failed');
});

test('job: with restart condition none, a failed task is not repeated', (t) => {
  const sim = cluster('a');
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  const id = sim.service('batch', {
    mode: job(1),
    task: { container: { image: 'batch:1' }, restart: { condition: 'none' } },
  });
  sim.advance(60_000);
  t.is(sim.tasks(id).length, 1);
});

test('job: an update without a change runs the job again', (t) => {
  const sim = cluster('a');
  completes(sim);
  const id = sim.service('batch', { mode: job(2) });
  sim.settle();
  const first = completed(sim, id);
  sim.service('batch');
  sim.settle();
  const second = completed(sim, id);
  t.is(second.length, 2);
  t.true(second.every((task) => !first.some((other) => other.id === task.id)));
});

test('job: an update while tasks run starts the new run when the old tasks have stopped', (t) => {
  const sim = cluster('a');
  const id = sim.service('batch', { mode: job(2) });
  sim.settle();
  sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  sim.image(id, 'batch:2');
  sim.settle();
  const isRunning = ({ status }: Task) => status.state === TaskState.Running;
  t.deepEqual(
    sim
      .tasks(id)
      .filter(isRunning)
      .map((task) => sim.imageOf(task)),
    ['batch:1', 'batch:1'],
  );
  completes(sim);
  sim.settle();
  t.deepEqual(
    completed(sim, id).map((task) => sim.imageOf(task)),
    ['batch:2', 'batch:2'],
  );
});

test('replicated job: when fewer completions are wanted, the leader removes the tasks of the other slots', (t) => {
  const sim = cluster('a');
  completes(sim);
  const id = sim.service('batch', { mode: job(5) });
  sim.settle();
  sim.service('batch', { mode: job(2) });
  sim.settle();
  t.deepEqual([...new Set(sim.tasks(id).map(({ slot }) => slot))].sort(), [1, 2]);
});

test('replicated job: when a node goes down or is drained, the leader runs its tasks elsewhere and keeps completed ones', (t) => {
  const sim = cluster('a', 'b');
  const id = sim.service('batch', { mode: job(2) });
  sim.settle();
  sim.nodeState('a', 'down');
  sim.settle();
  t.deepEqual(
    sim
      .tasks(id)
      .filter(isActive)
      .map(({ nodeId }) => nodeId),
    ['b', 'b'],
  );
  sim.nodeState('a', 'ready');
  sim.node('b', { availability: 'drain' });
  completes(sim);
  sim.settle();
  const done = completed(sim, id);
  t.is(done.length, 2);
  sim.node('a', { availability: 'drain' });
  sim.settle();
  t.deepEqual(completed(sim, id), done);
});

test('global job: completes once on each suitable node, also on nodes that join later', (t) => {
  const sim = cluster('a', 'b');
  sim.node('paused', { availability: 'pause' });
  completes(sim);
  const id = sim.service('once', { mode: { kind: 'global-job' } });
  sim.settle();
  t.deepEqual(
    completed(sim, id)
      .map(({ nodeId }) => nodeId)
      .sort(),
    ['a', 'b'],
  );
  sim.node('c');
  sim.settle();
  t.deepEqual(
    completed(sim, id)
      .map(({ nodeId }) => nodeId)
      .sort(),
    ['a', 'b', 'c'],
  );
});

test('job: when the service is removed, its tasks are removed', (t) => {
  const sim = cluster('a');
  const id = sim.service('batch', { mode: job(3, 1) });
  sim.settle();
  sim.removeService(id);
  sim.settle();
  t.is(sim.view.services.get(id), undefined);
  t.deepEqual(sim.tasks(id), []);
});
