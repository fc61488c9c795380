import test from 'ava';
import type { SourceRequest } from '#agent/volumes/node-volumes.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { dataOf, OTHER, operationOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

const never = new AbortController().signal;
const WRITER = { id: 'c1', name: 'shell', isRunning: true, writes: true };
const TASK = { ...WRITER, name: 'db.1.a', taskId: 'a' as TaskId };
const REQUEST: SourceRequest = { volume: 'db', operationId: 1, phase: 'copy', peer: OTHER };

function incoming(...args: Parameters<typeof operationOf>): AssignedVolume {
  return volumeOf(dataOf(1, { nodeId: OTHER }), { operation: operationOf(...args) });
}

function here(operation: AssignedOperation): AssignedVolume {
  return volumeOf(dataOf(1), { operation });
}

test('phases: a move fetches the images first, and runs each phase once', async (t) => {
  await using lab = new NodeLab();
  for (const phase of ['receive', 'receive', 'stop', 'receive-rest', 'receive-rest'] as const)
    await lab.assign(incoming('move', phase, { images: [{ image: 'postgres:15' }] }));
  t.deepEqual(lab.work, ['postgres:15', 'move receive', 'move receive-rest']);
  t.like(lab.reported?.status, { operationId: 1, step: 'finish', isDone: true });
});

test('phases: an image that cannot be fetched fails a move, but not a restore', async (t) => {
  await using lab = new NodeLab();
  lab.imageError = new Error('no such image');
  const images = [{ image: 'postgres:15' }];
  await lab.assign(incoming('move', 'receive', { images }));
  t.regex(lab.reported?.status?.error ?? '', /cannot fetch the image postgres:15: no such image/);
  await lab.assign(incoming('restore', 'download', { id: 2, images }));
  t.true(lab.reported?.status?.isDone);
});

test('phases: progress is reported once a second, and the end at once', async (t) => {
  await using lab = new NodeLab();
  lab.runner = async ({ onProgress }) => {
    for (let copiedBytes = 1; copiedBytes <= 250; copiedBytes++) {
      await lab.clock.sleep(10);
      onProgress({ copiedBytes, totalBytes: 250 });
    }
    return {};
  };
  await lab.assign(incoming('move', 'receive'));
  const before = lab.reports.length;
  await lab.clock.advance(2_500);
  t.deepEqual(
    lab.reports.slice(before).map(([volume]) => volume?.status?.isDone),
    [false, false, true],
  );
});

test('phases: the staging folder of a cancelled operation is deleted only after its runner has ended', async (t) => {
  await using lab = new NodeLab();
  const [started, ended] = [Promise.withResolvers<PhaseJob>(), Promise.withResolvers<object>()];
  lab.runner = (job) => {
    started.resolve(job);
    return ended.promise;
  };
  await lab.assign(incoming('restore', 'download'));
  const { signal, stagingPath } = await started.promise;
  await lab.assign(undefined);
  t.deepEqual([signal.aborted, lab.disk.files(stagingPath)?.size], [true, 0]);
  ended.resolve({});
  await lab.clock.advance(1);
  t.deepEqual(await lab.disk.read('db'), { asides: [] });
});

test('phases: a restore that was complete before a restart reports its backup without running again', async (t) => {
  await using lab = new NodeLab();
  const backup = { id: 'b1', atMs: 5, sizeBytes: 7 };
  lab.runner = async () => ({ backup });
  await lab.assign(incoming('restore', 'download'));
  await lab.restart();
  await lab.assign(incoming('restore', 'download'));
  t.deepEqual([lab.work, lab.reported?.status?.backup], [['restore download'], backup]);
});

test('phases: a target whose folder is a mount point fails before it copies', async (t) => {
  await using lab = new NodeLab();
  lab.disk.mountAt('db');
  await lab.assign(incoming('move', 'receive'));
  t.regex(lab.reported?.status?.error ?? '', /a file system is mounted at .*: unmount it first/);
  t.deepEqual(lab.work, []);
});

test('backup: fails if the data is missing', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.loseData('db');
  await lab.assign(here(operationOf('backup', 'upload')));
  t.regex(lab.reported?.status?.error ?? '', /its data is missing/);
});

test('backup: `finish` fails with the names of the containers that write', async (t) => {
  await using lab = await new NodeLab().withData();
  const others = [
    { ...WRITER, name: 'reader', writes: false },
    { ...WRITER, name: 'ended', isRunning: false },
  ];
  lab.disk.setContainers('db', [WRITER, ...others]);
  await lab.assign(here(operationOf('backup', 'prepare')));
  await lab.assign(here(operationOf('backup', 'copy-rest')));
  t.regex(lab.reported?.status?.error ?? '', /write to it: shell: stop them/);
  t.deepEqual([lab.work, lab.disk.claims.get('db')?.isFrozen], [['backup prepare'], true]);
});

