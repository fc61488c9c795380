import test from 'ava';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { WriteMark } from '#proto/types/volumes/volume.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { dataOf, OTHER, operationOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const WRITER = { id: 'c1', name: 'import', isRunning: true, writes: true };
const READER = { ...WRITER, writes: false };
const markOf = (count: number): WriteMark => ({ ...stampOf(1), count, atMs: 1 });

/** A container writes for two minutes after a snapshot. Returns the last mark, and leaves the node switched off. */
async function writeAfterSnapshot(lab: NodeLab): Promise<{ mark: WriteMark; goBack: () => void }> {
  lab.disk.setContainers('db', [WRITER]);
  await lab.clock.advance(1);
  const goBack = lab.disk.snapshot();
  await lab.clock.advance(2 * MINUTE_MS);
  await lab.restart();
  lab.disk.setContainers('db', []);
  return { mark: lab.reported?.folder?.mark as WriteMark, goBack };
}

test('marks: advance when a writer starts, each minute while it runs and when it ends, and not otherwise', async (t) => {
  await using lab = await new NodeLab().withData();
  const counts = [];
  for (const containers of [[READER], [WRITER], [WRITER], [], []]) {
    lab.disk.setContainers('db', containers);
    await lab.clock.advance(MINUTE_MS + 1);
    counts.push(lab.reported?.folder?.mark?.count);
  }
  t.deepEqual(counts, [undefined, 2, 3, 4, 4]);
});

test('marks: a task starts after a loss of power', async (t) => {
  await using lab = await new NodeLab().withData();
  const { mark } = await writeAfterSnapshot(lab);
  await lab.assign(volumeOf(dataOf(1), { mark }), ['a']);
  t.is(lab.statusOf('a')?.state, TaskState.Running);
});

test('marks: after a snapshot of a running writer, nothing starts, is copied or marked until a user keeps the data', async (t) => {
  await using lab = await new NodeLab().withData();
  const { mark, goBack } = await writeAfterSnapshot(lab);
  goBack();
  const operation = operationOf('backup', 'upload', { stamp: stampOf(1) });
  await lab.assign(volumeOf(dataOf(1), { mark, operation }), ['a']);
  lab.disk.setContainers('db', [WRITER]);
  await lab.clock.advance(10 * MINUTE_MS);
  t.regex(lab.statusOf('a')?.error ?? '', /waiting for a decision: volume db has older data/);
  t.like(lab.reported?.folder, { isOutdated: true, mark: { count: 1 } });
  t.deepEqual(lab.work, []);
  await lab.assign(volumeOf(dataOf(2, { state: 'found', isKept: true }), { mark }), ['a']);
  await lab.clock.advance(2_000);
  t.is(lab.statusOf('a')?.state, TaskState.Running);
  t.deepEqual(await lab.rows(), ['orders']);
});

test('marks: a running task stops when the managers learn of newer data', async (t) => {
  await using lab = await new NodeLab().withData(['a']);
  await lab.assign(volumeOf(dataOf(1), { mark: markOf(9) }), ['a']);
  await lab.clock.advance(1_000);
  t.deepEqual(lab.executor.running(), []);
});

test('marks: tasks and copies wait while the managers wait for other nodes', async (t) => {
  await using lab = await new NodeLab().withData();
  const copyCheck = { sinceMs: 0, witnesses: [{ nodeId: OTHER }] };
  const operation = operationOf('backup', 'upload', { stamp: stampOf(1) });
  await lab.assign(volumeOf(dataOf(1, { copyCheck }), { operation }), ['a']);
  t.regex(lab.statusOf('a')?.error ?? '', /waiting for the check that no other node/);
  t.deepEqual([lab.work, lab.reported?.folder?.mark], [[], undefined]);
  await lab.assign(volumeOf(dataOf(1), { operation }), ['a']);
  t.deepEqual([lab.work, lab.statusOf('a')?.state], [['backup upload'], TaskState.Running]);
});

test('marks: a copy gets a mark of its own, which its upload reports', async (t) => {
  await using lab = await new NodeLab().withData();
  for (const phase of ['prepare', 'copy-rest', 'upload'] as const)
    await lab.assign(volumeOf(dataOf(1), { operation: operationOf('backup', phase, { stamp: stampOf(1) }) }));
  t.like(lab.reported?.status, { isDone: true, mark: { count: 1 } });
});

