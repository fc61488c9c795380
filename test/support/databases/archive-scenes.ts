import { execFileSync } from 'node:child_process';
import { closeSync, mkdtempSync, openSync, readdirSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { seededRandom } from '#proto/base/random.ts';
import { withCluster } from '../e2e/e2e-cluster.ts';
import { FIRST_SEED } from '../seeds.ts';
import { sized } from '../suite.ts';
import { waitFor } from '../wait-for.ts';
import { ArchivedShop, assertOrdersAt, type Order, secondOf } from './archived-shop.ts';
import type { PostgresBuild } from './postgres-images.ts';

const RESTORES = Number(process.env['SHOAL_TEST_RESTORES'] ?? sized({ short: 4, full: 20 }));
const ORDERS_OF_PHASE = sized({ short: 60, full: 150 });
const TEST_MS_MAX = 40 * 60_000;

/** Restores in place to random seconds, half of them from before a failover. A backup is made in the middle of each chain. */
export async function restoreRandomSeconds(t: ExecutionContext, build: PostgresBuild): Promise<void> {
  t.timeout(TEST_MS_MAX);
  await withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    const labels = { 'shoal.volume.on-node-loss': 'standby' };
    const shop = await ArchivedShop.deploy(cluster, { build, labels, constraint: 'node.role==worker' });
    await shop.untilRangeAfter(0);
    const before = await orderAroundBackup(shop);
    await failOver(shop);
    const after = await orderAroundBackup(shop);
    const random = seededRandom(FIRST_SEED);
    const seconds = Array.from({ length: RESTORES }, (_, at) =>
      secondIn(at % 2 ? after : before, random.next()),
    );
    for (const atMs of seconds) {
      await shop.shoal(`backup restore shop --at ${secondOf(atMs)} --yes`);
      assertOrdersAt(await shop.orderIds(), [...before, ...after], atMs);
    }
    await shop.shoal('backup restore shop --undo --yes');
    assertOrdersAt(await shop.orderIds(), [...before, ...after], seconds.at(-2) ?? 0);
    t.is(await shop.sql("INSERT INTO orders (note) VALUES ('new') RETURNING note"), 'new');
  });
}

async function orderAroundBackup(shop: ArchivedShop): Promise<Order[]> {
  const early = await shop.order(ORDERS_OF_PHASE / 2);
  const [late] = await Promise.all([shop.order(ORDERS_OF_PHASE / 2), shop.shoal('volume backup shop_data')]);
  return [...early, ...late];
}

async function failOver(shop: ArchivedShop): Promise<void> {
  const { cluster } = shop;
  const untilNoLoss = (): Promise<unknown> =>
    waitFor('no commit can be lost', async () => (await shop.shoal('volume ls')).includes('no loss'));
  await untilNoLoss();
  const [{ Node: lost = '' }, sinceMs] = [await shop.volume(), Date.now()];
  const task = await cluster.docker(lost, 'ps', '-q', '--filter', 'name=shop_db.1');
  const pid = await cluster.docker(lost, 'inspect', '--format', '{{.State.Pid}}', task);
  await cluster.kill(lost);
  process.kill(Number(pid), 'SIGKILL');
  await waitFor('the standby node takes over', async () => (await shop.volume()).Node !== lost);
  await cluster.start(lost);
  // The log gets another chain when the returned node has the standby copy, and that chain its own first backup.
  await untilNoLoss();
  await waitFor('no other backup runs', () => shop.shoal('volume backup shop_data'));
  await shop.untilRangeAfter(sinceMs);
}

/** Returns a whole second in which orders were being committed. */
function secondIn(orders: readonly Order[], share: number): number {
  const seconds = [...new Set(orders.map(({ begunAtMs }) => Math.floor(begunAtMs / 1_000) * 1_000))].slice(1);
  return seconds[Math.floor(share * seconds.length)] ?? 0;
}

/** Replaces the last snapshot of the log by one with a fault, and restores. The database has its own log in a second volume. */
export async function restoreFaultyLogs(t: ExecutionContext, build: PostgresBuild): Promise<void> {
  t.timeout(TEST_MS_MAX);
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    const shop = await ArchivedShop.deploy(cluster, { build, hasWalVolume: true });
    await shop.untilRangeAfter(0);
    const orders = await shop.order(40, 150_000);
    const atMs = Math.ceil((orders.at(-1)?.confirmedAtMs ?? 0) / 1_000) * 1_000;
    await waitFor('that second has passed', () => Date.now() > atMs);
    const command = `backup restore shop --at ${secondOf(atMs)} --yes`;
    await shop.sql('DELETE FROM orders WHERE id > 1');
    // The chain ends, so that no later upload replaces the snapshots with the faults.
    await shop.shoal(command);
    assertOrdersAt(await shop.orderIds(), orders, atMs);
    await shop.untilRangeAfter(atMs);
    await shop.sql('DELETE FROM orders WHERE id > 2');
    const [{ Generation }, batch] = [await shop.volume(), new FirstBatch(shop)];
    const [middle = '', last = ''] = [batch.files.at(-3), batch.files.at(-1)];
    for (const [file, fault] of [
      [middle, rmSync],
      [middle, damage],
      [last, rmSync],
    ] as const) {
      batch.uploadWith(file, fault);
      t.regex(await shop.shoal(command, 1), new RegExp(`segment ${file.slice(0, 24)} `));
      t.deepEqual([await shop.orderIds(), (await shop.volume()).Generation], [[1, 2], Generation]);
    }
  });
}

function damage(path: string): void {
  const file = openSync(path, 'r+');
  writeSync(file, Buffer.alloc(512, 0xff), 0, 512, 300_000);
  closeSync(file);
}

/** The files of the first chain's last snapshot. */
class FirstBatch {
  readonly files: readonly string[];
  readonly #shop: ArchivedShop;
  readonly #folder: string;
  readonly #tags: readonly string[];

  constructor(shop: ArchivedShop) {
    this.#shop = shop;
    const snapshots = this.#snapshots('log=shop_data');
    const chain = snapshots[0]?.tags.find((tag) => tag.startsWith('chain='));
    const { id = '', tags = [] } = snapshots.findLast((each) => each.tags.includes(chain ?? '')) ?? {};
    this.#tags = tags;
    this.#folder = mkdtempSync(join(shop.cluster.folder, 'batch-'));
    shop.restic(['restore', id, '--target', join(this.#folder, 'whole')]);
    this.files = readdirSync(join(this.#folder, 'whole/data')).sort();
  }

  uploadWith(file: string, fault: (path: string) => void): void {
    const faulty = join(this.#folder, 'faulty');
    rmSync(faulty, { recursive: true, force: true });
    execFileSync('cp', ['-a', join(this.#folder, 'whole'), faulty]);
    fault(join(faulty, 'data', file));
    this.#shop.restic(['backup', '--tag', this.#tags.join(), 'data'], faulty);
  }

  #snapshots(tag: string): { id: string; tags: string[] }[] {
    return JSON.parse(this.#shop.restic(['snapshots', '--no-lock', '--json', '--tag', tag]));
  }
}
