import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { mount, unmountDetach } from '#agent/core/linux/sys.ts';
import { findProgram } from '#proto/base/find-program.ts';
import { BackupLab } from '#test/support/engine/backup-lab.ts';
import { freePort } from '#test/support/free-port.ts';
import { runningProcesses } from '#test/support/processes.ts';
import { STAMP } from '#test/support/volume-rows.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/*
 * Backups with the restic that is first in PATH: servers, shared repositories and faults. rclone provides the servers;
 * S3 needs its version 1.65 or later, which Debian 12 does not have.
 */

const RCLONE = findProgram('rclone');
const hasS3 = RCLONE !== undefined && /^ +s3 /m.test(execFileSync(RCLONE, ['serve', '--help']).toString());
const KEEP_ONE = { 'shoal.backup.keep': 'last=1' };

/** Starts `rclone serve` on loopback. */
async function serve(lab: BackupLab, args: readonly string[]): Promise<{ url: string } & AsyncDisposable> {
  const [port, folder] = [await freePort(), join(lab.folder, 'served')];
  mkdirSync(folder);
  const argv = ['serve', ...args, '--config=', `--addr=127.0.0.1:${port}`, folder];
  const server = spawn('rclone', argv, { stdio: 'ignore', signal: timeLimit() });
  const closed = once(server, 'close');
  await waitFor('rclone listens', async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return socket.destroy();
  });
  return {
    url: `http://127.0.0.1:${port}`,
    async [Symbol.asyncDispose]() {
      server.kill('SIGKILL');
      await closed;
    },
  };
}

/** Backs up twice, keeps one backup and restores it; then tries wrong keys. */
async function checkStorage(t: ExecutionContext, lab: BackupLab, secretName: string): Promise<void> {
  await lab.backUp();
  writeFileSync(join(lab.dataPath, 'rows'), 'orders');
  const backup = await lab.backUp(KEEP_ONE);
  t.deepEqual(await lab.ids(), [backup?.id]);
  const job = lab.job();
  await lab.restore(job);
  t.is(readFileSync(join(job.stagingPath, 'rows'), 'utf8'), 'orders');
  lab.access = { ...lab.access, env: { ...lab.access.env, [secretName]: 'anotherlongsecret' } };
  const error = await t.throwsAsync(lab.backUp(), { message: /denies access .*keys-secret/ });
  t.notRegex(error.message, /anotherlongsecret/);
}

test.serial.skipIf(RCLONE === undefined)('REST server with a password', async (t) => {
  await using lab = new BackupLab();
  const env = { RESTIC_REST_USERNAME: 'ann', RESTIC_REST_PASSWORD: 'p@ss/w:rd #$&' };
  await using server = await serve(lab, ['restic', '--user=ann', `--pass=${env.RESTIC_REST_PASSWORD}`]);
  lab.access = { ...lab.access, repository: `rest:${server.url}/shop`, env };
  await checkStorage(t, lab, 'RESTIC_REST_PASSWORD');
});

test.serial.skipIf(RCLONE === undefined)(
  'append-only REST server: the backup succeeds with a warning',
  async (t) => {
    await using lab = new BackupLab();
    await using server = await serve(lab, ['restic', '--append-only']);
    lab.access = { ...lab.access, repository: `rest:${server.url}` };
    await lab.backUp();
    t.regex((await lab.backUp(KEEP_ONE))?.warning ?? '', /older backups were not deleted: .*denies access/);
  },
);

test.serial.skipIf(!hasS3)('S3', async (t) => {
  await using lab = new BackupLab();
  const env = { AWS_ACCESS_KEY_ID: 'accesskeyofann', AWS_SECRET_ACCESS_KEY: 'secretkeyofann' };
  await using server = await serve(lab, ['s3', `--auth-key=${Object.values(env).join()}`]);
  lab.access = { ...lab.access, repository: `s3:${server.url}/backups/shop`, env };
  await checkStorage(t, lab, 'AWS_SECRET_ACCESS_KEY');
});

