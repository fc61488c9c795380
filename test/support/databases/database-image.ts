import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { busyboxContext } from '../busybox-image.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { DATABASE_PORT, type Database, POSTGRES_BIN } from './databases.ts';

export const DATABASE_IMAGE = 'databases:1';

const DOCKERFILE = `ADD files.tar /
RUN mkdir -p /data /tmp /etc && chown 999:999 /data /tmp && echo 'postgres:x:999:999::/tmp:/bin/sh' >/etc/passwd
ENV PATH=${POSTGRES_BIN}:/usr/bin:/bin PGDATA=/data/postgres PGHOST=/data PGPORT=${DATABASE_PORT} TZ=UTC
USER 999:999
`;

/** Builds DATABASE_IMAGE from the programs that this machine has installed, and loads it on all nodes. */
export async function installDatabaseImage(
  cluster: E2eCluster,
  databases: readonly Database[],
): Promise<void> {
  const folder = busyboxContext(join(cluster.folder, 'databases'), DOCKERFILE);
  const files = databases.flatMap((database) => database.files);
  writeFileSync(join(folder, 'list'), [...files, ...librariesOf(files)].join('\n'));
  execFileSync('tar', ['-chf', 'files.tar', '-T', 'list'], { cwd: folder, stdio: 'pipe' });
  await cluster.docker('m1', 'build', '-q', '-t', DATABASE_IMAGE, folder);
  const archive = join(cluster.folder, 'databases.tar');
  await cluster.docker('m1', 'save', '-o', archive, DATABASE_IMAGE);
  for (const { name } of cluster.nodes.slice(1)) await cluster.docker(name, 'load', '-q', '-i', archive);
}

function librariesOf(files: readonly string[]): Set<string> {
  const programs = files.filter((file) => /\/bin\/|\.so$/.test(file));
  return new Set(execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g));
}
