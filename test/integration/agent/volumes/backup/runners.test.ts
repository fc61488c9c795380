import { once } from 'node:events';
import * as fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { getXattr, mount, setXattr } from '#agent/core/linux/sys.ts';
import { runCommand, type TaskShell } from '#agent/volumes/backup/command.ts';
import { systemClock } from '#proto/base/clock.ts';
import { BackupLab, LIVE } from '#test/support/engine/backup-lab.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/* Each run of restic costs half a second of processor time. More cases: test/release/backup-storage.test.ts. */

function fill(folder: string): void {
  const file = join(folder, 'rows');
  fs.writeFileSync(file, 'orders');
  fs.chownSync(file, 70, 71);
  fs.chmodSync(file, 0o4750);
  setXattr(file, 'trusted.note', Buffer.from('kept'));
  fs.linkSync(file, join(folder, 'link'));
  fs.symlinkSync('/etc/hostname', join(folder, 'outside'));
  fs.chownSync(folder, 70, 70);
  fs.chmodSync(folder, 0o700);
}

test.serial(
  'mode stop: the staging folder is saved, and returns with owners, modes, links and attributes',
  async (t) => {
    await using lab = new BackupLab();
    const { prepare: copy, upload } = lab.runners();
    const job = lab.job({});
    await copy(job);
    t.true(fs.existsSync(join(lab.access.repository, 'config')), 'created before the stop');
    fill(job.stagingPath);
    const { backup } = await upload({ ...job, isStaged: true });

    const restoring = lab.job();
    const at = (name: string): string => join(restoring.stagingPath, name);
    fs.writeFileSync(at('left by an earlier attempt'), '');
    t.is((await lab.restore(restoring))?.id, backup?.id);
    t.deepEqual(fs.readdirSync(at('')), ['link', 'outside', 'rows']);
    t.is(fs.readFileSync(at('rows'), 'utf8'), 'orders');
    t.like(fs.statSync(at('')), { uid: 70, gid: 70, mode: 0o40700 });
    t.like(fs.statSync(at('rows')), { uid: 70, gid: 71, mode: 0o104750, ino: fs.statSync(at('link')).ino });
    t.is(getXattr(at('rows'), 'trusted.note')?.toString(), 'kept');
    t.is(fs.readlinkSync(at('outside')), '/etc/hostname');

    lab.access = { ...lab.access, password: 'wrong horse' };
    await t.throwsAsync(copy(lab.job({})), { message: /refuses the password .*restic key add/ });
  },
);

test.serial(
  'a backup of a generation that restored managers do not know is as of no known time',
  async (t) => {
    await using lab = new BackupLab();
    await lab.backUp();
    const asOfMsWith = async (generation: number): Promise<number | undefined> => {
      const job = lab.job();
      const stamp = { ...job.operation.stamp, generation: job.operation.stamp.generation + generation };
      const data = { stamp, state: 'ready', isUnconfirmed: true } as const;
      return (await lab.download({ ...job, volume: { ...job.volume, data } })).asOfMs;
    };
    t.deepEqual([await asOfMsWith(0), await asOfMsWith(-1)], [undefined, 0]);
  },
);

test.serial('a repository that is missing after earlier backups is not created again', async (t) => {
  await using lab = new BackupLab();
  await t.throwsAsync(lab.restore(lab.job()), { message: /has no backup of volume data/ });
  lab.access = { ...lab.access, hasBackups: true };
  await t.throwsAsync(lab.backUp(), { message: /w1 finds no repository .* Mount the same directory/ });
  t.false(fs.existsSync(lab.access.repository));
});

test.serial('a pause of the machine does not count as silence of the backup server', async (t) => {
  const clock = new VirtualClock();
  await using lab = new BackupLab({ clock });
  await using server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  lab.access = {
    ...lab.access,
    repository: `rest:http://127.0.0.1:${(server.address() as AddressInfo).port}`,
  };
  const refused = t.throwsAsync(lab.ids(), { message: /401/ });
  const [, held] = await once(server, 'request');
  // The first check still finds the progress of restic's start.
  for (let pauses = 0; pauses < 3; pauses++) await clock.stall(600_000);
  server.on('request', (_request, response) => response.writeHead(401).end());
  held.writeHead(401).end();
  await refused;
});

test.serial('without restic, the error says how to install it', async (t) => {
  await using lab = new BackupLab({ findRestic: () => undefined });
  await t.throwsAsync(lab.backUp(), { message: /restic is not installed on w1: .*apt-get install restic/ });
});

test.serial('a command that fails or has no task fails the backup, and nothing is saved', async (t) => {
  await using lab = new BackupLab();
  const repositories = {
    prepare: () => Promise.resolve(lab.access),
    save: () => Promise.reject(new Error('saved')),
  };
  const task: TaskShell = {
    name: 'db.1',
    taskId: undefined,
    run: (argv) => Promise.resolve({ exitCode: 2, output: `${argv.at(-1)}: no such database\n` }),
  };
  const job = lab.job({ 'shoal.backup.command': 'pg_dump shop' });
  await t.throwsAsync(lab.runners({ repositories, taskOf: () => task }).upload(job), {
    message: /exit code 2 in task db\.1 \(pg_dump shop: no such database\)/,
  });
  await t.throwsAsync(lab.runners({ repositories }).upload(job), { message: /no task runs/ });
});

test.serial(
  'a mode that changes from live to stop during a backup saves no empty staging folder',
  async (t) => {
    await using lab = new BackupLab();
    const job = lab.job({ ...LIVE, 'shoal.backup.mode': 'stop' });
    await t.throwsAsync(lab.runners().upload(job), { message: /the mode of the backup has changed/ });
  },
);

for (const setting of ['backupCommand', 'restoreCommand'] as const) {
  const run = (lab: BackupLab, parts: Pick<TaskShell, 'run' | 'oomKills'>): Promise<void> => {
    const { volume, signal } = lab.job({
      'shoal.backup.command': 'dump',
      'shoal.backup.restore-command': 'load',
    });
    const task = { name: 'db.1', taskId: undefined, dataPath: lab.dataPath, ...parts };
    return runCommand(setting, volume, { task, clock: systemClock }, signal);
  };

  test.serial(
    `${setting}: is stopped before the disk is full, and a retry does not take the rest`,
    async (t) => {
      await using lab = new BackupLab();
      mount('tmpfs', lab.dataPath, 'tmpfs', 0, 'size=1000k');
      using _mounted = { [Symbol.dispose]: () => unmountIfMounted(lab.dataPath) };
      const write: TaskShell['run'] = async (_argv, _bytes, signal) => {
        fs.appendFileSync(join(lab.dataPath, 'dump'), Buffer.alloc(970 * 1024));
        await once(signal, 'abort');
        return { exitCode: 137, output: '' };
      };
      await t.throwsAsync(run(lab, { run: write }), { message: /was stopped .* has no room. Free space/ });
      await t.throwsAsync(run(lab, { run: write }), { message: /was not run: .* has no room/ });
    },
  );

  test.serial(`${setting}: a failure names memory only if a process was killed meanwhile`, async (t) => {
    await using lab = new BackupLab();
    const fail = () => Promise.resolve({ exitCode: 1, output: 'connection lost' });
    let kills = 0;
    await t.throwsAsync(run(lab, { run: fail, oomKills: () => kills++ }), { message: /ran out of memory/ });
    t.notRegex((await t.throwsAsync(run(lab, { run: fail, oomKills: () => kills }))).message, /memory/);
  });
}
