import assert from 'node:assert';
import { spawn } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import test from 'ava';
import { parse } from 'yaml';
import type { TaskJson } from '#proto/api/docker.ts';
import type { RestoreTestView } from '#proto/api/restore-tests.ts';
import type { TestStage } from '#proto/types/volumes/restore-test.ts';
import { launchBrowser, openAsAdministrator } from '#test/support/console/browser.ts';
import { setRepository } from '#test/support/databases/database-backups.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { DB_PASSWORD, Stack } from '#test/support/gallery/stack.ts';
import { waitFor } from '#test/support/wait-for.ts';

const ROOT = join(import.meta.dirname, '../../..');
const DATA = '/var/lib/postgresql/data';
const TEST_MS_MAX = 25 * 60_000;
const DUMP_LABEL = 'shoal.backup.command';
const WRITER = `while [ ! -e /tmp/stop ]; do psql -c 'insert into visits default values' >>/tmp/log 2>&1; sleep 0.5; done; touch /tmp/stopped; sleep infinity`;

type Labels = Record<string, string>;
interface Example {
  readonly services: {
    readonly db: { readonly environment: Labels; readonly deploy: { readonly labels: Labels } };
  };
  readonly volumes: { readonly data: { readonly labels: Labels } };
}

/** Returns the Compose file of the guides that contains this text. */
function exampleWith(text: string): Example {
  const guides = join(ROOT, 'docs/guides');
  const block = readdirSync(guides)
    .flatMap((name) => readFileSync(join(guides, name), 'utf8').match(/(?<=```yaml\n).*?(?=```)/gs) ?? [])
    .find((each) => each.includes(text));
  assert(block !== undefined, `a guide has an example with ${text}`);
  return parse(block) as Example;
}

/** The manual's database with the manual's dump, a migration, and a client that writes all the time. */
class Shop extends Stack {
  async deployWith({ afterDump = 'true', schedule = 'never' } = {}): Promise<void> {
    const { db } = exampleWith('shoal.restore-test.check').services;
    const { labels } = exampleWith('pg_dumpall').volumes.data;
    const image = 'postgres:1';
    const client = {
      image,
      environment: { PGHOST: 'db', PGUSER: 'postgres', PGDATABASE: 'shop', PGPASSWORD: DB_PASSWORD },
    };
    const schema =
      'create table users as select generate_series(1, 1000) id; create table visits (id serial)';
    const services = {
      db: {
        ...{ ...db, image, restart: 'always', ports: ['5432:5432'] },
        environment: { ...db.environment, PGDATA: `${DATA}/pg` },
        entrypoint: ['sh', '-c', 'mkdir -p $$PGDATA && exec entrypoint postgres'],
        deploy: {
          labels: {
            ...db.deploy.labels,
            'shoal.accept': 'database-port',
            'shoal.restore-test.schedule': schedule,
          },
        },
      },
      migrate: {
        ...client,
        command: ['psql', '-c', schema],
        depends_on: { db: { condition: 'service_healthy' } },
      },
      client: {
        ...{ ...client, init: true, tmpfs: [DATA], restart: 'always', command: ['sh', '-c', WRITER] },
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
      },
    };
    const data = {
      labels: { ...labels, [DUMP_LABEL]: `${labels[DUMP_LABEL]} && cd ${DATA} && ${afterDump}` },
    };
    const folder = join(this.cluster.folder, 'shop');
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services, volumes: { data } }));
    const { code, out, err } = await this.cluster.tryShoal(
      'm1',
      ['deploy', '--yes'],
      { DB_PASSWORD },
      folder,
    );
    assert.equal(code, 0, out + err);
  }

  async backUp(afterDump = 'true'): Promise<void> {
    await this.deployWith({ afterDump });
    await this.cluster.shoal('m1', ['volume', 'backup', 'shop_data']);
  }

  state(): Promise<RestoreTestView> {
    return this.cluster.get('m1', '/shoal/stacks/shop/restore-test');
  }

  async reaches(stage: TestStage | undefined): Promise<void> {
    await waitFor(
      `the test is ${stage ?? 'over'}`,
      async () => (await this.state()).Running?.Stage === stage,
    );
  }

  /** Returns the time of the last change by path. That of a folder also shows a lock that has come and gone. */
  repositoryTimes(): Map<string, number> {
    const folder = join(this.cluster.folder, 'repository');
    const paths = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) =>
      join(folder, name),
    );
    return new Map(paths.map((path) => [path, statSync(path).mtimeMs]));
  }

  async status(): Promise<string> {
    return (await this.cluster.tryShoal('m1', ['status'])).out;
  }

  async awaitNothingLeft(): Promise<void> {
    const paths = [
      '/services',
      '/tasks',
      '/networks',
      '/volumes',
      '/containers/json',
      '/shoal/volumes',
      '/shoal/stacks',
    ];
    for (const { name } of this.cluster.nodes)
      for (const path of paths)
        await waitFor(
          `${path} of ${name} has no copy`,
          async () => !JSON.stringify(await this.cluster.get(name, path)).includes('restore-test-'),
        );
  }

  async expect(t: ExecutionContext, exit: number, output: RegExp, ...options: string[]): Promise<void> {
    const before = this.repositoryTimes();
    const { code, out, err } = await this.cluster.tryShoal('m1', ['backup', 'test', 'shop', ...options]);
    t.log(out + err);
    t.is(code, exit);
    t.regex(out + err, output);
    t.deepEqual(this.repositoryTimes(), before);
  }
}

