import { mock } from 'node:test';
import test from 'ava';
import { MockExecutor } from '#agent/exec/mock/mock-executor.ts';
import { type TaskRecord, Worker } from '#agent/worker/worker.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { assignedTask, DESCRIPTION, nodeAssignments } from '#test/support/agent-tasks.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/** Returns a worker on a virtual clock, with its reports and stored records. */
function open(records = new Map<TaskId, TaskRecord>(), clock = new VirtualClock(), refusal?: string) {
  const executor = new MockExecutor(DESCRIPTION, { clock });
  const reported: [string, number][] = [];
  const disk = { sync: async (): Promise<void> => undefined };
  const worker = new Worker({
    clock,
    log: nullLog,
    executor,
    hostname: 'alpha',
    refusal: () => refusal,
    records: {
      all: () => [...records.values()],
      put: (record) => void records.set(record.task.id, record),
      delete: (taskId) => void records.delete(taskId),
      committed: () => disk.sync(),
    },
    report: (taskId, status) => void reported.push([taskId, status.state]),
  });
  return {
    worker,
    executor,
    clock,
    records,
    disk,
    reported,
    last: (id: string) => records.get(id as TaskId)?.status,
  };
}

const { Running, Ready, Shutdown, Failed, Rejected, Complete } = TaskState;

test('worker: an assigned task is started, and each state is reported once in order', async (t) => {
  const { worker, clock, reported } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  const states = reported.map(([, state]) => state);
  t.deepEqual(
    states,
    [...new Set(states)].sort((a, b) => a - b),
  );
  t.is(states.at(-1), Running);
  await worker[Symbol.asyncDispose]();
});

test('worker: states without an action are stored and reported together with the next one', async (t) => {
  const { worker, clock, reported } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  const { Assigned, Preparing, Starting } = TaskState;
  t.deepEqual(
    reported.map(([, state]) => state),
    [Assigned, Preparing, Starting, Running],
  );
  await worker[Symbol.asyncDispose]();
});

test('worker: a task held at Ready starts when its desired state becomes Running', async (t) => {
  const { worker, clock, last } = open();
  worker.assign(nodeAssignments([assignedTask('a', { desired: Ready })]));
  await clock.advance(1);
  t.is(last('a')?.state, Ready);
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  t.is(last('a')?.state, Running);
  await worker[Symbol.asyncDispose]();
});

test('worker: a task that must stop is stopped after its release, not before', async (t) => {
  const { worker, clock, last } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  worker.assign(nodeAssignments([assignedTask('a', { desired: Shutdown })]));
  await clock.advance(1_000);
  t.is(last('a')?.state, Running);
  worker.assign(nodeAssignments([assignedTask('a', { desired: Shutdown, released: true })]));
  await clock.advance(1);
  t.is(last('a')?.state, Shutdown);
  await worker[Symbol.asyncDispose]();
});

test('worker: without a release, a task stops after the maximum waiting time', async (t) => {
  const { worker, clock, last } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  worker.assign(nodeAssignments([assignedTask('a', { desired: Shutdown })]));
  await clock.advance(LIMITS.releaseWaitMsMax + 1);
  t.is(last('a')?.state, Shutdown);
  await worker[Symbol.asyncDispose]();
});

const endings = [
  ['a start that fails', { 'shoal.mock.start-error': 'no such command' }, Failed, 'no such command'],
  [
    'an image that can’t be fetched',
    { 'shoal.mock.prepare-error': 'No such image: x' },
    Rejected,
    'No such image: x',
  ],
  [
    'an exit with 3',
    { 'shoal.mock.run-ms': '10', 'shoal.mock.exit': '3' },
    Failed,
    'task: non-zero exit (3)',
  ],
  ['an exit with 0', { 'shoal.mock.run-ms': '10' }, Complete, undefined],
] as const;

