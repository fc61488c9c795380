import test from 'ava';
import { FORMER_COMMANDS } from '#test/support/dump-recipes.ts';
import { withDumps } from '#test/support/gallery/dumps.ts';

test.serial("the manual's recipe restores PostgreSQL exactly, and fails for a cut dump", (t) =>
  withDumps(t, { server: 'postgres' }, async (database) => {
    await database.start();
    await database.fillAndBackUp();
    await database.assertRestores();
    await database.assertRefusesCutDumps(/the dump is incomplete/);
  }),
);

test.serial('the recipe of 0.5.0 gets a warning, and the present one loads its backups', (t) =>
  withDumps(t, { server: 'postgres' }, async (database) => {
    const { stack } = database;
    const status = async () => (await stack.cluster.tryShoal('m1', ['status'])).out;
    const former = JSON.parse(JSON.stringify(FORMER_COMMANDS).replaceAll('-U postgres', '-U Shop-Admin'));
    await database.start();
    t.regex(await database.deploy(former), /ON_ERROR_STOP/);
    await database.fillAndBackUp();
    t.regex(await status(), /ON_ERROR_STOP/);
    t.regex((await stack.restore('--dry-run')).err, /ON_ERROR_STOP/);
    const before = await stack.container('db');
    await database.deploy();
    t.deepEqual(await stack.container('db'), before);
    t.notRegex(await status(), /ON_ERROR_STOP/);
    await database.assertRestores();
  }),
);
