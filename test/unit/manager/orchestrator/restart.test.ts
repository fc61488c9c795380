import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { RestartPolicy, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const SECOND_NS = 1e9;

function cluster(
  restart?: RestartPolicy,
  spec: Partial<ServiceSpec> = {},
): { sim: SimulatedCluster; web: ServiceId } {
  const sim = new SimulatedCluster();
  sim.node('a');
  const task = { container: { image: 'web:1' }, ...(restart === undefined ? {} : { restart }) };
  const web = sim.service('web', { task, ...spec });
  sim.settle();
  return { sim, web };
}

function newest(sim: SimulatedCluster, web: ServiceId): Task {
  const tasks = [...sim.tasks(web)].sort(
    (a, b) => a.createdAtMs - b.createdAtMs || (a.attempt ?? 0) - (b.attempt ?? 0),
  );
  const task = tasks.at(-1);
  if (task === undefined) throw new Error('no task');
  return task;
}

const end = (
  sim: SimulatedCluster,
  web: ServiceId,
  state: Task['status']['state'] = TaskState.Failed,
): void => {
  sim.report(newest(sim, web), { state });
  sim.settle();
};

test('restart: when a task fails, the leader prepares the new one at once and starts it after the delay', (t) => {
  const { sim, web } = cluster();
  end(sim, web);
  t.is(newest(sim, web).desired, TaskState.Ready);
  t.is(newest(sim, web).status.state, TaskState.Ready);
  sim.advance(4_999);
  t.is(newest(sim, web).status.state, TaskState.Ready);
  sim.advance(1);
  t.is(newest(sim, web).status.state, TaskState.Running);
  t.is(sim.tasks(web).length, 2);
  t.true(sim.tasks(web).some((task) => task.desired === TaskState.Shutdown));
});

test('restart: when the delay is 0, the leader starts the new task at once', (t) => {
  const { sim, web } = cluster({ delayNs: 0 });
  end(sim, web);
  t.is(sim.running(web).length, 1);
  t.is(newest(sim, web).attempt, 1);
});

/** Lets tasks fail at their start. Returns the seconds between the creation of each of the newest ones and its start. */
function delaysOfFailures(sim: SimulatedCluster, web: ServiceId, ms: number): number[] {
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(ms);
  sim.outcome = () => 'works';
  const tasks = [...sim.tasks(web)].sort((a, b) => a.createdAtMs - b.createdAtMs);
  return tasks.map(({ startAfterMs, createdAtMs }) => ((startAfterMs ?? createdAtMs) - createdAtMs) / 1_000);
}

test('restart: when tasks fail again and again, the leader doubles the delay up to 5 minutes until one runs for a minute', (t) => {
  const { sim, web } = cluster();
  const [, first = 0, second = 0, third = 0] = delaysOfFailures(sim, web, 20_000);
  t.is(first, 5);
  t.true(second >= 9 && second <= 10, `${second}`);
  t.true(third > 1.7 * second && third <= 2 * second, `${third}`);
  const later = delaysOfFailures(sim, web, 3_600_000);
  t.true(later.every((delay) => delay <= 300) && Math.max(...later) >= 270, `${later}`);
  sim.advance(400_000);
  end(sim, web);
  t.is(newest(sim, web).startAfterMs, sim.nowMs + 5_000);
});

test('restart: when the policy has no delay, the leader restarts at once after the first failure, then waits', (t) => {
  const { sim, web } = cluster({ delayNs: 0 });
  const [, first, second = 0] = delaysOfFailures(sim, web, 500);
  t.is(first, 0);
  t.true(second >= 0.9 && second <= 1, `${second}`);
});

test('restart: when a task exits with 0, the leader restarts it with condition any but not with on-failure', (t) => {
  for (const [condition, restarts] of [
    ['any', true],
    ['on-failure', false],
    ['none', false],
  ] as const) {
    const { sim, web } = cluster({ condition, delayNs: 0 });
    end(sim, web, TaskState.Complete);
    t.is(sim.running(web).length, restarts ? 1 : 0, condition);
    t.is(sim.tasks(web).length, restarts ? 2 : 1, condition);
  }
});

test('restart: when a task fails, the leader restarts it unless the condition is none', (t) => {
  for (const [condition, restarts] of [
    ['any', true],
    ['on-failure', true],
    ['none', false],
  ] as const) {
    const { sim, web } = cluster({ condition, delayNs: 0 });
    end(sim, web, TaskState.Failed);
    t.is(sim.running(web).length, restarts ? 1 : 0, condition);
  }
});

test('restart: when a task has ended for good, later passes do not restart it', (t) => {
  const { sim, web } = cluster({ condition: 'none' });
  end(sim, web, TaskState.Complete);
  sim.node('b');
  sim.advance(3_600_000);
  t.is(sim.tasks(web).length, 1);
});

test('restart: when maxAttempts is reached, the leader stops restarting until the spec changes', (t) => {
  const { sim, web } = cluster({ maxAttempts: 2, delayNs: SECOND_NS });
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(60_000);
  t.is(sim.tasks(web).length, 3);
  t.is(sim.running(web).length, 0);
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.is(sim.tasks(web).filter((task) => sim.imageOf(task) === 'web:2').length, 3);
});

test('restart: when no task history is kept, the leader counts all attempts', (t) => {
  const { sim, web } = cluster({ maxAttempts: 4, delayNs: SECOND_NS });
  const cluster0 = sim.view.cluster;
  if (cluster0 === undefined) return t.fail();
  sim.commit([
    { kind: 'putCluster', cluster: { ...cluster0, spec: { ...cluster0.spec, taskHistoryPerSlot: 0 } } },
  ]);
  let made = 0;
  sim.outcome = (task, _spec, step) => {
    if (step === 'start') made = Math.max(made, (task.attempt ?? 0) + 1);
    return step === 'run' ? 'fails' : 'works';
  };
  sim.advance(60_000);
  t.is(made, 5);
  t.is(sim.running(web).length, 0);
});

test('restart: when the policy has a window, the leader counts only attempts within it', (t) => {
  const policy = { maxAttempts: 2, delayNs: SECOND_NS, windowNs: 60 * SECOND_NS };
  const { sim, web } = cluster(policy);
  for (let round = 0; round < 6; round++) {
    sim.advance(40_000);
    end(sim, web);
  }
  sim.advance(2_000);
  t.is(sim.running(web).length, 1);
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(30_000);
  t.is(sim.running(web).length, 0);
  const rested = newest(sim, web).id;
  sim.advance(600_000);
  t.is(newest(sim, web).id, rested);
});

test('restart: when the policy has a window and no history is kept, the leader counts the attempts within it', (t) => {
  const { sim, web } = cluster({ maxAttempts: 4, delayNs: SECOND_NS, windowNs: 600 * SECOND_NS });
  const row = sim.view.cluster;
  if (row === undefined) return t.fail();
  sim.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, taskHistoryPerSlot: 1 } } }]);
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(300_000);
  t.is(sim.running(web).length, 0);
  t.is(newest(sim, web).attempt, 4);
});

