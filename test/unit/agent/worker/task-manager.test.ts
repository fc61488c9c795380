import test from 'ava';
import { type TaskController, TemporaryError } from '#agent/exec/executor.ts';
import { TaskManager } from '#agent/worker/task-manager.ts';
import { nullLog } from '#proto/base/log.ts';
import type { AssignedTask } from '#proto/types/assignments.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const ASSIGNED = {
  id: 'task1',
  serviceId: 'svc1',
  slot: 1,
  specVersion: 1,
  networks: [],
  desired: TaskState.Running,
} as unknown as AssignedTask;
const committed = async (): Promise<void> => undefined;

/** Runs a task whose preparation fails `failures` times. Returns its last status, the attempts and earlier errors. */
async function prepared(failures: number): Promise<{ status: TaskStatus; tries: number; shown: string[] }> {
  const shown: string[] = [];
  let tries = 0;
  const prepare = async (): Promise<void> => {
    if (++tries <= failures) throw new TemporaryError('connection refused');
  };
  const controller = {
    prepare,
    start: async () => undefined,
    wait: () => new Promise(() => undefined),
    info: () => ({}),
  } as unknown as TaskController;
  const settled = Promise.withResolvers<TaskStatus>();
  const saved = (status: TaskStatus): void => {
    if (status.state > TaskState.Preparing) settled.resolve(status);
    else if (status.error !== undefined) shown.push(status.error);
  };
  const clock = Object.assign(new VirtualClock(), { sleep: () => Promise.resolve() });
  const status = { state: TaskState.Assigned, atMs: 0 } as TaskStatus;
  const manager = new TaskManager(ASSIGNED, status, { clock, log: nullLog, controller, saved, committed });
  manager.start();
  return { status: await settled.promise, tries, shown };
}

test('task manager: a temporary failure is retried, and shown meanwhile', async (t) => {
  const { status, tries, shown } = await prepared(3);
  t.true(status.state < TaskState.Complete);
  t.is(tries, 4);
  t.deepEqual(shown, ['trying again: connection refused']);
  t.is(status.error, undefined);
});

test('task manager: after too many temporary failures, the task fails with the last reason', async (t) => {
  const { status, tries } = await prepared(Number.POSITIVE_INFINITY);
  t.is(status.state, TaskState.Rejected);
  t.is(status.error, 'connection refused');
  t.is(tries, 10);
});

test('task manager: a step of the clock does not change how long a task ran', async (t) => {
  const clock = new VirtualClock();
  const [exit, ended] = [Promise.withResolvers<{ code: number }>(), Promise.withResolvers<TaskStatus>()];
  const controller = { wait: () => exit.promise, info: () => ({}) } as unknown as TaskController;
  const saved = (status: TaskStatus): void => ended.resolve(status);
  const running = {
    state: TaskState.Running,
    atMs: clock.wallMs(),
    startedAtMs: clock.wallMs(),
    message: '',
  };
  new TaskManager(ASSIGNED, running, { clock, log: nullLog, controller, saved, committed }).start();
  await clock.advance(3_000);
  const laterMs = clock.wallMs() + 7_200_000;
  clock.wallMs = () => laterMs;
  exit.resolve({ code: 1 });
  const { atMs, startedAtMs = 0 } = await ended.promise;
  t.is(atMs - startedAtMs, 3_000);
});

for (const [error, state] of [
  [undefined, TaskState.Complete],
  ['unhealthy container', TaskState.Failed],
] as const)
  test(`task manager: a task that exits with 0 before it is ready is never reported as running (${error ?? 'by itself'})`, async (t) => {
    const controller = {
      start: async () => undefined,
      wait: async () => ({ code: 0, error }),
      info: () => ({ container: { id: 'c1', exitCode: 0 } }),
    } as unknown as TaskController;
    const { promise, resolve: saved } = Promise.withResolvers<TaskStatus>();
    const clock = new VirtualClock();
    const starting = { state: TaskState.Starting, atMs: 0, message: '' };
    new TaskManager(ASSIGNED, starting, { clock, log: nullLog, controller, saved, committed }).start();
    t.like(await promise, { state, error, startedAtMs: clock.wallMs() });
  });
