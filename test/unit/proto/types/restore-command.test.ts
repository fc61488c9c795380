import test from 'ava';
import { whyRestoreIgnoresErrors } from '#proto/types/volumes/restore-command.ts';
import { dumpRecipeOf, FORMER_COMMANDS } from '#test/support/dump-recipes.ts';

const LABEL = 'shoal.backup.restore-command';

test('restore command: one that skips errors is recognised', (t) => {
  for (const command of [
    FORMER_COMMANDS[LABEL],
    'psql -U postgres -f /var/lib/postgresql/data/dump.sql',
    'zcat dump.gz|/usr/bin/psql',
    'su postgres -c "psql -1 <dump.sql"',
    'psql -v ON_ERROR_STOP=0 <dump.sql',
    'psql -c "drop schema public cascade" -f dump.sql',
    'psql -v ON_ERROR_STOP=1 -c "create database shop" && psql shop <dump.sql',
    'mariadb --force <dump.sql',
    'zcat dump.gz | mysql -uroot -f',
    'mongorestore --drop --archive=dump',
  ])
    t.regex(whyRestoreIgnoresErrors({ [LABEL]: command }) ?? '', /rows missing.*dumps\.md/, command);
});

test("restore command: the manual's, and others that fail at an error, get no warning", (t) => {
  for (const server of ['postgres', 'mariadb', 'mongo'] as const)
    t.is(whyRestoreIgnoresErrors(dumpRecipeOf(server).labels), undefined, server);
  for (const command of [
    'psql -U postgres \\\n --set=ON_ERROR_STOP=on -f dump.sql',
    "psql -c '\\set ON_ERROR_STOP on' -f dump.sql",
    'psql -Atc "create database shop" && pg_restore -d shop /psql/dump.psql',
    'mysql <dump.sql && rm -f dump.sql',
    '/scripts/psql-load.sh',
  ])
    t.is(whyRestoreIgnoresErrors({ [LABEL]: command }), undefined, command);
});
