import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec, UpdateConfig } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const SECOND_NS = 1e9;

function cluster(replicas: number, update: UpdateConfig = {}, spec: Partial<ServiceSpec> = {}) {
  const sim = new SimulatedCluster();
  for (const name of ['a', 'b', 'c']) sim.node(name);
  const web = sim.service('web', { mode: { kind: 'replicated', replicas }, update, ...spec });
  sim.settle();
  return { sim, web };
}

/** Returns a function that gives the lowest number of running tasks since this call. */
function watchFewest(sim: SimulatedCluster, web: ServiceId): () => number {
  let fewest = Number.POSITIVE_INFINITY;
  sim.invariant = () => {
    fewest = Math.min(fewest, sim.running(web).length);
  };
  return () => fewest;
}

function imagesOf(sim: SimulatedCluster, web: ServiceId): string[] {
  return sim.running(web).map((task) => sim.imageOf(task));
}

const stateOf = (sim: SimulatedCluster, web: ServiceId): string | undefined => sim.get(web).update?.state;

/** Makes tasks with this image fail at a step. */
function failImage(sim: SimulatedCluster, image: string, step: 'prepare' | 'start' | 'run'): void {
  sim.outcome = (_task, spec, at) => (at === step && spec.container.image === image ? 'fails' : 'works');
}

test('update: when the image changes, the update replaces the tasks slot by slot on the same nodes', (t) => {
  const { sim, web } = cluster(3);
  const before = sim.describeTasks(web);
  const fewest = watchFewest(sim, web);
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(sim.describeTasks(web), before.replaceAll('web:1', 'web:2'));
  t.is(fewest(), 2);
});

test('update: when an update runs, its status has the messages of Swarm', (t) => {
  const { sim, web } = cluster(2);
  t.is(sim.get(web).update, undefined);
  sim.image(web, 'web:2');
  const beganMs = sim.nowMs;
  sim.settle();
  const { specVersion } = sim.get(web);
  t.like(sim.get(web).update, {
    state: 'updating',
    message: 'update in progress',
    startedAtMs: beganMs,
    targetVersion: specVersion,
  });
  sim.advance(4_999);
  t.is(stateOf(sim, web), 'updating');
  sim.advance(1);
  t.like(sim.get(web).update, {
    state: 'completed',
    message: 'update completed',
    completedAtMs: beganMs + 5_000,
  });
});

for (const [parallelism, fewestExpected] of [
  [1, 9],
  [3, 7],
  [0, 0],
] as const) {
  test(`update: when the parallelism is ${parallelism}, at least ${fewestExpected} of 10 tasks run at any time`, (t) => {
    const { sim, web } = cluster(10, { parallelism });
    const fewest = watchFewest(sim, web);
    sim.image(web, 'web:2');
    sim.advance(60_000);
    t.is(fewest(), fewestExpected);
    t.deepEqual(new Set(imagesOf(sim, web)), new Set(['web:2']));
  });
}

test('update: when the order is start-first, the update runs from 0 to `parallelism` tasks more than replicas', (t) => {
  const { sim, web } = cluster(5, { order: 'start-first', parallelism: 2 });
  let [fewest, most] = [5, 5];
  sim.invariant = () => {
    const running = sim.tasks(web).filter((task) => task.status.state === TaskState.Running);
    fewest = Math.min(fewest, sim.running(web).length);
    most = Math.max(most, running.length);
  };
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(fewest, 5);
  t.true(most > 5 && most <= 7, `${most} at once`);
  t.is(imagesOf(sim, web).join(), Array(5).fill('web:2').join());
});

test('update: when the order is stop-first, the update never runs two tasks in a slot', (t) => {
  const { sim, web } = cluster(3);
  sim.invariant = () => {
    const running = sim.tasks(web).filter((task) => task.status.state === TaskState.Running);
    t.is(new Set(running.map((task) => task.slot)).size, running.length);
  };
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'completed');
});

