import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { type RepositoryApiModules, repositoryRoutes } from '#manager/volumes/backups/routes.ts';
import type { BackupView } from '#proto/api/volumes.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { callRoutes } from '#test/support/routes.ts';
import { STAMP, volumeOn } from '#test/support/volume-rows.ts';
import { clusterRow } from '../../leader/rows.ts';

function backupOf(name: string, uid: string, clusterId = 'cluster'): StoredBackup {
  return { id: 'abcdef01', atMs: 0, clusterId, epoch: 0, volume: { name, uid, generation: 1 } };
}

const BACKUPS = [
  backupOf('data', 'uid-0'),
  backupOf('data', STAMP.uid),
  backupOf('data', 'x', 'two'),
  backupOf('logs', 'y'),
];

async function originsOf(rows: readonly Change[]): Promise<string[]> {
  const labels = { 'shoal.backup.repository': '/r', 'shoal.backup.password-secret': 'password' };
  const cluster = { ...clusterRow(), spec: { ...clusterRow().spec, labels } };
  const secret = { id: 's' as SecretOrConfigId, spec: { name: 'password', data: Buffer.from('horse') } };
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster },
    { kind: 'putSecret', secret },
    ...rows,
  ]);
  // A stale read needs only the store.
  const modules = { manager: () => opened, repositories: { list: () => Promise.resolve(BACKUPS) } };
  const routes = repositoryRoutes(modules as unknown as RepositoryApiModules);
  const target = '/shoal/volumes/data/backups?stale=1';
  const reply = String(
    (await callRoutes(routes, { method: 'GET', target, headers: {}, body: Buffer.alloc(0) })).body,
  );
  if (!reply.startsWith('[')) throw new Error(reply);
  return (JSON.parse(reply) as BackupView[]).map(({ Origin }) => Origin);
}

test('list of backups: tells whose they are, also after the volume was removed', async (t) => {
  t.deepEqual(await originsOf([volumeOn('w1')]), ['earlier volume', 'this volume', 'other cluster']);
  t.deepEqual(await originsOf([]), ['earlier volume', 'earlier volume', 'other cluster']);
});