async function goodBackup(t: ExecutionContext, shop: Shop): Promise<void> {
  await shop.backUp();
  await shop.expect(t, 0, /Stack shop can be restored to .* The test took/);
  t.regex(await shop.cluster.shoal('m1', ['backup', 'ls']), /a restore last worked .* ago, and took \d/);
}

async function noWayOut(t: ExecutionContext, shop: Shop): Promise<void> {
  const ofTask = await shop.exec('client', 'psql', '-Atc', 'select host(inet_server_addr())');
  const nodes = await shop.cluster.get<{ Status: { Addr: string } }[]>('m1', '/nodes');
  const addresses = [ofTask, ...nodes.map(({ Status }) => Status.Addr)];
  for (const address of addresses) await shop.exec('client', 'pg_isready', '-t', '30', '-h', address);
  const check = [
    ...addresses.map((address) => `! pg_isready -h ${address}`),
    ...nodes.map(({ Status }) => `{ timeout 2 bash -c '</dev/tcp/${Status.Addr}/2377'; [ $? = 124 ]; }`),
    `psql -h shop-db-1 -Atc "select pg_read_file('/etc/hostname')" | grep -x shop-db-1`,
    `psql -h shop_db -c 'delete from users' | grep -x 'DELETE 1000'`,
  ];
  await shop.expect(t, 0, /can be restored/, '--service', 'client', '--check', check.join(' && '));
}

async function dumpCutShort(t: ExecutionContext, shop: Shop): Promise<void> {
  await shop.backUp('zcat dump.gz | head -n -500 | gzip >cut && mv cut dump.gz');
  await shop.expect(t, 1, /volume shop_data was not restored: .*incomplete/s, '--check', 'true');
  t.regex(await shop.status(), /stack shop: its restore test has failed/);
}

async function emptyDatabase(t: ExecutionContext, shop: Shop): Promise<void> {
  await shop.backUp('pg_dumpall -U postgres --clean --if-exists --schema-only | gzip >dump.gz');
  await shop.expect(t, 1, /the check has failed: .*exit code 1/);
}

