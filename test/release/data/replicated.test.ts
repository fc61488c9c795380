import { appendFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { EXAMPLES, exampleArchive } from '#test/support/databases/archives.ts';
import { setRepository } from '#test/support/databases/database-backups.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { dropArriving } from '../../chaos/links.ts';

/* The Compose files of deploy/examples on three workers. A client on the manager writes numbers to the service's name. */

const OUTAGE_MS_MAX = 90_000;

interface Example {
  readonly folder: string;
  readonly service: string;
  /** Succeeds if the database has confirmed $n. */
  readonly write: string;
  /** Prints all numbers. */
  readonly read: string;
  /** Prints the name of the member that answers. */
  readonly member: string;
}

const PSQL = 'PGPASSWORD=horse timeout 5 psql -h pg -U postgres -qAt -c';
const PATRONI: Example = {
  folder: 'patroni',
  service: 'pg',
  write: `${PSQL} "CREATE TABLE IF NOT EXISTS ledger (n integer); INSERT INTO ledger VALUES ($n)"`,
  read: `${PSQL} 'SELECT n FROM ledger'`,
  member: `${PSQL} "SELECT trim(pg_read_file('/etc/hostname'), E'\\n')"`,
};

const REDIS = 'REDISCLI_AUTH=horse timeout 5 redis-cli -e -h redis';
const SENTINEL: Example = {
  folder: 'sentinel',
  service: 'redis',
  write: `${REDIS} sadd ledger $n`,
  read: `${REDIS} smembers ledger`,
  member: `${REDIS} config get replica-announce-ip | tail -1`,
};

class Site {
  readonly #cluster: E2eCluster;
  readonly #example: Example;
  readonly #folder: string;

  constructor(cluster: E2eCluster, example: Example) {
    this.#cluster = cluster;
    this.#example = example;
    this.#folder = join(cluster.folder, 'shop');
  }

  /** The nodes reach neither a registry nor Debian's mirror, so an archive replaces the first two lines of the Dockerfile. */
  async open(): Promise<void> {
    const [cluster, { folder, write }] = [this.#cluster, this.#example];
    cpSync(join(EXAMPLES, folder), this.#folder, { recursive: true });
    const [, , ...rest] = readFileSync(join(this.#folder, 'Dockerfile'), 'utf8').split('\n');
    await cluster.docker('m1', 'import', await exampleArchive(folder), 'packages');
    writeFileSync(join(this.#folder, 'Dockerfile'), ['FROM packages', ...rest].join('\n'));
    writeFileSync(join(this.#folder, '.env'), 'DB_PASSWORD=horse\n');
    await cluster.docker('m1', 'node', 'update', '--availability=pause', 'm1');
    await this.deploy();
    await cluster.docker('m1', 'node', 'update', '--availability=active', 'm1');
    const script = `for n in $(seq 1000000); do ${write} >/dev/null && echo $n; sleep 0.2; done`;
    const create = [
      'service',
      'create',
      '-q',
      '--name=client',
      '--constraint=node.role==manager',
      '--network=shop_default',
    ];
    await cluster.docker(
      'm1',
      ...create,
      '--no-resolve-image',
      '--stop-signal=SIGKILL',
      'packages',
      'sh',
      '-c',
      script,
    );
    await this.untilNextWrite();
  }

  async deploy(): Promise<void> {
    const { code, out, err } = await this.#cluster.tryShoal('m1', ['deploy', '--yes'], {}, this.#folder);
    if (code !== 0) throw new Error(`${out}${err}`);
  }

  /** Gives all services a new image. */
  update(): Promise<void> {
    appendFileSync(join(this.#folder, 'Dockerfile'), 'ENV VERSION=2\n');
    return this.deploy();
  }

  async confirmed(): Promise<string[]> {
    return await this.#cluster.lines('m1', 'logs', await this.#client());
  }

  async untilNextWrite(): Promise<void> {
    const { length } = await this.confirmed();
    await waitFor(
      'a write is confirmed',
      async () => (await this.confirmed()).length > length + 1,
      OUTAGE_MS_MAX,
    );
  }

  async lost(expected: readonly string[]): Promise<string[]> {
    const found = new Set((await this.ask(this.#example.read)).split('\n'));
    return expected.filter((n) => !found.has(n));
  }

  /** Returns the node of the member that gets the connections. */
  async primaryNode(): Promise<string> {
    const task = `shop_${(await this.ask(this.#example.member)).replace('-', '.')}`;
    const filters = ['--filter', `name=${task}`, '--filter', 'desired-state=running'];
    return await this.#cluster.docker(
      'm1',
      'service',
      'ps',
      ...filters,
      '--format={{.Node}}',
      `shop_${this.#example.service}`,
    );
  }

  ask(script: string): Promise<string> {
    return waitFor(script, async () =>
      this.#cluster.docker('m1', 'exec', await this.#client(), 'sh', '-c', script),
    );
  }

  #client(): Promise<string> {
    return this.#cluster.docker('m1', 'ps', '-q', '--filter', 'name=client');
  }
}

/** Cuts the primary's node off until another member takes writes, and lets it return. */
async function losePrimary(t: ExecutionContext, cluster: E2eCluster, site: Site): Promise<void> {
  const [lost, startMs] = [await site.primaryNode(), Date.now()];
  {
    await using _ = await dropArriving(cluster.node(lost), '');
    await site.untilNextWrite();
    t.log(`writes again after ${Date.now() - startMs} ms`);
    t.not(await site.primaryNode(), lost);
  }
  await waitFor(
    'all members run',
    async () => (await cluster.tryShoal('m1', ['status'])).code === 0,
    180_000,
  );
}

test.serial(
  'Patroni: an update makes one failover, a backup none, and a lost primary loses no confirmed write',
  async (t) => {
    t.timeout(20 * 60_000);
    await withCluster(t, { managers: 1, workers: 3 }, async (cluster) => {
      const site = new Site(cluster, PATRONI);
      const timeline = async (): Promise<number> =>
        Number.parseInt(
          await site.ask(`${PSQL} 'SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)'`),
          16,
        );
      await site.open();
      const first = await timeline();
      await site.update();
      await site.untilNextWrite();
      t.is(await timeline(), first + 1);
      await setRepository(cluster);
      await cluster.shoal('m1', ['backup', 'now']);
      t.is(await timeline(), first + 1);

      await losePrimary(t, cluster, site);
      // Until then, the former primary might still take its role back.
      const followers = `${PSQL} "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"`;
      await waitFor('both other members follow', async () => (await site.ask(followers)) === '2', 240_000);
      t.deepEqual(await site.lost(await site.confirmed()), []);
      const { err } = await cluster.try('m1', 'service', 'logs', '--raw', 'client');
      t.notRegex(err, /read-only transaction/, 'no write has gone to a replica');
    });
  },
);

test.serial('Sentinel: an update loses no write, and a lost primary is replaced', async (t) => {
  t.timeout(20 * 60_000);
  await withCluster(t, { managers: 1, workers: 3 }, async (cluster) => {
    const site = new Site(cluster, SENTINEL);
    await site.open();
    await site.update();
    await site.untilNextWrite();
    const confirmed = await site.confirmed();
    t.deepEqual(await site.lost(confirmed), []);
    await site.untilNextWrite();
    await losePrimary(t, cluster, site);
    await site.untilNextWrite();
    t.deepEqual(await site.lost(confirmed), []);
  });
});
