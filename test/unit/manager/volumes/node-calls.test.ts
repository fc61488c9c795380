import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import { volumeService } from '#manager/volumes/node-calls.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { volumesPasswordOf } from '#proto/base/volumes-password.ts';
import { reportedVolume } from '#proto/convert/volume.ts';
import type { VolumeReport } from '#proto/gen/shoal.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { ClusterId, NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { copyOn, operationOn, STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { ApiLab, node } from '../api/lab.ts';

function callBy(nodeId: string): CallInfo {
  const peer = { nodeId: nodeId as NodeId, role: 'worker', clusterId: 'c' as ClusterId } as const;
  return { peer, peerAddr: 'w1:1', signal: new AbortController().signal };
}

async function labWith(...changes: Change[]): Promise<ApiLab> {
  const lab = await ApiLab.open();
  await lab.write(node('w1'), node('w2'), ...changes);
  return lab;
}

/** The storage is empty. */
function serviceOf({ modules }: ApiLab): ReturnType<typeof volumeService> {
  return volumeService({ ...modules, repositories: { list: () => Promise.resolve([]) } });
}

/** Reports volumes; their name is `data` unless they have another. */
async function report(lab: ApiLab, by: string, ...volumes: Partial<ReportedVolume>[]): Promise<void> {
  const wire = volumes.map((each) => reportedVolume.toWire({ name: 'data', asides: [], ...each }));
  await serviceOf(lab).report({ volumes: wire } as VolumeReport, callBy(by));
}

test("report: replaces the node's own copies", async (t) => {
  await using lab = await labWith();
  await report(lab, 'w2', { folder: {} });
  await report(lab, 'w1', { folder: {} }, { name: 'logs', folder: {} });
  t.deepEqual(lab.view.volumes.get('data')?.copies, [copyOn('w1', {}), copyOn('w2', {})]);
  await report(lab, 'w1');
  t.deepEqual(lab.view.volumes.get('data')?.copies, [copyOn('w2', {})]);
  t.deepEqual(lab.view.volumes.get('logs')?.copies, []);
});

test('report: writes nothing if a size has changed little, or is not measured yet', async (t) => {
  await using lab = await labWith();
  await report(lab, 'w1', { folder: { sizeBytes: 100e6 } });
  const { version } = lab.view;
  await report(lab, 'w1', { folder: { sizeBytes: 104e6 } });
  await report(lab, 'w1', { folder: {} });
  t.is(lab.view.version, version);
  await report(lab, 'w1', { folder: { sizeBytes: 106e6 } });
  t.is(lab.view.volumes.get('data')?.copies[0]?.folder?.sizeBytes, 106e6);
});

test('report: a size is stored with its time, which is renewed once an hour for followed data', async (t) => {
  await using lab = await labWith(volumeOn('w1'));
  const times = [];
  for (const measuredAtMs of [1_000, 1_801_000, 3_601_000]) {
    await report(lab, 'w1', { folder: { stamp: STAMP, sizeBytes: 100e6, measuredAtMs } });
    times.push(lab.view.volumes.get('data')?.copies[0]?.folder?.measuredAtMs);
  }
  t.deepEqual(times, [1_000, 1_000, 3_601_000]);
});

test("report: a status counts only from the operation's node, for the current operation and phase", async (t) => {
  await using lab = await labWith(volumeOn('w1', { operation: operationOn('w2') }));
  const status = { operationId: 7, step: 'copy', isDone: true, copiedBytes: 5, totalBytes: 5 } as const;
  await report(lab, 'w1', { folder: { stamp: STAMP }, status });
  await report(lab, 'w2', { status: { ...status, operationId: 6 } });
  await report(lab, 'w2', { status: { ...status, step: 'finish' } });
  t.is(lab.view.volumes.get('data')?.operation?.status, undefined);
  await report(lab, 'w2', { status });
  t.deepEqual(lab.view.volumes.get('data')?.operation?.status, status);
});

test("report: a removal counts only from the data's node, for the current stamp", async (t) => {
  await using lab = await labWith(volumeOn('w1'));
  await report(lab, 'w2', { removed: STAMP });
  await report(lab, 'w1', { removed: { ...STAMP, uid: 'earlier' } });
  t.truthy(lab.view.volumes.get('data')?.data);
  await report(lab, 'w1', { removed: STAMP });
  t.like(lab.view.volumes.get('data'), { data: undefined, copies: [] });
});