test('marks: a snapshot from the start of a pause has a lower mark than its copy', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [WRITER]);
  await lab.clock.advance(1);
  const standby = { id: 1, nodeId: OTHER, atMs: 0 };
  await lab.assign(
    volumeOf(dataOf(1), { operation: operationOf('standby', 'pause', { stamp: stampOf(1), standby }) }),
  );
  t.like(lab.reported, { folder: { mark: { count: 3 } }, status: { isDone: true, mark: { count: 3 } } });
});

test('marks: a node keeps and reports a newer standby copy of which the managers know nothing', async (t) => {
  await using lab = new NodeLab();
  const data = dataOf(1, { nodeId: OTHER });
  const standby = { id: 1, nodeId: SELF.nodeId, atMs: 0, mark: markOf(9) };
  const operation = operationOf('standby', 'replicate', { id: 1, stamp: stampOf(1), standby });
  await lab.assign(volumeOf(data, { operation }));
  await lab.assign(volumeOf(data, { standby }));
  await lab.assign(volumeOf(data, { mark: markOf(3) }));
  const copyCheck = { sinceMs: 0, witnesses: [{ nodeId: SELF.nodeId, count: 3 }] };
  await lab.assign(volumeOf({ ...data, copyCheck }, { mark: markOf(50) }));
  t.is(lab.reported?.standbyMark?.count, 9);
  await lab.assign(volumeOf(data, { mark: markOf(50) }));
  t.is(lab.reported?.standbyMark, undefined);
});

test('marks: a standby copy is not overwritten by older data, and is set aside if a user keeps that', async (t) => {
  await using lab = new NodeLab();
  const data = dataOf(1, { nodeId: OTHER });
  const copyOf = (id: number, count: number) => ({ id, nodeId: SELF.nodeId, atMs: 0, mark: markOf(count) });
  const round = (id: number, count: number) =>
    operationOf('standby', 'replicate', { id, stamp: stampOf(1), standby: copyOf(id, count) });
  await lab.assign(volumeOf(data, { operation: round(1, 9) }));
  await lab.assign(volumeOf(data, { standby: copyOf(1, 9), operation: round(2, 3) }));
  t.regex(lab.reported?.status?.error ?? '', /is newer than the data, and stays/);
  t.is(lab.reported?.standbyMark?.count, 9);
  const failover = operationOf('failover', 'outlast-lease', { id: 3, standby: copyOf(1, 12) });
  await lab.assign(volumeOf(data, { standby: copyOf(1, 12), operation: failover }));
  t.regex(lab.reported?.status?.error ?? '', /older than the managers have recorded/);
  const settings = { 'shoal.volume.standby': '1m' };
  await lab.assign(volumeOf(dataOf(2, { nodeId: OTHER, isKept: true }), { settings }));
  t.deepEqual(await lab.rows(), [undefined, 'from operation 1']);
});

for (const [event, data, actions] of [
  ['a restore', dataOf(2), ['restart c1', 'restart c2']],
  ['a reset', dataOf(2, { state: 'new' }), ['restart c1', 'restart c2']],
  ['a failover to another node', dataOf(2, { nodeId: OTHER }), ['stop c1']],
] as const)
  test(`readers: after ${event}, no container outside services reads the former files`, async (t) => {
    await using lab = await new NodeLab().withData();
    const others = [
      { ...READER, id: 'c2', taskId: 'unbound' as TaskId },
      { ...READER, id: 'c3', isRunning: false },
    ];
    lab.disk.setContainers('db', [READER, ...others]);
    if (event === 'a restore')
      await lab.assign(volumeOf(dataOf(1), { operation: operationOf('restore', 'download') }));
    t.deepEqual(lab.containerActions, []);
    await lab.assign(volumeOf(data));
    await lab.clock.advance(MINUTE_MS);
    t.deepEqual(lab.containerActions, [...actions]);
  });

test('marks: a snapshot that a failover has replaced is set aside with its own mark', async (t) => {
  await using lab = await new NodeLab().withData();
  const { goBack } = await writeAfterSnapshot(lab);
  goBack();
  const loss = {
    id: 7,
    kind: 'failover',
    nodeId: OTHER,
    nodeName: 'former',
    stamp: stampOf(1),
    group: ['db'],
    atMs: 2,
    fromMs: 1,
  } as const;
  await lab.assign(volumeOf(dataOf(2, { nodeId: OTHER }), { losses: [loss], users: [] }));
  t.like(lab.reported?.asides, [{ lossId: 7, mark: { generation: 1, count: 1 } }]);
});