for (const [what, labels, state, error] of endings) {
  test(`worker: ${what} ends the task with its reason`, async (t) => {
    const { worker, clock, last } = open();
    worker.assign(nodeAssignments([assignedTask('a')], labels));
    await clock.advance(100);
    t.is(last('a')?.state, state);
    t.is(last('a')?.error, error);
    await worker[Symbol.asyncDispose]();
  });
}

test('worker: a task that is no longer assigned is stopped and its record deleted', async (t) => {
  const { worker, clock, records, executor } = open();
  worker.assign(nodeAssignments([assignedTask('a'), assignedTask('b')]));
  await clock.advance(1);
  worker.assign(nodeAssignments([assignedTask('b')]));
  await clock.advance(1);
  t.deepEqual([...records.keys()], ['b']);
  t.deepEqual(executor.controller({ ...contextOf(records, 'b'), task: assignedTask('a') }).info(), {});
  await worker[Symbol.asyncDispose]();
});

function contextOf(records: Map<TaskId, TaskRecord>, id: string) {
  return records.get(id as TaskId)!.context;
}

test('worker: after a restart, continues the stored tasks without a manager', async (t) => {
  const first = open();
  first.worker.assign(nodeAssignments([assignedTask('a'), assignedTask('b', { desired: Ready })]));
  await first.clock.advance(1);
  await first.worker[Symbol.asyncDispose]();
  const second = open(first.records, first.clock);
  second.worker.resume();
  await second.clock.advance(1);
  t.is(second.last('a')?.state, Running);
  t.is(second.last('b')?.state, Ready);
  await second.worker[Symbol.asyncDispose]();
});

/** Returns a worker whose predecessor was killed while task `a` had this state and no process. */
async function killedWhile(state: TaskState) {
  const { worker, clock, records } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await worker[Symbol.asyncDispose]();
  for (const [id, record] of records) records.set(id, { ...record, status: { ...record.status, state } });
  const next = open(records, clock);
  const controller = next.executor.controller(contextOf(records, 'a'));
  return { ...next, controller, start: mock.method(controller, 'start').mock };
}

const answers = [
  ['still wanted', [assignedTask('a')], 1, Running],
  ['replaced', [assignedTask('a', { desired: Shutdown })], 0, Shutdown],
  ['removed', [], 0, undefined],
] as const;

for (const state of ['Assigned', 'Preparing', 'Ready', 'Starting'] as const)
  for (const [what, tasks, starts, end] of answers)
    test(`worker: after a restart, a task that was ${state} waits to learn that it is ${what}`, async (t) => {
      const { worker, clock, start, last } = await killedWhile(TaskState[state]);
      worker.resume();
      await clock.advance(60_000);
      t.is(start.callCount(), 0);
      worker.assign(nodeAssignments([...tasks]));
      await clock.advance(1);
      t.deepEqual([start.callCount(), last('a')?.state], [starts, end]);
      await worker[Symbol.asyncDispose]();
    });

test('worker: after a restart, a starting task whose process runs needs no manager', async (t) => {
  const { worker, clock, controller, last } = await killedWhile(TaskState.Starting);
  await Promise.all([controller.start(new AbortController().signal), clock.advance(1)]);
  worker.resume();
  await clock.advance(1);
  t.is(last('a')?.state, Running);
  await worker[Symbol.asyncDispose]();
});