test('report: a generation that the managers never gave out counts only after they were restored', async (t) => {
  await using lab = await labWith(volumeOn('w1'));
  const folder = { stamp: { ...STAMP, generation: 2 } };
  await report(lab, 'w2', { folder });
  t.deepEqual(lab.view.volumes.get('data')?.copies[1], copyOn('w2', {}));
  const cluster = { ...withoutStoredFields(lab.view.cluster as Cluster), epoch: 2 };
  await lab.write({ kind: 'putCluster', cluster });
  await report(lab, 'w2', { folder });
  t.deepEqual(lab.view.volumes.get('data')?.copies[1], copyOn('w2', folder));
});

test('report: impossible names and oversized labels are left out, and too many names are refused', async (t) => {
  await using lab = await labWith();
  await report(lab, 'w1', { name: '../x', folder: {} }, { folder: { labels: { a: 'x'.repeat(5_000) } } });
  t.deepEqual(
    [...lab.view.volumes.all()].map(({ copies }) => copies),
    [[copyOn('w1', {})]],
  );
  const many = Array.from({ length: LIMITS.volumesPerNodeMax + 1 }, (_, at) => ({ name: `v${at}` }));
  await t.throwsAsync(report(lab, 'w1', ...many), { message: /2001 volumes, expected at most 2000/ });
});

test('report: refused for a node that has left', async (t) => {
  await using lab = await labWith();
  await t.throwsAsync(report(lab, 'gone', { folder: {} }), { code: 'FORBIDDEN' });
});

test('repository: only the node of a running backup or restore gets the password', async (t) => {
  const labels = { 'shoal.backup.repository': '/backups', 'shoal.backup.password-secret': 'key' };
  await using lab = await labWith(volumeOn('w1', { labels, operation: operationOn('w2') }));
  await lab.control.secrets.create({ name: 'key', data: Buffer.from('open sesame') });
  const ask = (by: string): Promise<unknown> => serviceOf(lab).repository({ volume: 'data' }, callBy(by));
  for (const by of ['w1', 'w2']) await t.throwsAsync(ask(by), { code: 'FORBIDDEN' });
  await lab.write(volumeOn('w1', { labels, operation: operationOn('w1', { kind: 'backup' }) }));
  t.like(await ask('w1'), { repository: '/backups', password: 'open sesame' });
  await t.throwsAsync(ask('w2'), { code: 'FORBIDDEN' });
});

test("repository: no label of a volume, and no record that a worker reports, gets it the swarm's password", async (t) => {
  await using lab = await labWith();
  for (const name of ['key', 'copy'])
    await lab.control.secrets.create({ name, data: Buffer.from('open sesame') });
  const cluster = withoutStoredFields(lab.view.cluster as Cluster);
  const ofSwarm = { 'shoal.backup.repository': '/backups', 'shoal.backup.password-secret': 'key' };
  await lab.write({
    kind: 'putCluster',
    cluster: { ...cluster, spec: { ...cluster.spec, labels: ofSwarm } },
  });
  const operation = operationOn('w1', { kind: 'backup' });
  for (const repository of ['/backups', '/own'])
    for (const secret of [{}, { 'shoal.backup.password-secret': 'copy' }]) {
      const lastBackup = { id: 'b', atMs: 1, sizeBytes: 1, repository };
      const labels = { 'shoal.backup.repository': repository, ...secret };
      await lab.write(volumeOn('w1', { labels, operation, lastBackup }));
      t.like(await serviceOf(lab).repository({ volume: 'data' }, callBy('w1')), {
        repository: `${repository}/volumes`,
        password: volumesPasswordOf('open sesame'),
      });
    }
});

test('repository: if a slow storage outlasts a call, the next call gets the result', async (t) => {
  const labels = { 'shoal.backup.repository': '/backups', 'shoal.backup.password-secret': 'key' };
  await using lab = await labWith(
    volumeOn('w1', { labels, operation: operationOn('w1', { kind: 'backup' }) }),
  );
  await lab.control.secrets.create({ name: 'key', data: Buffer.from('open sesame') });
  const first = new AbortController();
  let listings = 0;
  const list = async (): Promise<never[]> => {
    listings += 1;
    first.abort();
    return [];
  };
  const service = volumeService({ ...lab.modules, repositories: { list } });
  await service.repository({ volume: 'data' }, { ...callBy('w1'), signal: first.signal });
  await service.repository({ volume: 'data' }, callBy('w1'));
  t.is(listings, 1);
  await service.repository({ volume: 'data' }, callBy('w1'));
  t.is(listings, 2, 'a result that was delivered is not kept');
});
