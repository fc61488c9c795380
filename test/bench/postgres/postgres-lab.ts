import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { POSTGRES_BIN } from '#test/support/databases/databases.ts';
import {
  LoggedPostgres,
  NO_LOSS_LABELS,
  PASSWORD,
  postgresUrl,
  queryAt,
} from '#test/support/databases/logged-postgres.ts';
import { installPostgresImage, type PostgresImage } from '#test/support/databases/postgres-images.ts';
import { RowWriters } from '#test/support/databases/row-writers.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { fence } from '../../chaos/links.ts';
import { Server } from '../../chaos/server.ts';
import { benchSize } from '../size.ts';

const CLUSTER = 'benchp';
const PRIMARY_PORT = 5433;
/** With a branch for each of 16 clients, they rarely wait for each other. */
const SCALE = Math.ceil(16 * benchSize());
const SECONDS = Math.ceil(8 * benchSize());

const PRIMARY = `echo 'echo host replication all all scram-sha-256 >>"$PGDATA/pg_hba.conf"' >/docker-entrypoint-initdb.d/hba.sh
exec docker-entrypoint.sh postgres`;
const REPLICA = `[ -s "$PGDATA/PG_VERSION" ] ||
  until pg_basebackup -c fast -R -C -S replica -D "$PGDATA" -d postgresql://postgres:${PASSWORD}@primary; do sleep 1; done
exec docker-entrypoint.sh postgres`;

/** One manager and two workers, with both pairs of databases. All clients connect through the manager's published ports. */
export class PostgresLab {
  readonly #stack = new AsyncDisposableStack();
  #cluster!: E2eCluster;
  #database!: LoggedPostgres;

  async start(): Promise<void> {
    await removeLocalCluster(CLUSTER);
    const docker = this.#stack.use(new DockerCli(CLUSTER));
    const folder = this.#stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-'))).path;
    this.#stack.defer(() => removeLocalCluster(CLUSTER));
    const local = await startLocalCluster({ name: CLUSTER, managers: 1, workers: 2 });
    for (const node of local.nodes) await fence(node, local.lan);
    this.#cluster = new E2eCluster(local, { docker, folder });
    const image = await installPostgresImage(this.#cluster);
    this.#database = new LoggedPostgres(this.#cluster, image);
    await Promise.all([this.#database.deploy(NO_LOSS_LABELS), this.#startReplicated(image)]);
    for (const url of [this.#database.url, this.#primaryUrl])
      await pgbench(url, '--initialize', '--init-steps=dtGvp', `--scale=${SCALE}`);
  }

  stop(): Promise<void> {
    return this.#stack.disposeAsync();
  }

  async followerRate(clients: number): Promise<number> {
    await this.#untilSteady();
    const rate = await rateAt(this.#database.url, clients);
    if (!(await this.#database.saysNoLoss())) throw new Error('commits have ceased to wait for the follower');
    return rate;
  }

  async replicaRate(clients: number): Promise<number> {
    await this.#untilSteady();
    return await rateAt(this.#primaryUrl, clients);
  }

  stallMs(): Promise<number> {
    return this.#without('follower', (writers, cutMs) => writers.longestCommitMs(cutMs));
  }

  failoverMs(): Promise<number> {
    return this.#without('data', (_writers, cutMs, servedMs) => servedMs - cutMs);
  }

  get #primaryUrl(): string {
    return postgresUrl(this.#cluster.node('m1').address, PRIMARY_PORT);
  }

  async #without(
    role: 'data' | 'follower',
    measure: (writers: RowWriters, cutMs: number, servedMs: number) => number,
  ): Promise<number> {
    const { lan, folder } = this.#cluster;
    const node = this.#cluster.node((await this.#database.untilNoLoss())[role]);
    const server = new Server(node, { disk: undefined, lan, folder });
    await using writers = new RowWriters(this.#database.url, { clients: 4, pauseMs: 50 });
    await writers.commitAfter();
    const cutMs = Date.now();
    await server.powerOff();
    const { confirmedMs } = await writers.commitAfter().finally(() => server.powerOn());
    return measure(writers, cutMs, confirmedMs);
  }

  async #untilSteady(): Promise<void> {
    await this.#database.untilNoLoss();
    const caughtUp = "SELECT FROM pg_stat_replication WHERE sync_state = 'sync' AND replay_lsn = sent_lsn";
    await waitFor('the replica is synchronous', async () => {
      const [isThere] = await queryAt(this.#primaryUrl, `SELECT EXISTS (${caughtUp})`);
      return isThere === 't';
    });
  }

  async #startReplicated({ name: image, volumePath }: PostgresImage): Promise<void> {
    const create = (name: string, node: string, script: string, ...flags: string[]): Promise<string> =>
      this.#cluster.docker(
        'm1',
        ...['service', 'create', '-d', '--no-resolve-image', '--network=pair', `--name=${name}`, ...flags],
        ...[`--constraint=node.hostname==${node}`, `--mount=src=${name},dst=${volumePath}`],
        ...[`--env=POSTGRES_PASSWORD=${PASSWORD}`, image, 'sh', '-c', script],
      );
    await this.#cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'pair');
    await create('primary', 'w1', PRIMARY, `--publish=${PRIMARY_PORT}:5432`);
    await create('replica', 'w2', REPLICA);
    await waitFor('the primary waits for its replica', () =>
      queryAt(
        this.#primaryUrl,
        "ALTER SYSTEM SET synchronous_standby_names = 'walreceiver'",
        'SELECT pg_reload_conf()',
      ),
    );
  }
}

function pgbench(url: string, ...args: string[]): Promise<string> {
  return runCommand([join(POSTGRES_BIN, 'pgbench'), ...args, url]);
}

/** Each run begins after a checkpoint, so that all write equally many whole pages into the log. */
async function rateAt(url: string, clients: number): Promise<number> {
  await queryAt(url, 'CHECKPOINT');
  const output = await pgbench(url, '--no-vacuum', `--client=${clients}`, `--time=${SECONDS}`);
  // pgbench prints no rate if no transaction has ended.
  return Number(/^tps = ([\d.]+)/m.exec(output)?.[1] ?? 0);
}
