import test from 'ava';
import { installPostgresImage } from '#test/support/databases/postgres-images.ts';
import { volumeOf } from '#test/support/databases/standby-copies.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { dropArriving } from '../../chaos/links.ts';

const SLOW_MS_MAX = 120_000;
const LABELS = ['database=postgres', 'standby=1h', 'on-node-loss=standby'];
const URL = 'postgresql://postgres:secret@db?connect_timeout=2&tcp_user_timeout=2000';
/** Prints the id of each confirmed row. */
const WRITER = `until psql "$1" -qc 'CREATE TABLE IF NOT EXISTS t (id serial)'; do sleep 0.2; done
while :; do psql "$1" -qAtc 'INSERT INTO t DEFAULT VALUES RETURNING id' || true; sleep 0.1; done 2>/dev/null`;

async function createServices(cluster: E2eCluster): Promise<void> {
  const { name, volumePath } = await installPostgresImage(cluster);
  const create = (...args: string[]): Promise<string> =>
    cluster.docker('m1', 'service', 'create', '-d', '--no-resolve-image', '--network=back', ...args);
  const labels = LABELS.map((label) => `volume-label=shoal.volume.${label}`);
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'back');
  await create(
    '--name=writer',
    '--constraint=node.role==manager',
    '--init',
    name,
    'sh',
    '-c',
    WRITER,
    'sh',
    URL,
  );
  await create(
    ...['--name=db', '--constraint=node.role==worker', '--env=POSTGRES_PASSWORD=secret'],
    ...['--label=shoal.network.allow-from=writer', `--mount=src=db,dst=${volumePath},${labels}`, name],
  );
}

test('PostgreSQL with the label loses no confirmed row with its node', (t) => {
  t.timeout(5 * 60_000);
  return withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    await createServices(cluster);
    const { Node: source = '', Standby } = await waitFor(
      'the volume says "no loss"',
      async () => {
        const volume = await volumeOf(cluster, 'db');
        if (volume.Standby?.NoLoss) return volume;
        throw new Error(JSON.stringify(volume));
      },
      SLOW_MS_MAX,
    );
    const target = Standby?.Node ?? '';
    t.deepEqual(await cluster.lines(target, 'ps', '-aq'), [], 'users do not see the follower');
    t.deepEqual(await cluster.lines(target, 'volume', 'ls', '-q'), []);
    const writer = await cluster.docker('m1', 'ps', '-q', '-f', 'name=writer');
    const confirmed = (): Promise<string[]> => cluster.lines('m1', 'logs', writer);
    const untilMoreRows = async (): Promise<void> => {
      const before = (await confirmed()).length;
      await waitFor('rows are confirmed', async () => (await confirmed()).length >= before + 3, SLOW_MS_MAX);
    };
    await untilMoreRows();

    await using _cut = await dropArriving(cluster.node(source), '');
    await cluster.kill(source);
    const cutAtMs = Date.now();
    await waitFor(
      'the data has moved',
      async () => (await volumeOf(cluster, 'db')).Node === target,
      SLOW_MS_MAX,
    );
    await untilMoreRows();
    t.log(`writes again after ${Date.now() - cutAtMs} ms`);

    const ids = await confirmed();
    const query = (sql: string): Promise<string[]> =>
      cluster.lines('m1', 'exec', writer, 'psql', URL, '-Atc', sql);
    t.deepEqual([...new Set(ids).difference(new Set(await query('SELECT id FROM t')))], [], 'no row is lost');
    t.is(new Set(ids).size, ids.length, 'no id is issued twice');
    t.deepEqual(await query('SELECT pg_is_in_recovery(), count(*) FROM pg_replication_slots'), ['f|0']);
  });
});
