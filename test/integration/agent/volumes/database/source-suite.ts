import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import type { PostgresBuild } from '#test/support/databases/postgres-images.ts';
import { releaseTest } from '#test/support/suite.ts';
import { dataOf, OTHER, operationOf } from '#test/support/volumes/assigned-volumes.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';
import { PostgresLab, type SourceLab } from './source-lab.ts';

const CONFIG_FILES = 'cat "$PGDATA/postgresql.conf" "$PGDATA/pg_hba.conf" "$PGDATA/postgresql.auto.conf"';
const ROLES = "SELECT count(*) FROM pg_roles WHERE rolname LIKE 'shoal%'";
const RELOAD = 'SELECT pg_reload_conf()';

let lab: PostgresLab;

async function started(...opts: Parameters<SourceLab['startServer']>): Promise<SourceLab> {
  const db = await lab.source();
  await db.startServer(...opts);
  return db;
}

function untilObstacle(db: SourceLab, pattern: RegExp | undefined): Promise<unknown> {
  return db.until(`the obstacle is ${pattern}`, ({ obstacle }) =>
    pattern ? pattern.test(obstacle ?? '') : obstacle === undefined,
  );
}

/** Declares the tests of the data's node with a real server. */
export function sourceSuite(build: PostgresBuild): void {
  test.before(async () => {
    lab = await PostgresLab.open(build);
  });
  test.after.always(() => lab[Symbol.asyncDispose]());
  for (const tests of [
    claimTests,
    handOverTests,
    chainTests,
    upkeepTests,
    obstacleTests,
    commandTests,
    guestTests,
  ])
    tests(build);
}

function claimTests(build: PostgresBuild): void {
  test.serial(
    `${build} claim: commits wait from the confirmation until async, and the end leaves nothing behind`,
    async (t) => {
      await using db = await started();
      await db.follow();
      t.like(db.report?.setup, { port: 5432, dataPath: lab.image.dataPath, volumes: [db.name] });
      const term = await db.join();
      const changes = db.changes;
      await db.sql('CREATE TABLE u (n int)', ...Array.from({ length: 50 }, () => 'INSERT INTO u VALUES (1)'));
      t.is(db.changes, changes, 'commits change no report');

      await db.unfollow();
      const { committed } = await db.beginWaitingCommit();
      await db.restartDaemon();
      db.claim('async', term - 1);
      t.like(await db.until('the node asks to leave', ({ leave }) => leave), {
        term,
        leave: { term, cause: 'stalled' },
      });
      t.is(await db.waitingCommits(), 1, 'neither a new daemon nor an earlier term releases it');
      db.claim('async', term + 1);
      await committed;
      await db.until('the term is applied', (report) => report.term === term + 1 && !report.leave);

      db.chain(undefined);
      await db.until('the database is clean', ({ isClean }) => isClean);
      t.deepEqual([await db.slots(), await db.sql(ROLES)], ['', '0']);
      t.notRegex(await db.shell(CONFIG_FILES), /shoal/i);
      t.notRegex((await lab.engine.said(db.containerId)).err, /ERROR|shoal_log.*PASSWORD/);
    },
  );

  releaseTest(
    `${build} claim: is not confirmed while the checkpointer cannot switch waiting on`,
    async (t) => {
      await using db = await started();
      await db.follow();
      await db.until('the follower keeps up', ({ followedTaskId }) => followedTaskId);
      const pid = await db.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'");
      await db.shell(`kill -STOP ${pid}`);
      const term = db.claim('joining');
      await eventually(
        t,
        () => db.sql("SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'CHECKPOINT%'"),
        '1',
      );
      await db.until('the term is applied', (report) => report.term === term);
      t.is(db.report?.confirmedTerm, undefined);
      await db.shell(`kill -CONT ${pid}`);
      await db.until('the term is confirmed', ({ confirmedTerm }) => confirmedTerm === term);
    },
  );
}

