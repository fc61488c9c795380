import { mkdtempDisposableSync, readFileSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { LoggedPostgres, queryAt, VOLUME } from '#test/support/databases/logged-postgres.ts';
import {
  installPostgresImage,
  type PostgresImage,
  unpackPostgresImage,
} from '#test/support/databases/postgres-images.ts';
import { RowWriters } from '#test/support/databases/row-writers.ts';
import { volumeOf } from '#test/support/databases/standby-copies.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import { type Lab, openLab } from '../../chaos/lab.ts';

/* One database goes through all tests, while two clients write to it. */

const SETTINGS = ['max_wal_size=32MB', 'min_wal_size=32MB'];
/** Without automatic failover, so that a node may take its time to boot. */
const STANDBY = { 'shoal.volume.standby': '1h' };
const SEGMENT_BYTES = 16 * 2 ** 20;
const LEFT_SEGMENTS = 24;
const ADDITIONS = `SELECT slot_name FROM pg_replication_slots
  UNION ALL SELECT rolname FROM pg_roles WHERE rolname ~ 'shoal'
  UNION ALL SELECT name FROM pg_file_settings WHERE sourcefile ~ 'shoal'
  UNION ALL SELECT setting FROM pg_settings WHERE setting ~ 'shoal'`;
const AS_POSTGRES_IN =
  'for at in /dev /proc; do mount --mkdir --rbind $at "$0$at"; done; exec chroot --userspec=999:999 "$0" "$@"';

const stack = new AsyncDisposableStack();
let lab: Lab;
let image: PostgresImage;
let database: LoggedPostgres;
let writers: RowWriters;

function dataPathOn(node: string): string {
  return join(lab.cluster.node(node).dataRoot, 'volumes', VOLUME, '_data');
}

test.before(async (t) => {
  t.timeout(10 * MINUTE_MS);
  lab = stack.use(await openLab({ managers: 1, workers: 2, diskSize: '2G' }));
  image = await installPostgresImage(lab.cluster);
  database = new LoggedPostgres(lab.cluster, image);
  await database.deploy({ ...STANDBY, 'shoal.volume.database': 'postgres' }, SETTINGS);
  writers = stack.use(new RowWriters(database.url, { clients: 2, pauseMs: 100 }));
});

test.serial.afterEach.always(async (t) => {
  if (!t.passed) t.log(`the daemons' logs are in ${lab.saveLogs()}`);
  t.deepEqual(await database.lostRows(writers), [], 'no confirmed row is lost');
});

test.after.always(() => stack.disposeAsync());

test.serial('after a power cut, the database continues on its node', async (t) => {
  t.timeout(10 * MINUTE_MS);
  const nodes = await database.untilNoLoss();
  await lab.server(nodes.data).powerOff();
  await lab.server(nodes.data).powerOn();
  await writers.commitAfter();
  t.deepEqual(await database.untilNoLoss(), nodes);
});

test.serial(
  'a snapshot that lacks only the last commits is outdated, and a failover loses none',
  async (t) => {
    t.timeout(10 * MINUTE_MS);
    const { data, follower } = await database.untilNoLoss();
    const server = lab.server(data);
    await server.disk.takeSnapshot();
    await database.untilNoLoss();
    await writers.commitAfter();
    await server.powerOff();
    server.disk.swapWithSnapshot();
    await server.powerOn();
    await waitFor('the log shows the snapshot', async () => {
      const { State, Message = '' } = await volumeOf(lab.cluster, VOLUME);
      if (State === 'outdated' && Message.includes(`the log on ${follower} has transactions that it lacks`))
        return true;
      throw new Error(`${State}: ${Message}`);
    });
    await database.shoal('volume', 'failover', '--yes', VOLUME);
    await writers.commitAfter();
    const { Node, Losses } = await volumeOf(lab.cluster, VOLUME);
    t.deepEqual([Node, Losses], [follower, []]);
  },
);

test.serial(
  'a follower that returns from a snapshot begins anew, if the server has deleted the log since',
  async (t) => {
    t.timeout(10 * MINUTE_MS);
    const nodes = await database.untilNoLoss();
    const server = lab.server(nodes.follower);
    await server.disk.takeSnapshot();
    const [segment = ''] = await queryAt(database.url, 'SELECT pg_walfile_name(pg_current_wal_lsn())');
    await waitFor('the segment is deleted', async () => {
      const isKept = `SELECT min(name) <= '${segment}' FROM pg_ls_waldir() WHERE length(name) = 24`;
      return (await queryAt(database.url, 'SELECT pg_switch_wal()', 'CHECKPOINT', isKept)).at(-1) === 'f';
    });
    await server.powerOff();
    await waitFor('the claim has ended', async () => !(await database.saysNoLoss()));
    server.disk.swapWithSnapshot();
    await server.powerOn();
    t.deepEqual(await database.untilNoLoss(), nodes);
  },
);

for (const role of ['follower', 'data'] as const)
  test.serial(`commits go on while the ${role}'s daemon is stopped`, async (t) => {
    t.timeout(10 * MINUTE_MS);
    const server = lab.server((await database.untilNoLoss())[role]);
    const sinceMs = Date.now();
    await server.stop('SIGTERM');
    await writers.commitAfter();
    await server.start();
    await database.untilNoLoss();
    await writers.commitAfter();
    t.log(`longest commit: ${writers.longestCommitMs(sinceMs)} ms`);
    t.pass();
  });

test.serial("commits are released before the follower's node shuts down", async (t) => {
  t.timeout(10 * MINUTE_MS);
  const server = lab.server((await database.untilNoLoss()).follower);
  const sinceMs = Date.now();
  await server.shutDown();
  t.deepEqual(await queryAt(database.url, 'SHOW synchronous_standby_names'), ['']);
  t.false(await database.saysNoLoss());
  await writers.commitAfter();
  await server.powerOn();
  await database.untilNoLoss();
  t.log(`longest commit: ${writers.longestCommitMs(sinceMs)} ms`);
});

test.serial('after a move, the former node follows', async (t) => {
  t.timeout(10 * MINUTE_MS);
  const { data, follower } = await database.untilNoLoss();
  const sinceMs = Date.now();
  await database.shoal('volume', 'move', VOLUME, follower);
  t.deepEqual(await database.untilNoLoss(), { data: follower, follower: data });
  await writers.commitAfter();
  t.log(`longest commit: ${writers.longestCommitMs(sinceMs)} ms`);
});

test.serial("the volume's files start and commit outside Shoal", async (t) => {
  t.timeout(10 * MINUTE_MS);
  const { data } = await database.untilNoLoss();
  using root = mkdtempDisposableSync(join(tmpdir(), 'outside-'));
  unpackPostgresImage(image, root.path);
  const container = await lab.cluster.docker(data, 'ps', '-q', '-f', 'name=shop_db');
  await lab.cluster.docker(data, 'pause', container);
  const confirmed = writers.commits.length;
  await runCommand(['cp', '-aT', dataPathOn(data), join(root.path, image.volumePath)]).finally(() =>
    lab.cluster.docker(data, 'unpause', container),
  );
  rmSync(join(root.path, image.dataPath, 'postmaster.pid'));
  const control = (...args: string[]): Promise<string> =>
    runCommand([
      'unshare',
      ...['--mount', 'sh', '-ec', AS_POSTGRES_IN, root.path, join(image.binPath, 'pg_ctl')],
      ...['-w', '-t', '180', '-D', image.dataPath, '-l', '/tmp/log', ...args],
    ]);
  await control('-o', "-h '' -k /tmp", 'start');
  await using _server = {
    [Symbol.asyncDispose]: async () => void (await control('-m', 'immediate', 'stop')),
  };
  const [count] = await queryAt(
    `host=${root.path}/tmp user=postgres`,
    'INSERT INTO rows (number) VALUES (-1)',
    'SELECT count(*) FROM rows',
  );
  t.true(Number(count) > confirmed);
});

test.serial('a preview starts and commits, without a follower', async (t) => {
  t.timeout(10 * MINUTE_MS);
  await database.shoal('project', 'update', 'default', '--preview-domain', 'preview.test');
  await database.shoal('deploy', '--yes', '--preview', 'trial');
  const psql = [
    'psql',
    '-h',
    '127.0.0.1',
    '-U',
    'postgres',
    '-qAt',
    '-c',
    'DROP TABLE IF EXISTS t; CREATE TABLE t ()',
    '-c',
    ADDITIONS,
  ];
  await eventually(t, () => database.shoal('exec', '-p', 'shop-trial', 'db', ...psql), '');
  await database.shoal('stack', 'rm', '--preview', 'trial');
});

test.serial(
  "without the follower's node, commits go on unprotected, and the disk does not fill",
  async (t) => {
    t.timeout(15 * MINUTE_MS);
    const { data, follower } = await database.untilNoLoss();
    const sinceMs = Date.now();
    await lab.server(follower).powerOff();
    await writers.commitAfter();
    t.false(await database.saysNoLoss());
    t.log(`longest commit: ${writers.longestCommitMs(sinceMs)} ms`);

    const { bavail, bsize } = statfsSync(dataPathOn(data));
    const filler = join(lab.cluster.node(data).dataRoot, 'filler');
    await runCommand(['fallocate', '-l', String(bavail * bsize - LEFT_SEGMENTS * SEGMENT_BYTES), filler]);
    const segment = [
      'INSERT INTO rows (number) VALUES (-1)',
      'SELECT pg_switch_wal(), pg_sleep(1)',
      'CHECKPOINT',
    ];
    // On a full disk, the server would fail these commands.
    for (let count = 0; count < 2 * LEFT_SEGMENTS; count++) await queryAt(database.url, ...segment);
    t.false(await database.saysNoLoss());
    rmSync(filler);

    await lab.server(follower).powerOn();
    await database.untilNoLoss();
  },
);

test.serial('removing the label leaves no slot, role, setting or log', async (t) => {
  t.timeout(10 * MINUTE_MS);
  await database.untilNoLoss();
  t.is((await queryAt(database.url, ADDITIONS)).length, 5);
  await database.deploy(STANDBY, SETTINGS);
  await eventually(t, () => queryAt(database.url, ADDITIONS), []);
  const { Node = '' } = await volumeOf(lab.cluster, VOLUME);
  const folder = join(dataPathOn(Node), relative(image.volumePath, image.dataPath));
  for (const file of ['postgresql.conf', 'postgresql.auto.conf', 'pg_hba.conf'])
    t.notRegex(readFileSync(join(folder, file), 'utf8'), /shoal/i);
  await waitFor('no follower runs', () =>
    ['w1', 'w2'].every((node) => lab.server(node).processesNamed('pg_receivewal').length === 0),
  );
  await writers.commitAfter();
});