test('update: when the order is stop-first, the update prepares the new task before it stops the old one', (t) => {
  const { sim, web } = cluster(1);
  sim.outcome = (task, _spec, step) => {
    if (step === 'prepare')
      t.is(sim.running(web).length, 1, `task ${task.id} is prepared while the old one runs`);
    return 'works';
  };
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(sim.describeTasks(web), '1:web:2@a');
});

test('update: when a delay is set, the update waits for it between slots', (t) => {
  const { sim, web } = cluster(3, { delayNs: 10 * SECOND_NS });
  sim.image(web, 'web:2');
  const updated = (): number => imagesOf(sim, web).filter((image) => image === 'web:2').length;
  sim.advance(9_999);
  t.is(updated(), 1);
  sim.advance(1);
  t.is(updated(), 2);
  sim.advance(10_000);
  t.is(updated(), 3);
  sim.advance(5_000);
  t.is(stateOf(sim, web), 'completed');
});

test('update: when only replicas, service labels or update settings change, the leader replaces no task', (t) => {
  const { sim, web } = cluster(3);
  const before = sim.tasks(web);
  sim.service('web', { labels: { team: 'x' }, update: { parallelism: 7 }, rollback: { parallelism: 2 } });
  sim.scale(web, 3);
  sim.advance(60_000);
  t.deepEqual(sim.tasks(web), before);
  t.is(sim.get(web).update, undefined);
});

test('update: when forceUpdate or the ports change, the update replaces the tasks', (t) => {
  const { sim, web } = cluster(2);
  const before = new Set(sim.running(web).map(({ id }) => id));
  sim.template(web, { forceUpdate: 1 });
  sim.advance(60_000);
  t.true(sim.running(web).every(({ id }) => !before.has(id)));
  const again = new Set(sim.running(web).map(({ id }) => id));
  sim.service('web', {
    endpoint: { ports: [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] },
  });
  sim.advance(60_000);
  t.true(sim.running(web).every(({ id }) => !again.has(id)));
});

test('update: when only the placement changes, the leader keeps tasks whose node still satisfies it', (t) => {
  const { sim, web } = cluster(3);
  const before = sim.running(web).filter((task) => task.nodeId !== 'b');
  sim.template(web, { placement: { constraints: ['node.hostname != b'] } });
  sim.advance(60_000);
  t.deepEqual(
    sim.running(web).filter((task) => before.some(({ id }) => id === task.id)),
    before,
  );
  t.true(sim.running(web).every((task) => task.nodeId !== 'b'));
  t.is(sim.running(web).length, 3);
});

test('update: when a new task does not start to run, the update waits until the deadline without counting a failure', (t) => {
  const { sim, web } = cluster(3);
  sim.outcome = (_task, spec, step) =>
    step === 'start' && spec.container.image === 'web:2' ? 'hangs' : 'works';
  sim.image(web, 'web:2');
  sim.advance(599_000);
  t.is(stateOf(sim, web), 'updating');
  t.is(imagesOf(sim, web).join(), 'web:1,web:1');
});

test('update: when a new task fails, the update pauses and names the task', (t) => {
  const { sim, web } = cluster(3);
  failImage(sim, 'web:2', 'start');
  sim.image(web, 'web:2');
  sim.settle();
  const failed = sim.tasks(web).find((task) => task.status.state === TaskState.Failed);
  t.like(sim.get(web).update, {
    state: 'paused',
    message: `update paused due to failure or early termination of task ${failed?.id}`,
  });
  t.is(imagesOf(sim, web).join(), 'web:1,web:1');
  sim.advance(600_000);
  t.is(stateOf(sim, web), 'paused');
  t.is(imagesOf(sim, web).join(), 'web:1,web:1');
});

test('update: when the new image cannot be pulled, the update pauses before a task is stopped', (t) => {
  const { sim, web } = cluster(3);
  failImage(sim, 'web:2', 'prepare');
  const fewest = watchFewest(sim, web);
  sim.image(web, 'web:2');
  sim.advance(600_000);
  t.is(stateOf(sim, web), 'paused');
  t.is(fewest(), 3);
});