function handOverTests(build: PostgresBuild): void {
  releaseTest(`${build} claim: another task starts only in async, and then commits`, async (t) => {
    await using db = await started();
    await db.follow();
    const term = await db.join();
    await db.stopServer();
    t.false(db.admits('next'));
    t.like(await db.until('the node asks to leave', ({ leave }) => leave), {
      leave: { term, cause: 'new-task' },
    });
    t.false(db.admits('next'));
    db.claim('async');
    await db.startServer();
    await t.notThrowsAsync(db.sql('CREATE TABLE t (n int)'));
  });

  releaseTest(`${build} claim: a node that has lost the data never releases its commits`, async (t) => {
    await using db = await started();
    await db.follow();
    await db.join();
    await db.unfollow();
    const { committed } = await db.beginWaitingCommit();
    db.assign({ data: dataOf(2, { nodeId: OTHER }) });
    db.claim('async');
    await eventually(
      t,
      () => db.sql("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'shoal'"),
      '0',
    );
    await db.sql(RELOAD);
    t.is(await db.waitingCommits(), 1);
    await db.stopServer();
    await t.throwsAsync(committed);
  });

  releaseTest(
    `${build} claim: commits are released although their clients hold all connections`,
    async (t) => {
      await using db = await started({ options: ['max_connections=4', 'superuser_reserved_connections=0'] });
      await db.sql('CREATE TABLE t (n int)');
      await db.follow();
      await db.join();
      await db.unfollow();
      const commits = Array.from({ length: 4 }, () =>
        waitFor('a commit', () => db.sql('INSERT INTO t VALUES (1)')),
      );
      await waitFor('no connection is left', () =>
        db.shell('[ "$(ps | grep -c "INSERT waiting fo[r]")" = 4 ]'),
      );
      await db.restartDaemon();
      await db.until('the node asks to leave', ({ leave }) => leave?.cause === 'stalled');
      db.claim('async');
      await Promise.all(commits);
      t.is(await db.sql('SELECT count(*) FROM t'), '4');
    },
  );
}

function chainTests(build: PostgresBuild): void {
  releaseTest(
    `${build} chain: a lost slot is not made again, and the next chain drops only Shoal's slots`,
    async (t) => {
      await using db = await started();
      const first = await db.until('the chain is set up', ({ setup }) => setup);
      await db.sql(
        "SELECT pg_drop_replication_slot('shoal_a')",
        "SELECT pg_create_physical_replication_slot('mine')",
      );
      await db.until('the chain is broken', ({ isBroken }) => isBroken);
      db.chain('b');
      await db.follow();
      await db.until('the follower keeps up', ({ followedTaskId, isBroken }) => followedTaskId && !isBroken);
      db.chain('c');
      t.not(
        (await db.until('the chain is set up', ({ setup }) => setup)).setup?.password,
        first.setup?.password,
      );
      t.is(await db.slots(), 'mine shoal_c');
      t.is((await db.shell(CONFIG_FILES)).match(/added by Shoal/g)?.length, 2);
    },
  );

  releaseTest(
    `${build} chain: the node that gets the data by a move knows the setup from the row`,
    async (t) => {
      await using db = await started();
      const source = await db.until('the chain is set up', ({ setup }) => setup);
      await db.stopServer();
      const { dataPath, volumePath } = lab.image;
      rmSync(join(db.disk.dataPath(db.name), dataPath.slice(volumePath.length), 'pg_replslot/shoal_a'), {
        recursive: true,
      });
      rmSync(join(dirname(db.disk.dataPath(db.name)), 'log-source.json'));
      db.assign(db.row.log && { log: { ...db.row.log, source } });
      await db.restartDaemon();
      const { question = 0 } = await db.until('the node compares', (report) => 'question' in report);
      const copies = [{ chainId: 'a', nodeId: OTHER, answer: { question } }];
      db.assign(db.row.log && { log: { ...db.row.log, copies } });
      await db.startServer();
      t.deepEqual((await db.until('the chain is broken', ({ isBroken }) => isBroken)).setup, source.setup);
      t.is(await db.slots(), '');
    },
  );
}

