import { globSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { hostAddress } from '#deploy/local/lan.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { type Storage, StorageServers } from '#test/support/storage/servers.ts';

/* The commands for backups against real servers. The three volumes go through their steps together, and outnumber the runs that fit. */

const COMPOSE = `services:
  db:
    build: .
    command: sleep 9999
    stop_signal: SIGKILL
    volumes: ['data:/a', 'files:/b', 'wal:/c']
    deploy: { placement: { constraints: [node.role==worker] } }
volumes: { data: {}, files: {}, wal: {} }
`;
const TEST_MS_MAX = 15 * 60_000;

async function inTask(cluster: E2eCluster, script: string): Promise<string> {
  return cluster.docker('w1', 'exec', await cluster.docker('w1', 'ps', '-q'), 'sh', '-c', script);
}

/** Returns the arguments of `backup enable`, with files as PowerShell writes them. */
function enabling({ folder }: E2eCluster, { repository, keys }: Storage): string[] {
  const options = Object.entries({ keys, password: 'correct horse\n' }).map(([name, text]) => {
    writeFileSync(join(folder, name), `\ufeff${text.replaceAll('\n', ' \r\n')}`, 'utf16le');
    return `--${name}-file=${join(folder, name)}`;
  });
  return ['backup', 'enable', repository, '--schedule=@yearly', '--keep=all', ...options];
}

async function backUpAndRestore(
  t: ExecutionContext,
  cluster: E2eCluster,
  storage: Storage,
  connections: number,
): Promise<void> {
  const project = busyboxContext(join(cluster.folder, 'shop'), 'ENV PATH=/bin\n');
  writeFileSync(join(project, 'compose.yaml'), COMPOSE);
  await cluster.shoal('m1', ['deploy', '--yes', '--file', join(project, 'compose.yaml')]);
  await cluster.shoal('m1', ['swarm', 'update', '--label-add', `shoal.backup.connections=${connections}`]);
  const write = 'for v in a b c; do head -c 300000 /dev/urandom >/$v/rows; done; md5sum /?/rows';
  const saved = await inTask(cluster, write);
  t.regex(await cluster.shoal('m1', enabling(cluster, storage)), /2 nodes can write/);
  t.not(await inTask(cluster, write), saved);
  const [verified] = await Promise.all([
    cluster.shoal('m1', ['backup', 'verify']),
    cluster.shoal('m1', ['backup', 'restore', 'shop', '--yes']),
  ]);
  t.regex(verified, /The last full check began .* ago/);
  t.is(await inTask(cluster, 'md5sum /?/rows'), saved);
}

async function checkAllMissing(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const { code, out } = await cluster.tryShoal('m1', ['backup', 'verify']);
  t.is(code, 1);
  t.regex(out, /no longer has backup \w+ of the managers/);
  t.regex(out, /no longer has backup \w+ of volume shop_data/);
  t.regex((await cluster.tryShoal('m1', ['status'])).out, /volume shop_wal: its last backup is missing/);
  t.is((await cluster.get<VolumeView>('m1', '/shoal/volumes/shop_data')).LastBackup, undefined);
}

test.serial('S3: wrong keys are refused, and a stack is backed up, verified and restored', async (t) => {
  t.timeout(TEST_MS_MAX);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await using servers = new StorageServers(hostAddress(cluster.lan), 8);
    const storage = await servers.startS3();
    const wrong = enabling(cluster, { ...storage, keys: storage.keys.replace('secretkey', 'wrongkey') });
    await t.throwsAsync(cluster.shoal('m1', wrong), { message: /denies access/ });
    await backUpAndRestore(t, cluster, storage, 6);
    t.log(servers.connections);
    t.is(servers.connections.refused, 0);
  });
});

test.serial(
  'SFTP without a shell: a stack is restored within the limit, and lost backups are found',
  async (t) => {
    t.timeout(TEST_MS_MAX);
    await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
      await using servers = new StorageServers(hostAddress(cluster.lan), 3);
      await backUpAndRestore(t, cluster, await servers.startSftp(), 2);
      const folder = join(servers.sftpRoot, 'home/shop');

      renameSync(folder, `${folder}-away`);
      const { code, out } = await cluster.tryShoal('m1', ['backup', 'verify']);
      t.is(code, 1);
      t.regex(out, /THE LAST CHECK FAILED: m1 finds no repository/);
      t.notRegex(out, /DAMAGED/);
      t.truthy((await cluster.get<VolumeView>('m1', '/shoal/volumes/shop_data')).LastBackup);
      renameSync(`${folder}-away`, folder);
      await cluster.shoal('m1', ['backup', 'verify']);

      for (const file of globSync(join(folder, '*/snapshots/*'))) rmSync(file);
      await checkAllMissing(t, cluster);
      await cluster.shoal('m1', ['backup', 'now']);
      t.notRegex((await cluster.tryShoal('m1', ['status'])).out, /missing/);
      t.log(servers.connections);
      t.is(servers.connections.refused, 0);
    });
  },
);