test('update: when a new task fails, the update counts it only within the monitor period', (t) => {
  for (const [ranMs, state] of [
    [5_000, 'paused'],
    [5_001, 'completed'],
  ] as const) {
    const { sim, web } = cluster(1, { monitorNs: 5 * SECOND_NS });
    sim.image(web, 'web:2');
    sim.settle();
    const [task] = sim.running(web);
    if (task === undefined) return t.fail();
    sim.nowMs += ranMs;
    sim.report(task, { state: TaskState.Complete });
    sim.advance(60_000);
    t.is(stateOf(sim, web), state);
  }
});

test('update: when a node reports a failure late, the update uses the times of the node for the monitor period', (t) => {
  const { sim, web } = cluster(2, { monitorNs: 5 * SECOND_NS, parallelism: 0 });
  sim.image(web, 'web:2');
  sim.settle();
  const [task] = sim.running(web);
  if (task?.status.startedAtMs === undefined) return t.fail();
  sim.nowMs += 4_000;
  sim.report(task, { state: TaskState.Failed, atMs: task.status.startedAtMs + 1_000 });
  sim.settle();
  t.is(stateOf(sim, web), 'paused');
});

test('update: when tasks fail, the update pauses only above maxFailureRatio', (t) => {
  for (const [failing, state] of [
    [2, 'completed'],
    [3, 'paused'],
  ] as const) {
    const { sim, web } = cluster(10, { maxFailureRatio: 0.2 });
    sim.outcome = (task, spec, step) => {
      return step === 'start' && spec.container.image === 'web:2' && task.slot <= failing ? 'fails' : 'works';
    };
    sim.image(web, 'web:2');
    sim.advance(120_000);
    t.is(stateOf(sim, web), state, `${failing} of 10`);
  }
});

test('update: when no task history is kept, the update counts the failures of all slots', (t) => {
  const { sim, web } = cluster(10, { maxFailureRatio: 0.2 });
  const row = sim.view.cluster;
  if (row === undefined) return t.fail();
  sim.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, taskHistoryPerSlot: 0 } } }]);
  sim.outcome = (task, spec, step) => {
    return step === 'start' && spec.container.image === 'web:2' && task.slot <= 3 && !task.attempt
      ? 'fails'
      : 'works';
  };
  sim.image(web, 'web:2');
  sim.advance(600_000);
  t.is(stateOf(sim, web), 'paused');
});

test('update: when the failure action is continue, the update completes despite failed tasks', (t) => {
  const { sim, web } = cluster(4, { failureAction: 'continue' });
  failImage(sim, 'web:2', 'start');
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'completed');
  t.is(sim.running(web).length, 0);
});

test('update: when the failure action is rollback, the update restores the old spec with the rollback settings', (t) => {
  const { sim, web } = cluster(
    4,
    { failureAction: 'rollback', parallelism: 1 },
    { rollback: { parallelism: 0 } },
  );
  failImage(sim, 'web:2', 'start');
  sim.image(web, 'web:2');
  const { specVersion: badVersion } = sim.get(web);
  sim.settle();
  const failed = sim.tasks(web).find((task) => task.specVersion === badVersion);
  t.like(sim.get(web).update, {
    state: 'rollback_started',
    message: `update rolled back due to failure or early termination of task ${failed?.id}`,
    targetVersion: sim.get(web).specVersion,
  });
  t.is(sim.get(web).spec.task.container.image, 'web:1');
  sim.advance(60_000);
  t.like(sim.get(web).update, { state: 'rollback_completed', message: 'rollback completed' });
  t.is(imagesOf(sim, web).join(), 'web:1,web:1,web:1,web:1');
});