test('restart: when the image is missing, the leader tries to pull it after longer and longer delays', (t) => {
  const { sim, web } = cluster({ delayNs: 5 * SECOND_NS });
  sim.outcome = (_task, _spec, step) => (step === 'prepare' ? 'fails' : 'works');
  end(sim, web);
  const attempts: number[] = [];
  sim.invariant = (view) => {
    for (const { attempt = 0 } of view.tasks.byService(web))
      if (!attempts.includes(attempt)) attempts.push(attempt);
  };
  sim.advance(50_000);
  t.true(attempts.length >= 4 && attempts.length <= 5, `${attempts.length} attempts in 50 s`);
});

test('restart: when a pass over the whole cluster happens during the delay, the leader restarts the task on time', (t) => {
  const { sim, web } = cluster({ delayNs: 5 * SECOND_NS });
  sim.outcome = (_task, _spec, step) => (step === 'prepare' ? 'fails' : 'works');
  end(sim, web);
  sim.node('b');
  sim.settle();
  const before = newest(sim, web);
  t.is(before.status.state, TaskState.Rejected);
  sim.advance(5_000);
  t.not(newest(sim, web).id, before.id);
});

test('restart: when the node goes down, the leader keeps the number of attempts unchanged', (t) => {
  const { sim, web } = cluster({ maxAttempts: 2, delayNs: 0 });
  end(sim, web);
  t.is(newest(sim, web).attempt, 1);
  sim.node('b');
  sim.nodeState('a', 'down');
  sim.settle();
  t.is(newest(sim, web).attempt, 1);
  end(sim, web);
  t.is(newest(sim, web).attempt, 2);
  end(sim, web);
  t.is(sim.running(web).length, 0);
});

