import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import { LoggedPostgres, NO_LOSS_LABELS, VOLUME } from '#test/support/databases/logged-postgres.ts';
import { installPostgresImage, type PostgresBuild } from '#test/support/databases/postgres-images.ts';
import { RowWriters } from '#test/support/databases/row-writers.ts';
import { volumeOf } from '#test/support/databases/standby-copies.ts';
import { FIRST_SEED } from '#test/support/seeds.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { type Lab, openLab } from '../../chaos/lab.ts';

const CUTS = Number(process.env['SHOAL_TEST_KILLS'] ?? (IS_EXHAUSTIVE ? 20 : 5));
const CUT_WITHIN_MS = 15_000;
const LABELS = { ...NO_LOSS_LABELS, 'shoal.volume.standby': '1m' };
/** Each failover leaves a directory aside. */
const DISK_SIZE = '4G';

/** Defines the test for one release of PostgreSQL. */
export function powerCutSuite(build: PostgresBuild): void {
  test(`${CUTS} power cuts under eight clients lose no row, and repeat no id: ${build}`, async (t) => {
    t.timeout((15 + 5 * CUTS) * MINUTE_MS);
    await using lab = await openLab({ managers: 1, workers: 2, diskSize: DISK_SIZE });
    await cutRepeatedly(t, lab, build).catch((error: unknown) => {
      t.log(`the daemons' logs are in ${lab.saveLogs()}`);
      throw error;
    });
  });
}

async function cutRepeatedly(t: ExecutionContext, lab: Lab, build: PostgresBuild): Promise<void> {
  const { cluster } = lab;
  const random = seededRandom(FIRST_SEED + Number(build === 'conda'));
  const database = new LoggedPostgres(cluster, await installPostgresImage(cluster, build));
  await database.deploy(LABELS, ['max_wal_size=32MB', 'min_wal_size=32MB']);
  await using writers = new RowWriters(database.url, { clients: 8, pauseMs: 200 });
  for (let cuts = 0; cuts < CUTS;) {
    await database.untilNoLoss();
    await sleep(randomInt(random, CUT_WITHIN_MS));
    const { data, follower } = await database.untilNoLoss();
    const cutMs = Date.now();
    await lab.server(data).powerOff();
    const offMs = Date.now();
    // A follower that has stalled just before ends the claim. Then nothing was promised, and the node has to return.
    const hasMoved = await waitFor('the data has moved, or waits for its node', async () => {
      const { Node, State, Standby } = await volumeOf(cluster, VOLUME);
      if (Node === follower) return { yes: true };
      return State === 'node down' && !Standby?.NoLoss && { yes: false };
    });
    if (!hasMoved.yes) await lab.server(data).powerOn();
    const { confirmedMs } = await writers.commitAfter(offMs);
    const what = hasMoved.yes ? `cut ${++cuts}` : 'a cut without the claim';
    console.log(
      `${what}: first commit after ${(confirmedMs - cutMs) / 1_000} s; ${writers.commits.length} rows`,
    );
    if (hasMoved.yes) await lab.server(data).powerOn();
    t.deepEqual(await database.lostRows(writers), [], 'no confirmed row is lost');
  }
  t.is(new Set(writers.commits.map(({ id }) => id)).size, writers.commits.length, 'no id is issued twice');
  t.deepEqual((await volumeOf(cluster, VOLUME)).Losses ?? [], [], 'no loss is reported');
}
