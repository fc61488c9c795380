import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import test from 'ava';
import { cgroupOf } from '#agent/core/execs/usage.ts';
import { isLocalPath } from '#agent/core/linux/files/local-paths.ts';
import { readMounts } from '#agent/core/linux/files/mounts.ts';
import { MS, mount } from '#agent/core/linux/sys.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { mountSilentServer } from '#test/support/engine/silent-server.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/*
 * The engine runs on the thread of these tests: if it waits for a file, the test never ends.
 */

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('blocking', { fileSilenceMsMax: 4_000 });
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

const SLEEP = { Cmd: ['sleep', '1000'] };

async function shell(id: string, line: string): Promise<string> {
  const { containers, execs } = lab.engine;
  return (await execs.runToEnd(containers.find(id), ['sh', '-c', line], 1000, timeLimit())).output;
}

function silence(subject: string): { code: string; message: string } {
  const remedy = 'check that its server (NFS, CIFS, FUSE) runs and that this node can reach it';
  return {
    code: 'DEADLINE_EXCEEDED',
    message: `${subject}: no response from the file system within 4 s: ${remedy}`,
  };
}

const ODD_FILES = [
  ['a named pipe', 'mkfifo', '/etc/passwd', 'it is a named pipe, not a regular file'],
  ['an endless device', "sh -c 'mknod $0 c 1 5'", '/etc/group', 'it is a device, not a regular file'],
  ['a huge file', 'truncate -s 1G', '/etc/passwd', 'it has 1073741824 bytes, more than the 4194304 allowed'],
];

for (const [kind, make, file, reason] of ODD_FILES)
  test.serial(`accounts: ${kind} as ${file} fails exec and start with the reason`, async (t) => {
    const { containers } = lab.engine;
    const id = await lab.run(SLEEP);
    await shell(id, `rm ${file}; ${make} ${file}`);
    const message = `cannot read ${file}: ${reason}`;
    await t.throwsAsync(shell(id, 'true'), { message });
    await containers.stop(id, { graceMs: 0 });
    await t.throwsAsync(containers.start(id), { message });
  });

test.serial('accounts: a mounted /etc/passwd counts for exec, and /dev/null is an empty file', async (t) => {
  const passwd = join(lab.folder, 'passwd');
  writeFileSync(passwd, 'root:x:0:0::/mounted:/bin/sh\n');
  const id = await lab.run(SLEEP, { Binds: [`${passwd}:/etc/passwd:ro`, '/dev/null:/etc/group'] });
  t.is(await shell(id, 'echo $HOME'), '/mounted\n');
});

test.serial(
  'silent server: containers that need it fail with the reason, and others work meanwhile',
  async (t) => {
    const silent = join(lab.folder, 'silent');
    using _server = mountSilentServer(silent);
    const { volumes } = lab.engine.modules;
    volumes.create({ name: 'unmountable', options: { type: 'none', o: 'bind', device: `${silent}/export` } });
    volumes.create({ name: 'mountable', options: { type: 'none', o: 'bind', device: silent } });
    // More than Node has threads for file operations.
    const replicas = Array.from({ length: 6 }, () => lab.run(SLEEP, { Binds: ['unmountable:/v'] }));
    const failures = Promise.all([
      ...replicas.map((run) => t.throwsAsync(run, silence('mount of volume unmountable'))),
      t.throwsAsync(lab.run(SLEEP, { Binds: ['mountable:/data'] }), silence('volume mountable')),
      t.throwsAsync(lab.run(SLEEP, { Binds: [`${silent}/a:/v`] }), silence(`bind source ${silent}/a`)),
    ]);
    t.is(
      (await lab.shell('cat /data/from-image', {}, { Binds: ['healthy:/data'] })).out,
      'content of the image\n',
    );
    t.is(await readFile(join(volumes.path('healthy'), 'from-image'), 'utf8'), 'content of the image\n');
    t.deepEqual(await volumes.sizes([volumes.find('mountable')]), [-1]);
    await failures;
    for (const name of ['unmountable', 'mountable']) await volumes.remove(name);
    t.deepEqual(
      readMounts().filter(({ target }) => target.includes(`${lab.instance}/data/volumes`)),
      [],
    );
  },
);

test.serial('silent server: file operations on a container that has it fail with the reason', async (t) => {
  const { files, containers, execs } = lab.engine;
  const shared = join(lab.folder, 'shared');
  mkdirSync(shared);
  mount('tmpfs', shared, 'tmpfs', 0);
  mount('', shared, '', MS.SHARED);
  const id = await lab.run(SLEEP, { Binds: [`${shared}:/m:rslave`] }, 'app');
  const stopped = await lab.create(SLEEP, { Binds: [`${shared}/server:/m`] }, 'stopped');
  const other = await lab.run(SLEEP, { Binds: [`${shared}:/m:rslave`] });
  await shell(id, 'ln -sf /m/server/passwd /etc/passwd');
  using _server = mountSilentServer(join(shared, 'server'));
  const archive = Readable.from([execFileSync('tar', ['-C', '/etc', '-cf', '-', 'passwd'])]);
  await Promise.all([
    t.throwsAsync(files.read('app', '/m'), silence('/m in container app')),
    t.throwsAsync(
      files.write('app', '/m/server', archive, { keepKinds: true }),
      silence('/m/server in container app'),
    ),
    t.throwsAsync(files.stat('stopped', '/m/file'), silence('/m/file in container stopped')),
    t.throwsAsync(containers.start(stopped), silence(`bind source ${shared}/server`)),
    t.throwsAsync(shell(id, 'true'), silence('/etc/passwd or /etc/group in container app')),
    t.throwsAsync(execs.start(execs.create(other, { cmd: ['true'], workingDir: '/m/server' })), {
      message: /^true did not start within 4 s: check that the servers/,
    }),
  ]);
  const group = cgroupOf(lab.engine.modules, containers.find(other));
  await waitFor('the waiting process is killed', () => group.processes().length === 1);
  t.is((await files.stat('app', '/bin')).name, 'bin');
  t.deepEqual(readdirSync(join(lab.folder, 'data/tmp')), []);
});

test.serial('local paths: a link to a silent server, and a folder above one, are not local', (t) => {
  const folder = join(lab.folder, 'links');
  using _server = mountSilentServer(join(folder, 'server'));
  execFileSync('ln', ['-s', 'server/deep', join(folder, 'link')]);
  const names = ['', 'server', 'server/a', 'link', 'link/a', 'server-2', 'missing/a'];
  t.deepEqual(
    names.filter((name) => isLocalPath(join(folder, name))),
    ['server-2', 'missing/a'],
  );
});
