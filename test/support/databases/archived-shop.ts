import assert from 'node:assert';
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StackBackupsView } from '#proto/api/restores.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { volumesPasswordOf } from '#proto/base/volumes-password.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import { setRepository } from './database-backups.ts';
import { installPostgresImage, type PostgresBuild } from './postgres-images.ts';
import { volumeOf } from './standby-copies.ts';

/** A row, and two times between which it was committed. */
export interface Order {
  readonly id: number;
  readonly begunAtMs: number;
  readonly confirmedAtMs: number;
}

interface ShopOpts {
  readonly build: PostgresBuild;
  readonly labels?: LabelMap;
  /** Puts the database's own log into a second volume, without labels. */
  readonly hasWalVolume?: boolean;
  readonly constraint?: string;
}

const NOW = 'extract(epoch FROM clock_timestamp()) * 1000';
const PSQL = 'psql -XAtq -v ON_ERROR_STOP=1 -h 127.0.0.1 -U postgres';

/** The stack `shop`: PostgreSQL with segments of 1 MB, whose log goes to a repository in a directory. */
export class ArchivedShop {
  readonly cluster: E2eCluster;
  readonly repository: string;

  private constructor(cluster: E2eCluster) {
    this.cluster = cluster;
    this.repository = join(cluster.folder, 'repository');
  }

  static async deploy(
    cluster: E2eCluster,
    { build, labels, hasWalVolume, constraint }: ShopOpts,
  ): Promise<ArchivedShop> {
    const image = await installPostgresImage(cluster, build);
    await setRepository(cluster);
    const environment = {
      POSTGRES_PASSWORD: 'secret',
      POSTGRES_INITDB_ARGS: '--wal-segsize=1 --no-sync',
      ...(hasWalVolume && { POSTGRES_INITDB_WALDIR: '/wal/files' }),
    };
    const db = {
      ...{ image: image.name, pull_policy: 'never', restart: 'always', environment },
      command: ['postgres', '-c', 'max_wal_size=16MB', '-c', 'min_wal_size=4MB'],
      volumes: [`data:${image.volumePath}`, ...(hasWalVolume ? ['wal:/wal'] : [])],
      ...(constraint && { deploy: { placement: { constraints: [constraint] } } }),
    };
    const data = { labels: { 'shoal.volume.database': 'postgres', ...labels } };
    const folder = join(cluster.folder, 'shop');
    mkdirSync(folder);
    const project = { services: { db }, volumes: { data, ...(hasWalVolume && { wal: {} }) } };
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify(project));
    const { code, out, err } = await cluster.tryShoal('m1', ['deploy', '--yes'], {}, folder);
    assert.equal(code, 0, out + err);
    const shop = new ArchivedShop(cluster);
    await waitFor('the database runs', () => shop.sql('SELECT 1'));
    await shop.sql('CREATE TABLE orders (id serial PRIMARY KEY, note text)');
    return shop;
  }

  volume(): Promise<VolumeView> {
    return volumeOf(this.cluster, 'shop_data');
  }

  /** Returns stdout and stderr of a command that must end with this code. */
  async shoal(command: string, exitCode = 0, env = {}): Promise<string> {
    const { code, out, err } = await this.cluster.tryShoal('m1', command.split(' '), env);
    assert.equal(code, exitCode, `shoal ${command}: ${out}${err}`);
    return out + err;
  }

  sql(text: string, stack = 'shop'): Promise<string> {
    return this.#shell(stack, `${PSQL} -c "$1"`, text);
  }

  /** Commits ten orders a second, each with `noteBytes` that cannot be compressed. */
  async order(count: number, noteBytes = 10_000): Promise<Order[]> {
    const note = `(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, ${Math.ceil(noteBytes / 32)}))`;
    const line = `INSERT INTO orders (note) VALUES (${note}) RETURNING id, ${NOW}; SELECT ${NOW}, pg_sleep(0.1);`;
    const output = await this.#shell('shop', `yes "$1" | head -n ${count} | ${PSQL}`, line);
    const orders = Array.from(output.matchAll(/^(\d+)\|(.+)\n(.+)\|$/gm), ([, id, begun, confirmed]) => ({
      ...{ id: Number(id), begunAtMs: Number(begun), confirmedAtMs: Number(confirmed) },
    }));
    assert.equal(orders.length, count, output);
    return orders;
  }

  async orderIds(stack = 'shop'): Promise<number[]> {
    const text = await waitFor('the database answers', () =>
      this.sql('SELECT id FROM orders ORDER BY id', stack),
    );
    return text.split('\n').filter(Boolean).map(Number);
  }

  async ranges(): Promise<{ fromMs: number; untilMs: number }[]> {
    const { Ranges = [] } = await this.cluster.get<StackBackupsView>('m1', '/shoal/stacks/shop/backups');
    return Ranges.map(({ From, Until }) => ({ fromMs: Date.parse(From), untilMs: Date.parse(Until) }));
  }

  /** Resolves when a range has begun after this time. Nothing asks for the backup. */
  async untilRangeAfter(sinceMs: number): Promise<void> {
    await waitFor(
      'a backup follows',
      async () => Date.parse((await this.volume()).LastBackup?.At ?? '') > sinceMs,
    );
    await waitFor('a range begins', async () => (await this.ranges()).some(({ fromMs }) => fromMs > sinceMs));
  }

  /** Runs restic on the volumes' backups, as an operator could. */
  restic(args: readonly string[], cwd = this.repository): string {
    const env = {
      PATH: process.env['PATH'],
      RESTIC_REPOSITORY: join(this.repository, 'volumes'),
      RESTIC_PASSWORD: volumesPasswordOf('password of the repository'),
    };
    return execFileSync('restic', ['--no-cache', ...args], { env, cwd, encoding: 'utf8' });
  }

  async #shell(stack: string, script: string, argument: string): Promise<string> {
    const volume = stack === 'shop' ? 'shop_data' : `${stack}_shop_data`;
    const { Node = '' } = await volumeOf(this.cluster, volume);
    const id = await this.cluster.docker(Node, 'ps', '-q', '--filter', `name=${stack}_db.1`);
    return await this.cluster.docker(Node, 'exec', id, 'sh', '-c', script, 'sh', argument);
  }
}

/** Throws unless `ids` are those of the orders that were confirmed by then. One that was being committed may be among them. */
export function assertOrdersAt(ids: readonly number[], orders: readonly Order[], atMs: number): void {
  const idsBy = (time: 'begunAtMs' | 'confirmedAtMs'): number[] =>
    orders.filter((order) => order[time] <= atMs).map(({ id }) => id);
  const begun = idsBy('begunAtMs');
  const expected = ids.length === begun.length ? begun : idsBy('confirmedAtMs');
  assert.deepEqual(
    ids,
    expected,
    `the orders of ${new Date(atMs).toISOString()}: ${ids.length}, not ${expected.length}`,
  );
}

export function secondOf(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '');
}