async function killedClientAndLeaders(t: ExecutionContext, shop: Shop): Promise<void> {
  const { cluster } = shop;
  await shop.backUp();
  const env = {
    PATH: process.env['PATH'],
    HOME: cluster.folder,
    DOCKER_HOST: `unix://${cluster.node('m1').socket}`,
  };
  const client = spawn(join(ROOT, 'deploy/bin/shoal'), ['backup', 'test', 'shop'], { env, stdio: 'ignore' });
  await shop.reaches('starting').finally(() => client.kill('SIGKILL'));
  for (const stages of [['starting'], ['removing', undefined]]) {
    const leader = await cluster.leader('m1');
    await waitFor(`the test is ${stages[0]}`, async () =>
      stages.includes((await shop.state()).Running?.Stage),
    );
    await cluster.kill(leader);
    await cluster.start(leader);
    await waitFor(`${leader} is back`, () => cluster.allReady(leader));
  }
  await shop.reaches(undefined);
  t.is((await shop.state()).Last?.Error, undefined);
  t.notRegex(await shop.status(), /restore.test/);
}

async function scheduledAndCancelled(t: ExecutionContext, shop: Shop): Promise<void> {
  await shop.deployWith({ schedule: '* * * * *' });
  await shop.reaches('starting');
  await shop.cluster.docker(
    'm1',
    'service',
    'update',
    '-d',
    '--label-rm',
    'shoal.restore-test.schedule',
    'shop_db',
  );
  await shop.expect(t, 0, /is cancelled/, '--cancel');
}

async function damagedRepository(t: ExecutionContext, shop: Shop): Promise<void> {
  const packs = [...shop.repositoryTimes().keys()].filter((path) => /\/data\/\w\w\/\w+$/.test(path));
  for (const path of packs) {
    chmodSync(path, 0o600);
    writeFileSync(path, readFileSync(path).fill(0, 20, 60));
  }
  await shop.expect(t, 1, /volume shop_data was not restored/);
}

async function shownInConsole(t: ExecutionContext, { cluster }: Shop): Promise<void> {
  await using browser = await launchBrowser(cluster);
  const { page, visit } = await openAsAdministrator(browser, cluster.node('m1'));
  await visit('/volumes/shop_data');
  await page.getByText('Restore last worked').waitFor();
  t.regex((await page.getByRole('main').textContent()) ?? '', /took \w+.*was not restored/s);
  await page.getByRole('button', { name: 'Restore' }).first().click();
  await page.getByText(/Volume shop_data gets backup \w+\. The tasks of shop_db stop/).waitFor();
}

async function assertAllWrites(t: ExecutionContext, shop: Shop): Promise<void> {
  const stop = 'touch /tmp/stop; until [ -e /tmp/stopped ]; do sleep 0.1; done; cat /tmp/log';
  const replies = (await shop.exec('client', 'sh', '-c', stop)).split('\n');
  t.log(`the client has sent ${replies.length} requests`);
  t.deepEqual([...new Set(replies)], ['INSERT 0 1']);
  const count = (table: string) => shop.exec('client', 'psql', '-Atc', `select count(*) from ${table}`);
  t.deepEqual([await count('users'), await count('visits')], ['1000', `${replies.length}`]);
}

test('backup test: tells good backups of PostgreSQL from bad ones, and production notices nothing', (t) => {
  t.timeout(TEST_MS_MAX);
  return withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    const shop = new Shop({ name: 'shop', images: ['postgres'], services: ['db', 'client'] }, cluster);
    await shop.buildImages();
    await setRepository(cluster);
    await shop.deployWith();
    const tasks = async () =>
      (await cluster.get<TaskJson[]>('m1', '/tasks')).map(({ ID, Status }) => `${ID} ${Status.State}`).sort();
    const before = await tasks();
    // A killed daemon answers no DNS queries, so the client ends before.
    const steps = [goodBackup, noWayOut, dumpCutShort, emptyDatabase, assertAllWrites];
    for (const step of [
      ...steps,
      killedClientAndLeaders,
      scheduledAndCancelled,
      damagedRepository,
      shownInConsole,
    ]) {
      t.log(`${Math.round(process.uptime())} s: ${step.name}`);
      await step(t, shop);
      await shop.awaitNothingLeft();
      t.deepEqual(await tasks(), before);
    }
  });
});