test.serial('a server that never answers, or refuses connections, is unreachable', async (t) => {
  await using lab = new BackupLab();
  const port = await freePort();
  lab.access = { ...lab.access, repository: `rest:http://127.0.0.1:${port}` };
  {
    await using silent = createServer((socket) => socket.on('error', () => undefined).resume());
    await once(silent.listen(port, '127.0.0.1'), 'listening');
    await t.throwsAsync(lab.backUp(), { message: /is unreachable \(no answer for 25 s\)/ });
  }
  await t.throwsAsync(lab.backUp(), { message: /is unreachable \(.*connection refused/ });
});

test.serial('retention spares other clusters, other epochs and an earlier volume of the name', async (t) => {
  await using lab = new BackupLab();
  await lab.repositories.prepare(() => lab.access, timeLimit());
  const save = async (access: object, stamp: object): Promise<string> => {
    const volume = { name: 'data', ...STAMP, ...stamp };
    const request = { volume, source: lab.dataPath, keep: { last: 1 }, signal: timeLimit() };
    return (await lab.repositories.save({ ...lab.access, ...access }, request)).id;
  };
  const earlier = await save({}, { uid: 'uid-0' });
  await save({}, {});
  const moved = await save({}, { generation: 2 });
  const others = [await save({ clusterId: 'two' }, {}), await save({ epoch: 5 }, {})];
  t.deepEqual(await lab.ids(), [earlier, moved, ...others]);
  t.is((await lab.restore(lab.job()))?.id, moved);
});

/** Starts a backup that holds its lock until `end` is called. */
async function holdLock(lab: BackupLab): Promise<{ end: () => void; ended: Promise<unknown> }> {
  const gate = Promise.withResolvers<void>();
  async function* source(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('state');
    await gate.promise;
  }
  const ended = lab.repositories.save(lab.access, { source, keep: {}, signal: timeLimit() });
  await waitFor('restic has its lock', () => readdirSync(join(lab.access.repository, 'locks')).length > 0);
  return { end: gate.resolve, ended };
}

test.serial('retention waits for a running backup, which succeeds', async (t) => {
  await using lab = new BackupLab();
  const first = await lab.backUp();
  const other = await holdLock(lab);
  const second = await lab.backUp(KEEP_ONE);
  t.is(second?.warning, undefined);
  t.deepEqual(await lab.ids(), [first?.id, second?.id]);
  other.end();
  await other.ended;
  t.true(
    await waitFor('the first backup is deleted', async () => !(await lab.ids()).includes(first?.id ?? '')),
  );
});

test.serial('the lock of a killed restic is removed; its password was not in its arguments', async (t) => {
  await using lab = new BackupLab();
  await lab.backUp();
  const killed = await holdLock(lab);
  const children = readFileSync(`/proc/self/task/${process.pid}/children`, 'utf8').split(' ');
  const restic = runningProcesses().find(
    ({ pid, command }) => children.includes(pid) && command.includes('--stdin'),
  );
  if (restic === undefined) return t.fail('restic does not run');
  t.notRegex(restic.command, /horse/);
  process.kill(Number(restic.pid), 'SIGKILL');
  await t.throwsAsync(killed.ended);
  const backup = await lab.backUp(KEEP_ONE);
  t.deepEqual(await lab.ids(), [backup?.id]);
});

test.serial('input that fails leaves no backup and no lock', async (t) => {
  await using lab = new BackupLab();
  await lab.repositories.prepare(() => lab.access, timeLimit());
  const locks = (): string[] => readdirSync(join(lab.access.repository, 'locks'));
  async function* source(): AsyncGenerator<Uint8Array> {
    // More than the pipe holds, so restic is reading when the input fails.
    yield* Array.from({ length: 4 }, () => Buffer.alloc(1_000_000));
    throw new Error('the state is damaged');
  }
  const saving = lab.repositories.save(lab.access, { source, keep: {}, signal: timeLimit() });
  await t.throwsAsync(saving, { message: 'the state is damaged' });
  t.deepEqual([await lab.ids(), locks()], [[], []]);
});

test.serial('exit code 3 fails the backup, and its snapshot is deleted', async (t) => {
  await using lab: BackupLab = new BackupLab({ findRestic: () => join(lab.folder, 'restic') });
  const script = '#!/bin/sh\n/usr/bin/restic "$@" || exit\ncase " $* " in *" backup "*) exit 3;; esac\n';
  writeFileSync(join(lab.folder, 'restic'), script, { mode: 0o755 });
  await t.throwsAsync(lab.backUp(), { message: /did not get all files/ });
  t.deepEqual(await lab.ids(), []);
});

test.serial('a full repository and a full node are named as such', async (t) => {
  await using lab = new BackupLab();
  using mounts = new DisposableStack();
  writeFileSync(join(lab.dataPath, 'rows'), randomBytes(4_000_000));
  await lab.backUp();
  const job = lab.job();
  mount('tmpfs', job.stagingPath, 'tmpfs', 0, 'size=1m');
  mounts.defer(() => unmountDetach(job.stagingPath));
  await t.throwsAsync(lab.restore(job), { message: /w1 has no room for the backup: it needs 4 MB/ });
  lab.access = { ...lab.access, repository: job.stagingPath };
  await t.throwsAsync(lab.backUp(), { message: /is full .*Free space there/ });
});