test('worker: stores no registry credentials; after a restart, a task that may still pull gets them again', async (t) => {
  const plain = nodeAssignments([assignedTask('a'), assignedTask('b')]);
  const registryAuth = { username: 'ann', password: 'planted-password' };
  const revisions = [...plain.revisions].map(
    ([key, { task, ...row }]) =>
      [key, { ...row, task: { ...task, container: { ...task.container, registryAuth } } }] as const,
  );
  const assigned = { ...plain, revisions: new Map(revisions) };
  const first = open();
  first.worker.assign(assigned);
  await first.clock.advance(1);
  await first.worker[Symbol.asyncDispose]();
  const b = first.records.get('b' as TaskId) ?? t.fail();
  first.records.set(b.task.id, { ...b, status: { ...b.status, state: TaskState.Preparing } });

  const second = open(first.records, first.clock);
  const given: unknown[] = [];
  const controller = second.executor.controller.bind(second.executor);
  second.executor.controller = (context) => {
    given.push([context.task.id, context.revision.task.container.registryAuth]);
    return controller(context);
  };
  second.worker.resume();
  second.worker.assign(assigned);
  await second.clock.advance(1);
  t.deepEqual(given.at(-1), ['b', registryAuth]);
  t.is(second.last('b')?.state, Running);
  t.false(JSON.stringify([...second.records]).includes('planted'));
  await second.worker[Symbol.asyncDispose]();
});

test('worker: a task that the managers know as ended is not started again', async (t) => {
  const { worker, clock, records } = open();
  worker.assign(nodeAssignments([assignedTask('a', { state: Failed })]));
  await clock.advance(1);
  t.is(records.size, 0);
  await worker[Symbol.asyncDispose]();
});

test('worker: a node that can start no task rejects a new one with the reason', async (t) => {
  const { worker, clock } = open(new Map(), new VirtualClock(), 'DiskFull: free some');
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  t.like(worker.statuses()[0]?.[1], { state: Rejected, error: 'DiskFull: free some' });
  await worker[Symbol.asyncDispose]();
});

/** Records on a disk that can be full. */
class RecordsOnDisk extends Map<TaskId, TaskRecord> {
  isFull = false;

  override set(id: TaskId, record: TaskRecord): this {
    if (this.isFull) throw new Error('disk is full');
    return super.set(id, record);
  }
}

test('worker: on a full disk, rejects new tasks, and stops running ones, which it stores when there is room', async (t) => {
  const records = new RecordsOnDisk();
  const { worker, clock, reported, last } = open(records);
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  records.isFull = true;
  worker.assign(
    nodeAssignments([assignedTask('a', { desired: Shutdown, released: true }), assignedTask('b')]),
  );
  await clock.advance(1_000);
  t.deepEqual(Object.fromEntries(reported), { a: Shutdown, b: Rejected });
  t.is(new Map(worker.statuses()).get('b' as TaskId)?.error, 'disk is full');
  records.isFull = false;
  await clock.advance(5_000);
  t.is(last('a')?.state, Shutdown);
  await worker[Symbol.asyncDispose]();
});

test('worker: neither reports a state nor acts on it before it is on disk', async (t) => {
  const { worker, clock, disk, reported, last } = open();
  disk.sync = () => clock.sleep(10);
  worker.assign(nodeAssignments([assignedTask('a')]));
  const { Assigned, Preparing, Starting } = TaskState;
  const seen = [];
  for (const ms of [9, 10, 10, 10, 10]) {
    await clock.advance(ms);
    seen.push([last('a')?.state, reported.at(-1)?.[1], worker.statuses()[0]?.[1].state]);
  }
  t.deepEqual(seen, [
    [Assigned, undefined, undefined],
    [Preparing, Assigned, Assigned],
    [Starting, Preparing, Preparing],
    [Running, Starting, Starting],
    [Running, Running, Running],
  ]);
  await worker[Symbol.asyncDispose]();
});

test('worker: after a failed sync, a task still stops and reports it, and is written again', async (t) => {
  const { worker, clock, disk, records, reported, last } = open();
  worker.assign(nodeAssignments([assignedTask('a')]));
  await clock.advance(1);
  disk.sync = () => Promise.reject(new Error('EIO'));
  worker.assign(nodeAssignments([assignedTask('a', { desired: Shutdown, released: true })]));
  await clock.advance(1_000);
  t.deepEqual(reported.at(-1), ['a', Shutdown]);
  records.clear();
  await clock.advance(5_000);
  t.is(last('a')?.state, Shutdown);
  await worker[Symbol.asyncDispose]();
});