test('update: when a rollback starts, the update keeps the tasks that were not updated yet', (t) => {
  const { sim, web } = cluster(4, { failureAction: 'rollback' });
  const before = new Set(sim.running(web).map(({ id }) => id));
  failImage(sim, 'web:2', 'start');
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(sim.running(web).filter(({ id }) => before.has(id)).length, 3);
});

test('update: when a task fails during a rollback, the rollback pauses', (t) => {
  const { sim, web } = cluster(3, { failureAction: 'rollback' });
  sim.outcome = (_task, _spec, step) => (step === 'start' ? 'fails' : 'works');
  sim.image(web, 'web:2');
  sim.advance(600_000);
  t.is(stateOf(sim, web), 'rollback_paused');
  t.regex(
    sim.get(web).update?.message ?? '',
    /^rollback paused due to failure or early termination of task /,
  );
  t.is(sim.get(web).spec.task.container.image, 'web:1');
});

test('update: when a user requests a rollback, the update replaces the tasks with the rollback settings', (t) => {
  const { sim, web } = cluster(3, {}, { rollback: { parallelism: 2 } });
  sim.image(web, 'web:2');
  sim.advance(60_000);
  const update = {
    state: 'rollback_started',
    startedAtMs: sim.nowMs,
    message: 'manually requested rollback',
  } as const;
  sim.commit([{ kind: 'rollBackService', serviceId: web, update: { ...update, targetVersion: 0 } }]);
  const fewest = watchFewest(sim, web);
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'rollback_completed');
  t.is(fewest(), 1);
  t.is(imagesOf(sim, web).join(), 'web:1,web:1,web:1');
});

test('update: when the spec changes again during an update, the update continues with the newest spec', (t) => {
  const { sim, web } = cluster(4, { delayNs: 10 * SECOND_NS });
  sim.image(web, 'web:2');
  sim.advance(15_000);
  t.deepEqual(imagesOf(sim, web).sort(), ['web:1', 'web:1', 'web:2', 'web:2']);
  sim.image(web, 'web:3');
  const secondMs = sim.nowMs;
  sim.advance(120_000);
  t.is(imagesOf(sim, web).join(), 'web:3,web:3,web:3,web:3');
  t.like(sim.get(web).update, { state: 'completed', startedAtMs: secondMs });
});

test('update: when the old spec returns during an update, the update keeps the tasks that still run it', (t) => {
  const { sim, web } = cluster(4, { delayNs: 10 * SECOND_NS });
  const before = new Set(sim.running(web).map(({ id }) => id));
  sim.image(web, 'web:2');
  sim.advance(15_000);
  sim.image(web, 'web:1');
  sim.advance(120_000);
  t.is(sim.running(web).filter(({ id }) => before.has(id)).length, 2);
  t.is(imagesOf(sim, web).join(), 'web:1,web:1,web:1,web:1');
});

test('update: when an update is paused, scaling leaves it paused and a new spec continues it', (t) => {
  const { sim, web } = cluster(3);
  failImage(sim, 'web:2', 'start');
  sim.image(web, 'web:2');
  sim.settle();
  sim.scale(web, 4);
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'paused');
  t.is(sim.get(web).update?.targetVersion, sim.get(web).specVersion);
  sim.image(web, 'web:3');
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'completed');
  t.is(imagesOf(sim, web).join(), 'web:3,web:3,web:3,web:3');
});

test('update: when a paused update is resumed, the update counts only later failures', (t) => {
  const { sim, web } = cluster(3);
  let broken = true;
  sim.outcome = (_task, spec, step) => {
    return broken && step === 'start' && spec.container.image === 'web:2' ? 'fails' : 'works';
  };
  sim.image(web, 'web:2');
  sim.advance(30_000);
  t.is(stateOf(sim, web), 'paused');
  broken = false;
  // As after an update without a change.
  const cleared = { state: 'completed', startedAtMs: 0, message: '', targetVersion: 0 } as const;
  sim.commit([{ kind: 'setUpdateStatus', serviceId: web, update: cleared }]);
  sim.advance(60_000);
  t.is(stateOf(sim, web), 'completed');
  t.is(imagesOf(sim, web).join(), 'web:2,web:2,web:2');
});