test('source: the target may read once the assignments have reached the phase', async (t) => {
  await using lab = await new NodeLab().withData();
  const source = lab.volumes.source(REQUEST, never);
  await lab.clock.advance(5_000);
  await lab.assign(here(operationOf('move', 'receive', { nodeId: OTHER })));
  t.is((await source).dataPath, lab.disk.dataPath('db'));
});

test('source: another node, operation, phase or volume is refused', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(here(operationOf('move', 'receive', { nodeId: OTHER })));
  const wrongs = [
    { peer: 'node3' as NodeId },
    { operationId: 2 },
    { phase: 'finish' },
    { volume: '../db' },
  ] as const;
  const refusals = wrongs.map((wrong) =>
    t.throwsAsync(lab.volumes.source({ ...REQUEST, ...wrong }, never), { code: 'FORBIDDEN' }),
  );
  await lab.clock.advance(11_000);
  await Promise.all(refusals);
});

test('source: `finish` is refused while a container writes, and any phase if the data is missing', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(here(operationOf('move', 'receive-rest', { nodeId: OTHER })));
  const finish = () => lab.volumes.source({ ...REQUEST, phase: 'finish' }, never);
  lab.disk.setContainers('db', [WRITER]);
  await t.throwsAsync(finish, { message: /write to it: shell/ });
  lab.disk.loseData('db');
  await t.throwsAsync(finish, { message: /its data is missing/ });
});

test('backup: fails if a file system is mounted inside the data, but not if the data is one', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.mountAt('db');
  await lab.assign(here(operationOf('backup', 'prepare')));
  t.true(lab.reported?.status?.isDone);
  lab.disk.mountAt('db', '/wal');
  await lab.assign(here(operationOf('backup', 'prepare', { id: 2 })));
  t.regex(
    lab.reported?.status?.error ?? '',
    /would lack the files .* mounted at \S+\/_data\/wal: unmount it/,
  );
});

test('restore: fails while a container outside services can write to the data', async (t) => {
  await using lab = await new NodeLab().withData();
  const restore = (id: number) => lab.assign(here(operationOf('restore', 'download', { id })));
  lab.runner = async () => {
    lab.disk.setContainers('db', [TASK, WRITER]);
    return {};
  };
  // The container starts during the first download, and prevents the second.
  for (const id of [1, 2]) {
    await restore(id);
    t.regex(lab.reported?.status?.error ?? '', /old files of volume db: shell\. Stop/);
    t.deepEqual(lab.work, ['restore download']);
  }
  lab.runner = async () => ({});
  lab.disk.setContainers('db', [TASK, { ...WRITER, isRunning: false }]);
  await restore(3);
  t.like(lab.reported?.status, { operationId: 3, isDone: true });
});

test('restore: succeeds while a container outside services only reads the data', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [TASK, { ...WRITER, writes: false }]);
  await lab.assign(here(operationOf('restore', 'download')));
  t.true(lab.reported?.status?.isDone);
});

test('restore: no container holds up the recovery of lost data', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [WRITER]);
  lab.disk.loseData('db');
  await lab.assign(here(operationOf('restore', 'download')));
  t.true(lab.reported?.status?.isDone);
});

test('restore: does not take the complete staging folder of an earlier operation for its own', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(here(operationOf('restore', 'download')));
  lab.disk.mountAt('db');
  const operation = operationOf('restore', 'download', { id: 2, stamp: dataOf(3).stamp });
  await lab.assign(volumeOf(dataOf(2), { operation }));
  t.regex(lab.reported?.status?.error ?? '', /a file system is mounted/);
});

test('remove: waits for the task of a removed service, and ignores its ended container', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [TASK]);
  await lab.assign(here(operationOf('remove', 'delete')));
  t.deepEqual(await lab.rows(), ['orders']);
  lab.disk.setContainers('db', [{ ...TASK, isRunning: false }]);
  await lab.clock.advance(1_000);
  t.like(lab.reported, { folder: undefined, status: { isDone: true } });
});

test('remove: fails if a container outside services has the volume', async (t) => {
  await using lab = await new NodeLab().withData();
  lab.disk.setContainers('db', [{ ...WRITER, isRunning: false }]);
  await lab.assign(here(operationOf('remove', 'delete')));
  t.regex(lab.reported?.status?.error ?? '', /in use by these containers: shell/);
  t.deepEqual(await lab.rows(), ['orders']);
});

test('remove: with `sparesData` deletes only the asides', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.assign(here(operationOf('restore', 'download')));
  await lab.assign(volumeOf(dataOf(2)));
  t.deepEqual(await lab.rows(), ['from operation 1', 'orders']);
  await lab.assign(
    volumeOf(dataOf(2), { operation: operationOf('remove', 'delete-copies', { id: 2, sparesData: true }) }),
  );
  t.deepEqual(await lab.rows(), ['from operation 1']);
});
