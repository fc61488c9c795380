import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { LocalCluster } from '#deploy/local/cluster.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { installDatabaseImage } from '#test/support/databases/database-image.ts';
import { DatabaseService } from '#test/support/databases/database-service.ts';
import { POSTGRES, POSTGRES_BIN } from '#test/support/databases/databases.ts';
import { nextCopy } from '#test/support/databases/standby-copies.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { DATABASE_PORT } from '../../support/databases/databases.ts';
import { benchSize } from '../size.ts';
import type { Sample } from '../subject.ts';

const PORT = 8000;
/** pgbench fills 15 MB for each unit of its scale. */
const SCALE_PER_GB = 67;
const SECONDS = Math.max(30, Math.round(60 * benchSize()));

interface Database {
  readonly name: string;
  /** The size of its tables. */
  readonly gb: number;
  /** The name of the figure for its pause. */
  readonly figure: string;
}

function setStandby(cluster: E2eCluster, interval: string): Promise<string> {
  return cluster.shoal('m1', ['swarm', 'update', '--label-add', `shoal.volume.standby=${interval}`]);
}

function pgbench(host: string, ...args: string[]): Promise<string> {
  return runCommand([
    join(POSTGRES_BIN, 'pgbench'),
    ...args,
    `postgresql://postgres@${host}:${PORT}/postgres`,
  ]);
}

/** Measures the pauses for the standby copies of PostgreSQL under pgbench, and then of its volume without changes. */
export async function measurePauses(local: LocalCluster, { name, gb, figure }: Database): Promise<Sample[]> {
  using docker = new DockerCli(local.name);
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-'));
  const cluster = new E2eCluster(local, { docker, folder: folder.path });
  const at = { host: cluster.node('m1').address, port: PORT };
  await installDatabaseImage(cluster, [POSTGRES]);
  await DatabaseService.create(cluster, { database: POSTGRES, name, port: PORT });
  await waitFor('the database answers', () => POSTGRES.prepare(at).then(() => true));
  const scale = Math.ceil(SCALE_PER_GB * gb * benchSize());
  await pgbench(at.host, '--initialize', '--init-steps=dtGvp', `--scale=${scale}`);
  await setStandby(cluster, '10s');
  // The first two rounds fill the folders.
  for (const _ of [1, 2]) await nextCopy(cluster, name);

  const pauses: number[] = [];
  const load = pgbench(
    at.host,
    '--no-vacuum',
    '--rate=50',
    `--time=${SECONDS}`,
    '--log',
    `--log-prefix=${join(folder.path, 'times')}`,
  );
  const untilMs = performance.now() + SECONDS * 1_000;
  // The last round ends after the load, which may have met its pause all the same.
  while (performance.now() < untilMs) pauses.push((await nextCopy(cluster, name)).PauseMs);
  await load;

  await cluster.docker(
    'm1',
    'service',
    'update',
    '-q',
    '--args',
    'sleep 1000',
    '--publish-rm',
    String(DATABASE_PORT),
    '--stop-signal=SIGKILL',
    name,
  );
  await nextCopy(cluster, name);
  await nextCopy(cluster, name);
  const { PauseMs: unchangedMs } = await nextCopy(cluster, name);
  await setStandby(cluster, 'never');
  await cluster.docker('m1', 'service', 'rm', name);
  await waitFor('the volume is removed', () => cluster.shoal('m1', ['volume', 'rm', name]));
  return [
    { figure, value: Math.max(...pauses) },
    { figure: `${figure}-for-clients`, value: longestTransactionMs(folder.path) },
    { figure: 'pause-unchanged', value: unchangedMs },
  ];
}

/** The third column of pgbench's log has the microseconds from a transaction's planned start to its end. */
function longestTransactionMs(folder: string): number {
  const lines = readdirSync(folder)
    .filter((name) => name.startsWith('times'))
    .flatMap((name) => readFileSync(join(folder, name), 'utf8').trim().split('\n'));
  return Math.max(...lines.map((line) => Number(line.split(' ')[2]) / 1_000));
}