function upkeepTests(build: PostgresBuild): void {
  releaseTest(`${build} chain: a slot that endangers the disk goes, but only in async`, async (t) => {
    await using db = await started();
    await db.follow();
    const term = await db.join();
    db.freeBytes = 1;
    await db.unfollow();
    await db.sql(
      'SET synchronous_commit = off',
      "SELECT pg_logical_emit_message(false, 'x', repeat('x', 40000000))",
      'CHECKPOINT',
    );
    await untilObstacle(db, /could fill/);
    await db.until('the node asks to leave', ({ leave }) => leave?.term === term);
    t.is(await db.slots(), 'shoal_a');
    db.claim('async');
    await db.until('the chain is broken', ({ isBroken }) => isBroken);
    t.is(await db.slots(), '');
  });

  releaseTest(`${build} chain: a slot counts as missing once its segment is deleted`, async (t) => {
    await using db = await started();
    await db.until('the chain is set up', ({ setup }) => setup);
    const segment = await db.sql('SELECT pg_walfile_name(restart_lsn + 1) FROM pg_replication_slots');
    await db.sql('CREATE TABLE one ()', 'SELECT pg_switch_wal()', 'CREATE TABLE two ()', 'CHECKPOINT');
    t.is(db.report?.isBroken, undefined);
    await db.shell('rm "$PGDATA/pg_wal/$1"', segment);
    await db.until('the chain is broken', ({ isBroken }) => isBroken);
    await eventually(t, () => db.slots(), '');
  });

  releaseTest(`${build} chain: a changed configuration outgrows the standby copy`, async (t) => {
    await using db = await started();
    await db.until('the chain is set up', ({ setup }) => setup);
    db.assign({ operation: operationOf('standby', 'copy', { id: 7 }) });
    db.assign({
      operation: operationOf('standby', 'pause', { id: 7 }),
      standby: { id: 7, nodeId: OTHER, atMs: 0, chainId: 'a' },
    });
    t.is(db.report?.outgrownCopyId, undefined);
    await db.sql("ALTER SYSTEM SET work_mem = '5MB'");
    await db.until('the copy is outgrown', ({ outgrownCopyId }) => outgrownCopyId === 7);
  });

  releaseTest(
    `${build} chain: a task without the label starts with wal_level=minimal, and is cleaned`,
    async (t) => {
      await using db = await started();
      await db.until('the chain is set up', ({ setup }) => setup);
      await db.startServer({ isUnlabelled: true, options: ['wal_level=minimal', 'max_wal_senders=0'] });
      db.chain(undefined);
      await db.until('the database is clean', ({ isClean }) => isClean);
      t.deepEqual([await db.slots(), await db.sql(ROLES)], ['', '0']);
      t.notRegex(await db.shell(CONFIG_FILES), /shoal/i);
    },
  );
}

function obstacleTests(build: PostgresBuild): void {
  releaseTest(
    `${build} obstacle: each setting that breaks the promise is named, and the first ends the claim`,
    async (t) => {
      await using db = await started();
      await db.follow();
      const term = await db.join();
      const system = (setting: string): string[] => [`ALTER SYSTEM SET ${setting}`, 'ALTER SYSTEM RESET ALL'];
      const cases: [string[], RegExp][] = [
        [system("synchronous_standby_names = ''"), /^synchronous_standby_names is set by ALTER SYSTEM/],
        [system('synchronous_commit = remote_apply'), /^synchronous_commit is remote_apply:/],
        [system('fsync = off'), /^fsync is off/],
        [
          ['ALTER ROLE owner SET synchronous_commit = off', 'ALTER ROLE owner RESET ALL'],
          /is off for role owner:/,
        ],
        [
          ['ALTER DATABASE owner SET synchronous_commit = local', 'ALTER DATABASE owner RESET ALL'],
          /is local for database owner:/,
        ],
        [
          [
            'COPY (SELECT WHERE false) TO PROGRAM $$echo "nonsense = 1" >>postgresql.conf$$',
            'COPY (SELECT WHERE false) TO PROGRAM $$sed -i /^nonsense/d postgresql.conf$$',
          ],
          /configuration has an error.*postgresql.conf, line \d+/,
        ],
        [
          [
            'COPY (SELECT WHERE false) TO PROGRAM $$echo nonsense >>pg_hba.conf$$',
            'COPY (SELECT WHERE false) TO PROGRAM $$sed -i /^nonsense/d pg_hba.conf$$',
          ],
          /pg_hba.conf has an error/,
        ],
        [
          [
            "COPY (SELECT WHERE false) TO PROGRAM 'mkdir /tmp/space'",
            "CREATE TABLESPACE s LOCATION '/tmp/space'",
            'DROP TABLESPACE s',
          ],
          /is in \/tmp\/space, which no copy has/,
        ],
      ];
      for (const [statements, pattern] of cases) {
        await db.sql(...statements.slice(0, -1), RELOAD);
        await untilObstacle(db, pattern);
        t.is(db.report?.followedTaskId, undefined);
        if (db.row.log?.claim.term === term) {
          await db.until('the node asks to leave', ({ leave }) => leave?.cause === 'obstacle');
          db.claim('async');
        }
        await db.sql(...statements.slice(-1), RELOAD);
        await untilObstacle(db, undefined);
      }
    },
  );
}

