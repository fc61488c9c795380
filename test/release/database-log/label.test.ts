import test from 'ava';
import { installPostgresImage } from '../../support/databases/postgres-images.ts';
import { withCluster } from '../../support/e2e/e2e-cluster.ts';
import { eventually, waitFor } from '../../support/wait-for.ts';

const TRACES = `SELECT (SELECT count(*) FROM pg_replication_slots), (SELECT count(*) FROM pg_roles WHERE rolname LIKE 'shoal%'),
  pg_read_file('postgresql.conf') ~* 'shoal', pg_read_file('pg_hba.conf') ~* 'shoal', pg_read_file('/run/shoal-postgres/sync.conf', 0, 1, true) IS NOT NULL`;

test('database label: adding it sets the server up, and removing it leaves nothing, also with wal_level=minimal', async (t) => {
  t.timeout(10 * 60_000);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    const image = await installPostgresImage(cluster);
    const docker = (...args: string[]): Promise<string> => cluster.docker('m1', ...args);
    const sql = async (text: string): Promise<string> => {
      const id = await docker('ps', '-q', '--filter', 'name=db.1');
      return await docker('exec', id, 'psql', '-XAt', '-h', '127.0.0.1', '-U', 'postgres', '-c', text);
    };
    const plain = `src=data,dst=${image.volumePath},volume-label=shoal.volume.standby=5s`;
    await docker('network', 'create', '-d', 'overlay', 'net');
    const options = ['--name=db', '--network=net', '--env=POSTGRES_PASSWORD=secret'];
    await docker('node', 'update', '--availability=pause', 'w1');
    await docker('service', 'create', '-d', ...options, '--mount', plain, image.name);
    await waitFor('the database runs', () => sql('CREATE TABLE t AS SELECT 7 AS n'));
    await docker('node', 'update', '--availability=active', 'w1');

    await docker(
      'service',
      'update',
      '-d',
      '--mount-add',
      `${plain},volume-label=shoal.volume.database=postgres`,
      'db',
    );
    await eventually(t, () => sql(TRACES), '1|1|t|t|t');
    await eventually(
      t,
      () => sql("SELECT sync_state FROM pg_stat_replication WHERE usename = 'shoal_log'"),
      'sync',
    );

    const minimal = 'postgres -c wal_level=minimal -c max_wal_senders=0';
    await docker('service', 'update', '-d', '--mount-add', plain, '--args', minimal, 'db');
    await eventually(t, () => sql(TRACES), '0|0|f|f|f');
    t.is(await sql('UPDATE t SET n = n + 1 RETURNING n'), '8\nUPDATE 1');
    t.notRegex(await docker('service', 'logs', 'db'), /FATAL:.*replication slot .* exists/);
  });
});
