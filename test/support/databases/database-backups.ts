import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import { DatabaseService } from './database-service.ts';
import { POSTGRES } from './databases.ts';

/** `command`: the task dumps the database into its volume. `stop`: the task stops while the last changes are copied. */
export type Consistency = 'command' | 'stop';

const DUMP = '/data/dump.sql';
const PORTS = { command: 8100, stop: 8110 } as const;

/** Gives the swarm a repository in a folder, which all nodes of a local cluster see. */
export async function setRepository(cluster: E2eCluster): Promise<void> {
  const [repository, password] = [join(cluster.folder, 'repository'), join(cluster.folder, 'password')];
  mkdirSync(repository);
  writeFileSync(password, 'password of the repository');
  await cluster.docker('m1', 'secret', 'create', 'backups', password);
  const labels = [`shoal.backup.repository=${repository}`, 'shoal.backup.password-secret=backups'];
  await cluster.shoal('m1', ['swarm', 'update', ...labels.flatMap((label) => ['--label-add', label])]);
}

/** Backs up PostgreSQL under load, restores it under another name, and checks the copy and the original. */
export async function restorePostgres(
  t: ExecutionContext,
  cluster: E2eCluster,
  by: Consistency,
): Promise<void> {
  const [name, port] = [`by-${by}`, PORTS[by]];
  const volumeLabels = by === 'command' ? { 'shoal.backup.command': `pg_dump -f ${DUMP}` } : {};
  await using original = await DatabaseService.create(cluster, {
    database: POSTGRES,
    name,
    port,
    volumeLabels,
  });
  await original.startWriting();
  const earlier = [...original.committed];
  await cluster.shoal('m1', ['volume', 'backup', name]);
  await original.untilNextCommit();
  await cluster.shoal('m1', ['volume', 'restore', name, '--as', `${name}-copy`, '--yes']);

  // The files of a running database are no backup, so the dump is loaded into a new one.
  const flags = by === 'command' ? ['--env', 'PGDATA=/data/from-dump'] : [];
  const ofCopy = { database: POSTGRES, name: `${name}-copy`, port: port + 1, flags };
  await using copy = await DatabaseService.create(cluster, ofCopy);
  if (by === 'command') await loadDump(cluster, copy.name);
  t.deepEqual(await copy.missing(earlier), [], 'the copy has all commits from before the backup');
  t.is(await copy.damage(), '', 'the copy passes its checks');
  t.deepEqual(await original.missing(), [], 'the original lacks no commit');
  await cluster.docker('m1', 'service', 'rm', original.name, copy.name);
}

async function loadDump(cluster: E2eCluster, service: string): Promise<void> {
  const psql = ['psql', '--quiet', '--single-transaction', '-v', 'ON_ERROR_STOP=1', '-f', DUMP];
  await waitFor('the dump is loaded', async () => {
    for (const { name: node } of cluster.nodes) {
      const [id] = await cluster.lines(node, 'ps', '-q', '--filter', `name=${service}.`);
      if (id !== undefined) return await cluster.docker(node, 'exec', id, ...psql);
    }
    return false;
  });
}