function commandTests(build: PostgresBuild): void {
  releaseTest(`${build} obstacle: options of the command, and a server in recovery, are named`, async (t) => {
    await using db = await started({ options: ['wal_level=minimal', 'max_wal_senders=0'] });
    await untilObstacle(db, /^wal_level is minimal/);
    for (const option of ['max_wal_senders=1', 'max_replication_slots=0', 'listen_addresses=127.0.0.1']) {
      await db.startServer({ options: [option] });
      await untilObstacle(db, new RegExp(`^${option.replace('=', ' is ')}`));
    }
    t.deepEqual([db.report?.setup, await db.slots(), await db.sql(ROLES)], [undefined, '', '0']);
    await db.startServer({ options: ['synchronous_standby_names=mine'] });
    await untilObstacle(db, /^synchronous_standby_names is set on the command line/);
    await db.until('backups get their log all the same', ({ setup }) => setup);
    await db.sql('SET synchronous_commit = local', 'ALTER ROLE owner SET synchronous_commit = on');
    await db.startServer({ options: ['synchronous-commit=off'] });
    await untilObstacle(db, /^synchronous_commit is off:/);
    await db.shell('touch "$PGDATA/standby.signal"');
    await db.startServer();
    await untilObstacle(db, /is a replica/);
  });

  releaseTest(`${build} obstacle: read-only files get the lines that it names from the user`, async (t) => {
    const folder = join(lab.engine.folder, 'settings');
    mkdirSync(folder);
    const [hba, config] = ['local all all trust\nhost all all all trust\n', "listen_addresses = '*'\n"];
    writeFileSync(join(folder, 'hba'), hba);
    writeFileSync(join(folder, 'config'), config);
    await using db = await started({
      binds: [`${folder}:/settings:ro`],
      options: ['hba_file=/settings/hba', 'config_file=/settings/config'],
    });
    const line = (): string => /"(.*)"$/.exec(db.report?.obstacle ?? '')?.[1] ?? '';
    await untilObstacle(db, /^\/settings\/hba is read-only/);
    t.is(await db.slots(), '');
    writeFileSync(join(folder, 'hba'), `${line()}\n${hba}`);
    await untilObstacle(db, /^\/settings\/config is read-only/);
    writeFileSync(join(folder, 'config'), `${config}${line()}\n`);
    await db.follow();
    await db.join();
    await db.unfollow();
    await db.beginWaitingCommit();
  });
}

function guestTests(build: PostgresBuild): void {
  releaseTest(
    `${build} setup: finds the user's file, port, password and log volume, and spares the first start`,
    async (t) => {
      const folder = join(lab.engine.folder, 'first-start');
      mkdirSync(folder);
      writeFileSync(join(folder, 'user'), 'owner\n');
      writeFileSync(join(folder, 'wait.sh'), `sleep 3; sql -Atc "${ROLES}" >/tmp/roles\n`);
      await using db = await lab.source();
      await db.startServer({
        binds: [`${folder}:/docker-entrypoint-initdb.d:ro`, `${db.name}-wal:/wal`],
        env: [
          'POSTGRES_USER=',
          'POSTGRES_USER_FILE=/docker-entrypoint-initdb.d/user',
          'PGPORT=5000',
          'POSTGRES_INITDB_WALDIR=/wal/files',
          'POSTGRES_INITDB_ARGS=--auth=scram-sha-256',
        ],
      });
      await db.follow();
      await db.join();
      t.like(db.report?.setup, { port: 5000, volumes: [db.name, `${db.name}-wal`] });
      t.is(await db.shell('cat /tmp/roles'), '0');
    },
  );

  releaseTest(
    `${build} watch: hinders neither dropping its database nor a smart shutdown, and repairs its role`,
    async (t) => {
      await using db = await started();
      await db.until('the chain is set up', ({ setup }) => setup);
      await db.sql(
        'CREATE DATABASE copy TEMPLATE postgres',
        'DROP DATABASE postgres',
        "ALTER ROLE shoal_log PASSWORD 'from a dump'",
      );
      await waitFor('the follower connects', async () => {
        if ((await db.sql('SELECT active FROM pg_replication_slots')) === 'f') await db.follow();
        return db.report?.followedTaskId;
      });
      await db.sql('CREATE DATABASE postgres');
      await db.join();
      t.is(await db.stopServer('SIGTERM'), 0);
    },
  );
}
