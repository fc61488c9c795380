import { renameSync, statfsSync } from 'node:fs';
import test from 'ava';
import { ArchivedShop, assertOrdersAt, secondOf } from '#test/support/databases/archived-shop.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSmallDisk } from '#test/support/e2e/small-disk.ts';
import { sized } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const MB = 2 ** 20;
const DISK_MB = 600;
const BURST_MB = 20;
/** In all, twice the disk. */
const BURSTS = sized({ short: 30, full: 60 });

for (const build of ['debian', 'conda'] as const)
  test.serial(
    `archive (${build}): with the repository gone, no disk fills, and a backup follows its return`,
    async (t) => {
      t.timeout(30 * 60_000);
      await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
        await using _disk = await withSmallDisk(cluster, 'm1', `${DISK_MB}m`);
        const shop = await ArchivedShop.deploy(cluster, { build });
        await shop.untilRangeAfter(0);
        const freeBytes = (): number => {
          const { bavail, bsize } = statfsSync(cluster.node('m1').dataRoot);
          return bavail * bsize;
        };
        const freeBefore = freeBytes();
        renameSync(shop.repository, `${shop.repository}-gone`);
        for (let burst = 0; burst < BURSTS; burst++) {
          await shop.sql(
            `SELECT count(pg_logical_emit_message(true, 'x', repeat('x', ${MB / 8}))) FROM generate_series(1, ${8 * BURST_MB})`,
          );
          await waitFor('the node has deleted old log', () => freeBytes() > freeBefore / 4);
        }
        const inGapMs = Math.floor(Date.now() / 1_000) * 1_000;
        await shop.shoal(`backup restore shop --at ${secondOf(inGapMs)} --yes`, 1);
        const problems = async (): Promise<string> => (await cluster.tryShoal('m1', ['status'])).out;
        await waitFor('status names the archive', async () =>
          /cannot upload.*has deleted log/s.test(await problems()),
        );

        renameSync(`${shop.repository}-gone`, shop.repository);
        await shop.untilRangeAfter(inGapMs);
        t.notRegex(await problems(), /cannot be restored/);
        const refusal = await shop.shoal(`backup restore shop --at ${secondOf(inGapMs)} --yes`, 1);
        t.is(refusal.match(/any second from/g)?.length, 2, refusal);
        const orders = await shop.order(20);
        const atMs = Math.floor((orders.at(-1)?.begunAtMs ?? 0) / 1_000) * 1_000;
        await shop.shoal(`backup restore shop --at ${secondOf(atMs)} --yes`);
        assertOrdersAt(await shop.orderIds(), orders, atMs);
      });
    },
  );
