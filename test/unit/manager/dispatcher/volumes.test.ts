import test from 'ava';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import type { Change } from '#manager/store/changes.ts';
import { TaskState } from '#proto/types/states.ts';
import { clusterRow } from '#test/support/certificates.ts';
import type { TestStore } from '#test/support/local-log.ts';
import { nodeReady, placeTask, service, taskStatusIs } from '#test/support/store-changes.ts';
import { copyOn, operationOn, STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { ca, cluster, Listener } from './listener.ts';

const NODES = ['n1', 'n2', 'n3'];

function dbWith(source: string): Change {
  const { service: db } = service('db') as Change & { kind: 'putService' };
  const container = { image: 'db:1', mounts: [{ type: 'volume', source, target: '/data' } as const] };
  return { kind: 'putService', service: { ...db, spec: { ...db.spec, task: { container } } } };
}

function clusterWith(...changes: Change[]): Promise<TestStore> {
  return cluster(...NODES.map((name) => nodeReady(name)), dbWith('data'), ...changes);
}

function listeners(at: TestStore): [Listener, Listener, Listener] {
  return NODES.map((name) => new Listener(at, name)) as [Listener, Listener, Listener];
}

test('volume: goes to the nodes with its data or a copy, and leaves a node with its copy', async (t) => {
  await using at = await clusterWith(volumeOn('n1', { copies: [copyOn('n2', {})] }));
  const [n1, n2, n3] = listeners(at);
  t.deepEqual(
    [n1, n2, n3].map(({ known }) => known.volumes.size),
    [1, 1, 0],
  );
  await at.store.update({ changes: [volumeOn('n1', { copies: [copyOn('n3', {})] })] });
  t.is(n1.next(), undefined);
  t.deepEqual(n2.next()?.removeVolumes, ['data']);
  t.deepEqual(n3.next()?.putVolumes[0]?.data?.stamp, STAMP);
});

test('volume: arrives in the same message as a bound task, and leaves when the task ends', async (t) => {
  await using at = await clusterWith(volumeOn('n1'));
  const [, n2] = listeners(at);
  const task = await placeTask(at, { service: 'db', slot: 1, node: 'n2' });
  const diff = n2.next();
  t.deepEqual([diff?.putTasks.length, diff?.putVolumes.length], [1, 1]);
  t.deepEqual(new Listener(at, 'n2').known.volumes, n2.known.volumes);
  await at.store.update({ changes: [taskStatusIs(task, TaskState.Failed), volumeOn('n1', { users: [] })] });
  t.deepEqual(n2.next()?.removeVolumes, ['data']);
});

test('volume of one slot: does not go to the nodes of other slots', async (t) => {
  await using at = await clusterWith(volumeOn('n1', { id: 'data-1' }));
  await at.store.update({ changes: [dbWith('data-{{.Task.Slot}}')] });
  const [, n2] = listeners(at);
  await placeTask(at, { service: 'db', slot: 2, node: 'n2' });
  t.deepEqual(n2.next()?.putVolumes, []);
});

test('operation: its phases are urgent, and its progress is not sent', async (t) => {
  await using at = await clusterWith(volumeOn('n1'));
  const urgency: unknown[] = [];
  at.store.subscribe((batch) => urgency.push(changedRows(batch, at.store.view()).map((row) => row.isUrgent)));
  const status = { operationId: 7, step: 'copy', isDone: false, copiedBytes: 1, totalBytes: 2 } as const;
  for (const more of [{}, { status }, { step: 'stop' } as const])
    await at.store.update({ changes: [volumeOn('n1', { operation: operationOn('n2', more) })] });
  t.deepEqual(urgency, [[true, true], [], [true, true]]);
});

test('operation: only its node gets the images, with the pinned name and credentials of the current spec', async (t) => {
  await using at = await clusterWith(volumeOn('n1', { operation: operationOn('n2') }));
  const [n1, n2] = listeners(at);
  const { service: db } = service('db') as Change & { kind: 'putService' };
  const registryAuth = { username: 'user', password: 'secret' };
  const task = { container: { image: 'db:2', registryAuth }, pinned: { image: 'db:2@sha256:abc' } };
  await at.store.update({
    changes: [{ kind: 'putService', service: { ...db, spec: { ...db.spec, task } } }],
  });
  t.deepEqual(n2.next()?.putVolumes[0]?.operation?.images, [{ image: 'db:2@sha256:abc', registryAuth }]);
  t.is(n1.next(), undefined);
  t.deepEqual(n1.known.volumes.get('data')?.operation?.images, []);
});

test('settings: a changed default of the swarm is sent, also to a node that reconnects', async (t) => {
  await using at = await clusterWith(volumeOn('n1', { labels: { 'shoal.backup.mode': 'live' } }));
  const [n1] = listeners(at);
  const row = clusterRow(await ca);
  const labels = { 'shoal.backup.mode': 'stop', 'shoal.volume.move-rate': '1M', other: 'x' };
  n1.lose();
  await at.store.update({
    changes: [{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, labels } } }],
  });
  t.false(n1.resume());
  t.deepEqual(n1.known.volumes.get('data')?.settings, {
    'shoal.backup.mode': 'live',
    'shoal.volume.move-rate': '1M',
  });
});
