import test from 'ava';
import { nextTransition, type TransitionInput } from '#agent/task/transition.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';

const STATES = Object.values(TaskState).filter(
  (state) => state >= TaskState.Assigned && state !== TaskState.Remove,
);
const DESIRED = [TaskState.Ready, TaskState.Running, TaskState.Shutdown, TaskState.Remove] as const;

function input(overrides: Partial<TransitionInput>): TransitionInput {
  const task = { desired: TaskState.Running, released: false };
  return { observed: TaskState.Assigned, task, releaseWaitMs: 5_000, nowMs: 100_000, ...overrides };
}

function life(desired: TransitionInput['task']['desired']): TaskState[] {
  const seen: TaskState[] = [];
  for (let observed: TaskState = TaskState.Assigned; ;) {
    seen.push(observed);
    const transition = nextTransition(input({ observed, task: { desired, released: true } }));
    if (transition.kind === 'rest') return seen;
    observed = transition.to;
  }
}

test('task transition: a task with desired state Running passes every state in order', (t) => {
  const { Assigned, Accepted, Preparing, Ready, Starting, Running, Complete } = TaskState;
  t.deepEqual(life(TaskState.Running), [Assigned, Accepted, Preparing, Ready, Starting, Running, Complete]);
});

test('task transition: a task with desired state Ready is prepared but not started', (t) => {
  t.is(life(TaskState.Ready).at(-1), TaskState.Ready);
});

test('task transition: never returns to an earlier state, and ends at a terminal one', (t) => {
  for (const observed of STATES) {
    for (const desired of DESIRED) {
      for (const released of [true, false]) {
        const transition = nextTransition(
          input({ observed, task: { desired, released }, leavingSinceMs: 99_000 }),
        );
        if (isTerminal(observed)) t.is(transition.kind, 'rest');
        else if (transition.kind !== 'rest')
          t.true(transition.to > observed, `${observed} -> ${transition.to}`);
      }
    }
  }
});

test('task transition: a running task that must stop waits for its release', (t) => {
  const task = { desired: TaskState.Shutdown, released: false };
  const leaving = input({ observed: TaskState.Running, task, leavingSinceMs: 98_000 });
  t.deepEqual(nextTransition(leaving), { kind: 'rest', untilMs: 103_000 });
  const released = { ...leaving, task: { ...task, released: true } };
  t.deepEqual(nextTransition(released), { kind: 'perform', action: 'leave', to: TaskState.Shutdown });
});

test('task transition: without a release, a task stops after the maximum waiting time', (t) => {
  const task = { desired: TaskState.Shutdown, released: false };
  const overdue = input({ observed: TaskState.Running, task, leavingSinceMs: 95_000 });
  t.deepEqual(nextTransition(overdue), { kind: 'perform', action: 'leave', to: TaskState.Shutdown });
});

test('task transition: a task that never ran stops without waiting for a release', (t) => {
  for (const observed of [TaskState.Accepted, TaskState.Preparing, TaskState.Ready, TaskState.Starting]) {
    const transition = nextTransition(
      input({ observed, task: { desired: TaskState.Shutdown, released: false } }),
    );
    t.deepEqual(transition, { kind: 'perform', action: 'shutdown', to: TaskState.Shutdown });
  }
});
