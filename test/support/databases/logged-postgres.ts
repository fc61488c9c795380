import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { PATIENCE_MS, waitFor } from '../wait-for.ts';
import { POSTGRES_BIN } from './databases.ts';
import type { PostgresImage } from './postgres-images.ts';
import { CREATE_ROWS, type RowWriters } from './row-writers.ts';
import { volumeOf } from './standby-copies.ts';

export const VOLUME = 'shop_data';
export const PASSWORD = 'secret';
export const NO_LOSS_LABELS = {
  'shoal.volume.database': 'postgres',
  'shoal.volume.on-node-loss': 'standby',
};
const PORT = 5432;
/** A new chain needs two standby copies, one after the other. */
const NO_LOSS_MS_MAX = 3 * PATIENCE_MS;

/** Returns the address of a published PostgreSQL, for clients that notice a dead server within seconds. */
export function postgresUrl(address: string, port = PORT): string {
  // With a short limit for the login, eight clients that try again would keep a busy server from ever accepting one.
  const limits = 'connect_timeout=60&tcp_user_timeout=3000&keepalives_idle=1&keepalives_interval=1';
  return `postgresql://postgres:${PASSWORD}@${address}:${port}/postgres?sslmode=disable&gssencmode=disable&${limits}`;
}

/** Returns the lines that the commands print. */
export async function queryAt(url: string, ...commands: readonly string[]): Promise<string[]> {
  const args = ['-XqAt', '-v', 'ON_ERROR_STOP=1', ...commands.flatMap((command) => ['-c', command]), url];
  const opts = { env: {}, timeout: PATIENCE_MS, maxBuffer: 2 ** 28 };
  const { stdout } = await promisify(execFile)(join(POSTGRES_BIN, 'psql'), args, opts);
  return stdout.split('\n').slice(0, -1);
}

/** The stack `shop`, whose PostgreSQL runs on a worker and is reached through m1. */
export class LoggedPostgres {
  readonly url: string;
  readonly folder: string;
  readonly #cluster: E2eCluster;
  readonly #image: PostgresImage;

  constructor(cluster: E2eCluster, image: PostgresImage) {
    this.#cluster = cluster;
    this.#image = image;
    this.url = postgresUrl(cluster.node('m1').address);
    this.folder = join(cluster.folder, 'shop');
  }

  /** `settings` are those of the server, as `name=value`. */
  async deploy(labels: Readonly<Record<string, string>>, settings: readonly string[] = []): Promise<void> {
    const db = {
      image: this.#image.name,
      command: ['postgres', ...settings.flatMap((setting) => ['-c', setting])],
      environment: { POSTGRES_PASSWORD: PASSWORD },
      ports: [`${PORT}:${PORT}`],
      volumes: [`data:${this.#image.volumePath}`],
      deploy: { update_config: { monitor: '1s' }, placement: { constraints: ['node.role==worker'] } },
    };
    mkdirSync(this.folder, { recursive: true });
    const project = { name: 'shop', services: { db }, volumes: { data: { labels } } };
    writeFileSync(join(this.folder, 'compose.yaml'), JSON.stringify(project));
    await this.shoal('deploy', '--yes', '--accept', 'database-port:db');
    await waitFor('the database has its table', () => queryAt(this.url, CREATE_ROWS));
  }

  /** Runs a command in the project's folder, and throws if it fails. */
  async shoal(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await this.#cluster.tryShoal('m1', args, {}, this.folder);
    if (code !== 0) throw new Error(`shoal ${args.join(' ')}: exit ${code}: ${out}${err}`);
    return out;
  }

  /** Resolves with the two nodes, once the volume says "no loss". */
  untilNoLoss(): Promise<{ readonly data: string; readonly follower: string }> {
    return waitFor(
      'the volume says "no loss"',
      async () => {
        const volume = await volumeOf(this.#cluster, VOLUME);
        const { Node: data, State, Standby } = volume;
        if (State === 'ready' && data && Standby?.Node && Standby.NoLoss)
          return { data, follower: Standby.Node };
        throw new Error(JSON.stringify(volume));
      },
      NO_LOSS_MS_MAX,
    );
  }

  async saysNoLoss(): Promise<boolean> {
    return (await volumeOf(this.#cluster, VOLUME)).Standby?.NoLoss === true;
  }

  /** Returns the confirmed rows that the database lacks. If an id was issued twice, one of its rows is among them. */
  async lostRows({ commits }: RowWriters): Promise<string[]> {
    const confirmed = commits.map(({ id, number }) => `${id}|${number}`);
    const found = await waitFor('the rows are read', () => queryAt(this.url, 'SELECT id, number FROM rows'));
    return [...new Set(confirmed).difference(new Set(found))];
  }
}
