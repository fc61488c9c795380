import test from 'ava';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { assignedTask, revision } from '#test/support/agent-tasks.ts';
import { dataOf, OTHER, operationOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const { Preparing, Ready, Starting, Running, Shutdown, Rejected, Failed } = TaskState;
const READY = volumeOf(dataOf(1));
const SECOND = 'service2' as ServiceId;

test('gate: a task of a new volume is prepared once the managers have recorded the folder', async (t) => {
  await using lab = new NodeLab();
  await lab.assign(volumeOf(dataOf(1, { state: 'new' })), ['a']);
  t.like(lab.statusOf('a'), { state: Preparing, error: 'waiting for the managers to record volume db' });
  await lab.assign(READY, ['a']);
  t.like(lab.statusOf('a'), { state: Running, error: undefined });
});

test('gate: a task whose data is missing is rejected with the ways out, and the managers learn of it', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.loseData('db');
  await lab.assign(READY, ['a']);
  t.is(lab.statusOf('a')?.state, Rejected);
  t.regex(lab.statusOf('a')?.error ?? '', /its data is missing from .*"shoal volume inspect db"/);
  t.is(lab.reported, undefined);
});

for (const [data, message] of [
  [dataOf(2), /expected generation 2 in .*, found generation 1/],
  [dataOf(1, { stamp: stampOf(1, 'u2') }), /found another volume of that name/],
  [dataOf(1, { nodeId: OTHER }), /has its data on node node2/],
] as const)
  test(`gate: a task is rejected with ${message.source}`, async (t) => {
    await using lab = await new NodeLab().withData();
    await lab.assign(volumeOf(data), ['a']);
    t.is(lab.statusOf('a')?.state, Rejected);
    t.regex(lab.statusOf('a')?.error ?? '', message);
    t.deepEqual(await lab.rows(), ['orders']);
  });

test('gate: a prepared task is checked again before it starts', async (t) => {
  await using lab = await new NodeLab().withData([assignedTask('a', { desired: Ready })]);
  lab.disk.loseData('db');
  await lab.assign(READY, ['a']);
  t.deepEqual([lab.statusOf('a')?.state, lab.executor.running()], [Failed, []]);
});

test('gate: a task waits while an operation holds the tasks, and can be shut down meanwhile', async (t) => {
  await using lab = await new NodeLab().withData();
  const held = volumeOf(dataOf(1), { operation: operationOf('backup', 'stop') });
  await lab.assign(held, ['a', 'b']);
  t.like(lab.statusOf('a'), { state: Preparing, error: 'waiting for the backup of volume db' });
  await lab.assign(held, ['a', assignedTask('b', { desired: Shutdown })]);
  t.is(lab.statusOf('b')?.state, Shutdown);
  await lab.assign(volumeOf(dataOf(1), { operation: operationOf('backup', 'upload') }), ['a']);
  t.deepEqual(lab.executor.running(), ['a']);
});

test('gate: a task that arrives with the commit of a move starts on the copied data', async (t) => {
  await using lab = await new NodeLab().receive();
  await lab.assign(volumeOf(dataOf(2)), ['a']);
  t.deepEqual([lab.executor.running(), await lab.rows()], [['a'], ['from operation 1']]);
});

test('gate: tasks that are not bound start without the data', async (t) => {
  await using lab = new NodeLab();
  const users = [{ serviceId: revision().serviceId, isBound: true, slot: 1 }];
  await lab.assign(volumeOf(dataOf(1, { nodeId: OTHER }), { users }), [assignedTask('a', { slot: 2 })]);
  t.deepEqual(lab.executor.running(), ['a']);
});

test('gate: after a restart without managers, a running task stays and another waits', async (t) => {
  await using lab = await new NodeLab().withData(['a', 'b']);
  await lab.restart();
  await lab.clock.advance(3_600_000);
  t.deepEqual([lab.executor.running(), lab.statusOf('a')?.state], [['a'], Running]);
  t.is(lab.statusOf('b')?.state, Starting);
});

test('gate: a starting task whose process runs already needs no manager after a restart', async (t) => {
  await using lab = await new NodeLab().withData(['a', 'b']);
  const context = { task: assignedTask('b') } as Parameters<typeof lab.executor.controller>[0];
  await lab.executor.controller(context).start(new AbortController().signal);
  await lab.restart();
  t.is(lab.statusOf('b')?.state, Running);
});

test('gate: a task starts only after the earlier task of its slot has ended', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  await lab.assign(READY, [assignedTask('a', { desired: Shutdown, released: true }), 'b']);
  t.like(lab.statusOf('b'), { state: Starting, error: 'waiting for task a to stop: it writes to volume db' });
  await lab.clock.advance(100);
  t.deepEqual(lab.executor.running(), ['b']);
});

test('gate: a task starts only after the task of a removed service has ended', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  const volume = volumeOf(dataOf(1), { users: [{ serviceId: SECOND, isBound: true }] });
  await lab.assign(volume, [assignedTask('b', { serviceId: SECOND })]);
  t.deepEqual(lab.executor.running(), ['a']);
  await lab.clock.advance(100);
  t.deepEqual(lab.executor.running(), ['b']);
});

test('gate: a task waits for the container of a task that the worker has no record of', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [
    { id: 'c1', name: 'db.1.z', taskId: 'z' as TaskId, isRunning: true, writes: true },
  ]);
  await lab.assign(READY, ['a']);
  t.deepEqual(lab.executor.running(), []);
  lab.disk.setContainers('db', []);
  await lab.clock.advance(1);
  t.deepEqual(lab.executor.running(), ['a']);
});

test('gate: the tasks of a slot run together if the replicas of their service do', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  await lab.assign({ ...READY, users: READY.users.map((user) => ({ ...user, overlaps: true })) }, ['a', 'c']);
  t.deepEqual(lab.executor.running(), ['a', 'c']);
});

test('gate: services that share a volume run together, and so do the tasks of a slot with `overlap`', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  const users = [...READY.users, { serviceId: SECOND, isBound: true }];
  const tasks = ['a', assignedTask('b', { serviceId: SECOND }), 'c'];
  await lab.assign({ ...READY, users }, tasks);
  t.deepEqual(lab.executor.running(), ['a', 'b']);
  await lab.assign({ ...READY, users, settings: { 'shoal.volume.overlap': 'true' } }, tasks);
  t.deepEqual(lab.executor.running(), ['a', 'b', 'c']);
});

test('gate: a task waits with the error of a disk that refuses the folder, and starts when it works again', async (t) => {
  await using lab = new NodeLab();
  const stamp = lab.disk.stamp.bind(lab.disk);
  lab.disk.use('db');
  lab.disk.stamp = () => Promise.reject(new Error('no space left on device'));
  await lab.assign(volumeOf(dataOf(1, { state: 'found' })), ['a']);
  t.is(lab.statusOf('a')?.error, 'waiting for the directory of volume db: no space left on device');
  lab.disk.stamp = stamp;
  await lab.clock.advance(5_000);
  t.deepEqual(lab.executor.running(), ['a']);
});
