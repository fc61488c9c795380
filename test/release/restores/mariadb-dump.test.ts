import test from 'ava';
import { withDumps } from '#test/support/gallery/dumps.ts';

const AS_HEALTH_CHECK = [
  'mariadb',
  '--defaults-file=/var/lib/mysql/.my-healthcheck.cnf',
  '-h127.0.0.1',
  '-Ne',
];

test("the manual's recipe restores MariaDB exactly, and fails for a cut dump", (t) =>
  withDumps(t, { server: 'mariadb' }, async (database) => {
    await database.start();
    await database.fillAndBackUp();
    await database.assertRestores();
    t.is(await database.stack.exec('db', ...AS_HEALTH_CHECK, 'SELECT current_user'), 'healthcheck@127.0.0.1');
    await database.assertRefusesCutDumps(/the dump is incomplete/);
  }));