test('update: when the service is scaled during an update, the update adds tasks with the new spec and continues', (t) => {
  const { sim, web } = cluster(3, { delayNs: 10 * SECOND_NS });
  sim.image(web, 'web:2');
  sim.advance(5_000);
  sim.scale(web, 5);
  sim.advance(1_000);
  t.deepEqual(imagesOf(sim, web).sort(), ['web:1', 'web:1', 'web:2', 'web:2', 'web:2']);
  sim.advance(120_000);
  t.is(stateOf(sim, web), 'completed');
  t.is(imagesOf(sim, web).length, 5);
});

test('update: when an old task never stops, the update starts the new one after a timeout', (t) => {
  const { sim, web } = cluster(2);
  sim.outcome = (_task, spec, step) =>
    step === 'stop' && spec.container.image === 'web:1' ? 'hangs' : 'works';
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(imagesOf(sim, web).join(), 'web:1');
  sim.advance(300_000);
  t.is(imagesOf(sim, web).join(), 'web:2,web:2');
});

test('update: when tasks have ended for good, the leader replaces them when the spec changes', (t) => {
  const { sim, web } = cluster(
    2,
    {},
    { task: { container: { image: 'web:1' }, restart: { condition: 'none' } } },
  );
  for (const task of sim.running(web)) sim.report(task, { state: TaskState.Complete });
  sim.settle();
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(imagesOf(sim, web).join(), 'web:2,web:2');
});

test('update: when some tasks have no node, the update replaces the running ones all the same', (t) => {
  const reservations = { memoryBytes: 5e9 };
  const { sim, web } = cluster(
    5,
    {},
    { task: { container: { image: 'web:1' }, resources: { reservations } } },
  );
  t.is(sim.running(web).length, 3);
  sim.template(web, { container: { image: 'web:2' }, resources: { reservations: { memoryBytes: 4e9 } } });
  sim.advance(60_000);
  t.is(imagesOf(sim, web).join(), 'web:2,web:2,web:2,web:2,web:2');
});

test('update: when an old task does not run yet, the update stops it as soon as the new one exists', (t) => {
  const { sim, web } = cluster(0, { order: 'start-first' });
  sim.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  sim.scale(web, 1);
  sim.settle();
  sim.image(web, 'web:2');
  sim.settle();
  t.deepEqual(
    sim
      .tasks(web)
      .filter((task) => task.desired === TaskState.Running)
      .map((task) => sim.imageOf(task)),
    ['web:2'],
  );
});

test('update: when the new task finds no node beside the old one, the update stops the old one first', (t) => {
  const reservations = { memoryBytes: 8e9 };
  const { sim, web } = cluster(
    3,
    {},
    { task: { container: { image: 'web:1' }, resources: { reservations } } },
  );
  const fewest = watchFewest(sim, web);
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(imagesOf(sim, web).join(), 'web:2,web:2,web:2');
  t.is(fewest(), 2);
});

test('update: when the service publishes host ports, the update uses stop-first even if start-first is set', (t) => {
  const endpoint = {
    ports: [{ protocol: 'tcp', targetPort: 80, publishedPort: 80, publishMode: 'host' }],
  } as const;
  const { sim, web } = cluster(3, { order: 'start-first' }, { endpoint });
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(imagesOf(sim, web).join(), 'web:2,web:2,web:2');
});

test('update: when a node goes down during an update, the update replaces its tasks and completes', (t) => {
  const { sim, web } = cluster(6, { delayNs: 5 * SECOND_NS });
  sim.image(web, 'web:2');
  sim.advance(12_000);
  sim.nodeState('b', 'down');
  sim.advance(120_000);
  t.is(stateOf(sim, web), 'completed');
  t.is(imagesOf(sim, web).join(), Array(6).fill('web:2').join());
});
