import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hostAddress } from '#deploy/local/lan.ts';
import type { StatusView } from '#proto/api/observing.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { button, CREATE } from '#test/support/console/service-steps.ts';
import { confirm, consoleTests, rowOf } from '#test/support/console/shared-console.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { StorageServers } from '#test/support/storage/servers.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

const test = consoleTests({ managers: 1, workers: 2 });

/** A service on a worker, with a volume of the same name. */
class Database {
  readonly #cluster: E2eCluster;
  readonly #name: string;

  constructor(cluster: E2eCluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
  }

  /** Returns its node and the other worker, when it has the row `first`. */
  async create(...volumeLabels: string[]): Promise<[own: string, other: string]> {
    const mount = [
      `src=${this.#name},dst=/data`,
      ...volumeLabels.map((label) => `volume-label=${label}`),
    ].join();
    const options = ['--constraint', 'node.role==worker', '--mount', mount, '--update-monitor', '1s'];
    await this.#cluster.docker('m1', ...CREATE, this.#name, ...options, 'web:1');
    await waitFor('the task runs', () => this.write('first'));
    return (await this.volume()).Node === 'w1' ? ['w1', 'w2'] : ['w2', 'w1'];
  }

  write(row: string): Promise<string> {
    return this.#cluster.docker('m1', 'exec', `${this.#name}.1`, 'sh', '-c', `echo ${row} >>/data/rows`);
  }

  rows(): Promise<string[]> {
    return this.#cluster.lines('m1', 'exec', `${this.#name}.1`, 'cat', '/data/rows');
  }

  volume(): Promise<VolumeView> {
    return this.#cluster.get('m1', `/shoal/volumes/${this.#name}`);
  }

  scale(replicas: number): Promise<string> {
    return this.#cluster.shoal('m1', ['service', 'scale', `${this.#name}=${replicas}`]);
  }
}

test('drain: the dialog is red while the database cannot leave, and green only when it has left', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  const db = new Database(cluster, 'orders');
  const [own, other] = await db.create();
  const running = (): Promise<string[]> => cluster.lines(own, 'ps', '-q', '--filter', 'name=orders');
  await cluster.docker('m1', 'node', 'update', '--availability', 'pause', other);
  await visit(`/nodes/${own}`);
  await page.getByText(/^measured (now|.* ago)$/).waitFor();
  await button(page, 'Drain').click();
  await button(dialog, 'Drain').click();
  await dialog.getByRole('alert').getByText('cannot finish, so keep its server running').waitFor();
  await page.locator('.page-header').getByText('draining').waitFor();
  t.is((await running()).length, 1);
  await waitFor(
    'the status has a problem',
    async () => (await cluster.get<StatusView>('m1', '/shoal/status')).Level !== 'ok',
  );

  await cluster.docker('m1', 'node', 'update', '--availability', 'active', other);
  await dialog.getByText(`${own} is drained`).waitFor();
  t.deepEqual([await running(), (await db.volume()).Node], [[], other]);
  await eventually(t, () => db.rows(), ['first']);
  await button(dialog, 'Close').click();
  await button(page, 'Activate').click();
  await confirm(page, 'Activate', 'is active');
});

test('keep: a volume from a snapshot waits until its older data is accepted', async ({
  t,
  cluster,
  page,
  dialog,
  visit,
}) => {
  const db = new Database(cluster, 'ledger');
  const [own] = await db.create();
  const [folder, snapshot] = [
    join(cluster.node(own).dataRoot, 'volumes/ledger'),
    join(cluster.folder, 'snapshot'),
  ];
  await db.scale(0);
  cpSync(folder, snapshot, { recursive: true });
  await db.scale(1);
  await db.write('later');
  await db.scale(0);
  await cluster.stop(own);
  rmSync(folder, { recursive: true });
  cpSync(snapshot, folder, { recursive: true });
  await cluster.start(own);
  await cluster.docker('m1', 'service', 'scale', '--detach', 'ledger=1');
  await visit('/');
  await button(page, 'Keep older data of ledger').click();
  await dialog.getByText('has returned with older data').waitFor();
  t.true(await button(dialog, 'Keep').isDisabled());
  await dialog.getByLabel('Accept the danger old-data:ledger').check();
  await confirm(page, 'Keep', 'ledger has converged');
  t.deepEqual(await db.rows(), ['first']);
});

test('failover: the first step is to start the node, and the button continues from the standby copy', async ({
  t,
  cluster,
  page,
  visit,
}) => {
  const db = new Database(cluster, 'carts');
  const [own, other] = await db.create('shoal.volume.standby=3s', 'shoal.volume.on-node-loss=wait');
  const writtenMs = Date.now();
  await waitFor(
    'the standby copy has the row',
    async () => Date.parse((await db.volume()).Standby?.At ?? '') > writtenMs,
  );
  await cluster.kill(own);
  await visit('/');
  const problem = page.locator('.problem', { has: button(page, 'Fail over carts') });
  t.regex(await problem.locator('.problem-next > :first-child').innerText(), /start/);
  await button(problem, 'Fail over carts').click();
  await confirm(page, 'Fail over', 'carts has converged');
  t.deepEqual([(await db.volume()).Node, await db.rows()], [other, ['first']]);
  await visit('/volumes/carts');
  await page.getByText('This volume may lack').waitFor();
  await cluster.start(own);
});

test('S3: a volume is backed up, listed with its size, and restored', async ({ t, cluster, page, visit }) => {
  await using servers = new StorageServers(hostAddress(cluster.lan), 100);
  const { repository, keys } = await servers.startS3();
  const options = Object.entries({ keys, password: 'correct horse' }).map(([name, text]) => {
    writeFileSync(join(cluster.folder, name), text);
    return `--${name}-file=${join(cluster.folder, name)}`;
  });
  await cluster.shoal('m1', ['backup', 'enable', repository, '--schedule=@yearly', ...options]);
  const db = new Database(cluster, 'photos');
  await db.create();
  await db.write('saved');
  await visit('/volumes/photos');
  await button(page, 'Back up').click();
  await confirm(page, 'Back up', 'Volume photos was backed up');
  await db.write('dropped');
  const row = rowOf(page, (await db.volume()).LastBackup?.ID ?? '');
  await row.getByText(/^\d+ B$/).waitFor();
  await button(row, 'Restore').click();
  await confirm(page, 'Restore', 'photos has converged');
  t.deepEqual(await db.rows(), ['first', 'saved']);
});