test('restart: when the leader changes during the delay, the new one starts the task at the same time', (t) => {
  const { sim, web } = cluster({ delayNs: 30 * SECOND_NS });
  end(sim, web);
  const { startAfterMs } = newest(sim, web);
  t.is(startAfterMs, sim.nowMs + 30_000);
  // A new leader knows only the store, like each new pass here.
  sim.nowMs += 29_999;
  sim.settle();
  t.is(sim.running(web).length, 0);
  sim.nowMs += 1;
  sim.settle();
  t.is(sim.running(web).length, 1);
});

test('restart: when a task fails repeatedly, its slot never has more than one active task', (t) => {
  const { sim, web } = cluster({ delayNs: SECOND_NS }, { mode: { kind: 'replicated', replicas: 3 } });
  sim.invariant = (view) => {
    const active = view.tasks.byService(web).filter((task) => task.desired <= TaskState.Running);
    t.is(new Set(active.map((task) => task.slot)).size, active.length);
  };
  sim.outcome = (task, _spec, step) => (step === 'run' && task.slot !== 2 ? 'fails' : 'works');
  sim.advance(20_000);
  t.is(sim.running(web).filter((task) => task.slot === 2).length, 1);
});

test('restart: when a task has failed only once on its node, it is restarted there', (t) => {
  const { sim, web } = cluster({ delayNs: 0 });
  sim.node('b');
  sim.service('other');
  sim.settle();
  end(sim, web);
  t.is(sim.describeTasks(web), '1:web:1@a');
});

test('history: when a slot has more ended tasks than the limit, the reaper keeps the newest', (t) => {
  const { sim, web } = cluster({ delayNs: SECOND_NS });
  for (let round = 0; round < 9; round++) {
    sim.advance(70_000);
    end(sim, web);
  }
  sim.advance(2_000);
  t.is(sim.tasks(web).length, 6);
  t.deepEqual(
    sim
      .tasks(web)
      .map((task) => task.attempt ?? 0)
      .sort((a, b) => a - b),
    [4, 5, 6, 7, 8, 9],
  );
});

test('history: when the limit is lowered, the reaper deletes older ended tasks', (t) => {
  const { sim, web } = cluster({ delayNs: 0 });
  for (let round = 0; round < 4; round++) {
    sim.advance(60_000);
    end(sim, web);
  }
  t.is(sim.tasks(web).length, 5);
  const cluster0 = sim.view.cluster;
  if (cluster0 === undefined) return t.fail();
  sim.commit([
    { kind: 'putCluster', cluster: { ...cluster0, spec: { ...cluster0.spec, taskHistoryPerSlot: 1 } } },
  ]);
  sim.settle();
  t.is(sim.tasks(web).length, 2);
});

test('history: when the limit is 0, the leader does not restart tasks that have ended for good', (t) => {
  const { sim, web } = cluster({ condition: 'none' });
  const row = sim.view.cluster;
  if (row === undefined) return t.fail();
  sim.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, taskHistoryPerSlot: 0 } } }]);
  end(sim, web, TaskState.Complete);
  sim.advance(60_000);
  t.deepEqual(
    sim.tasks(web).map(({ status }) => status.state),
    [TaskState.Complete],
  );
});
