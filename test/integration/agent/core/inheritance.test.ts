import { chmodSync, mkdtempSync, renameSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import { type Heritage, Inheritance } from '#agent/core/containers/inheritance.ts';
import type { MemoryFile } from '#agent/core/engine.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';

let lab: EngineLab;
let inheritance: Inheritance;

test.before(async () => {
  lab = await EngineLab.open('inheritance');
  inheritance = new Inheritance(lab.engine.modules);
});

test.after.always(() => lab[Symbol.asyncDispose]());

interface Opts extends Partial<Heritage> {
  readonly after?: string;
  readonly files?: MemoryFile[];
  readonly hostConfig?: HostConfig;
  readonly user?: string;
}

/** Passes the files twice, as after a daemon that was killed before the start. */
async function start(line: string, opts: Opts = {}): Promise<string> {
  const { after, files = [], hostConfig, user = '', layer = false, volumePaths = [] } = opts;
  const id = await lab.create({ Cmd: ['sh', '-c', line], User: user }, hostConfig);
  for (const from of after ? [after, after] : []) await inheritance.pass(from, id, { layer, volumePaths });
  await lab.engine.containers.start(id, { files });
  return id;
}

async function run(line: string, opts: Opts = {}): Promise<{ id: string; out: string }> {
  const id = await start(line, opts);
  await lab.engine.containers.wait(id, 'not-running');
  return { id, out: (await lab.said(id)).out };
}

function bound(text: string): MemoryFile[] {
  return [{ destination: '/users', data: Buffer.from(text), uid: 0, gid: 0, mode: 0o644, isWritable: true }];
}

const CHANGES = 'echo installed >/settings; echo 1 >/server.pid; rm /data/from-image';
const LOOK = 'cat /settings /server.pid /data/from-image';

test.serial('a layer moves from an ended container, and outlives it', async (t) => {
  const first = await run(CHANGES);
  const second = await run(LOOK, { after: first.id, layer: true });
  t.is(second.out, 'installed\n1\n');
  t.is((await run('cat /settings', { after: first.id, layer: true })).out, '', 'only one successor gets it');
  await lab.engine.containers.remove(first.id);
  t.is((await run(LOOK, { after: second.id, layer: true })).out, 'installed\n1\n');
});

test.serial('the layer of a running container is copied, without its PID files', async (t) => {
  const first = await start(`${CHANGES}; echo ready; sleep 1000`);
  await lab.untilSaid(first, 'ready');
  const second = await run(`${LOOK}; echo other >/settings`, { after: first, layer: true });
  t.is(second.out, 'installed\n');
  await lab.engine.containers.stop(first, { graceMs: 0 });
  t.is((await run(LOOK, { after: first, layer: true })).out, 'installed\n1\n');
});

test.serial('a tmpfs stays writable for all users with an inherited layer', async (t) => {
  const opts = { user: '7', hostConfig: { Mounts: [{ Type: 'tmpfs', Target: '/scratch' }] } };
  const line = 'touch /scratch/file && echo written';
  const first = await run(line, opts);
  t.is((await run(line, { ...opts, after: first.id, layer: true })).out, 'written\n');
});

test.serial('a bound file gets the last write of a predecessor that still runs', async (t) => {
  const files = bound('admin\n');
  const line = 'trap "echo alice >>/users; exit" TERM; echo ready; sleep 1000 & wait';
  const first = await start(line, { files });
  await lab.untilSaid(first, 'ready');
  const second = await run('true', { after: first, files });
  t.deepEqual(inheritance.writtenFiles(second.id), []);
  await lab.engine.containers.stop(first);
  await lab.engine.containers.remove(first);
  t.deepEqual(inheritance.writtenFiles(second.id), [{ destination: '/users', isConflict: false }]);
  t.is((await run('cat /users', { after: second.id, files })).out, 'admin\nalice\n');
});

test.serial("a bound file gets the project's new version, unless a task has changed it", async (t) => {
  const first = await run('true', { files: bound('one') });
  const second = await run('cat /users; printf own >/users', { after: first.id, files: bound('two') });
  t.is(second.out, 'two');
  const third = await run('cat /users', { after: second.id, files: bound('three') });
  t.is(third.out, 'own');
  t.deepEqual(inheritance.writtenFiles(third.id), [{ destination: '/users', isConflict: true }]);
  const fourth = await run('true', { after: third.id, files: bound('own') });
  t.deepEqual(inheritance.writtenFiles(fourth.id), [], 'the project has the written version');
});

test.serial('a named volume adopts the data of an anonymous one, and gives it back', async (t) => {
  const volumePaths = ['/data'];
  const anonymous = { volumePaths, hostConfig: { Mounts: [{ Type: 'volume', Target: '/data' }] } };
  const named = { volumePaths, hostConfig: { Mounts: [{ Type: 'volume', Source: 'db', Target: '/data' }] } };
  const first = await run('echo a >/data/rows', anonymous);
  const second = await run('echo b >>/data/rows', { ...named, after: first.id });
  await lab.engine.containers.remove(first.id, { volumes: true });
  t.is((await run('cat /data/rows', named)).out, 'a\nb\n');
  t.is((await run('cat /data/rows', { ...anonymous, after: second.id })).out, 'a\nb\n');
});

test.serial('a bound file keeps its writes and its owner in a user namespace', async (t) => {
  const range = [{ inside: 0, outside: 500_000, length: 65_536 }];
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-remapped-'));
  chmodSync(folder, 0o711);
  await lab[Symbol.asyncDispose]();
  lab = await EngineLab.at(folder, { idMaps: { users: range, groups: range } });
  // Only the data root is id-mapped.
  const layer = join(folder, 'data/busybox');
  renameSync(join(folder, 'busybox'), layer);
  lab.images.layers = () => [layer];
  inheritance = new Inheritance(lab.engine.modules);
  const files = bound('admin\n');
  const first = await run('echo alice >>/users', { files });
  t.is((await run('cat /users; stat -c %u /users', { after: first.id, files })).out, 'admin\nalice\n0\n');
});
