import { mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import { unmountUnder } from '#agent/core/linux/files/mounts.ts';
import { mount, syncFileSystem } from '#agent/core/linux/sys.ts';
import { withAsides } from '#agent/volumes/backup/restore.ts';
import type { VolumeDisk } from '#agent/volumes/disk.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import { LosingDisk } from '#test/support/power-loss.ts';
import { stampOf } from '#test/support/volumes/assigned-volumes.ts';
import { type DiskFixture, volumeDiskSuite } from '../../../conformance/agent/volume-disk-suite.ts';
import { RealDisk, Tables } from './real-disk.ts';

const STAGING = { id: 1, kind: 'restore', stamp: stampOf(2) } as const;
const write = (folder: string, text: string): void => writeFileSync(join(folder, 'rows'), text);
const textIn = (folder: string): string | undefined => maybeReadText(join(folder, 'rows'));
const all = (): boolean => true;

function scratch(t?: ExecutionContext): string {
  const root = mkdtempSync(join(tmpdir(), 'shoal-test-disk-'));
  t?.teardown(() => {
    unmountUnder(root);
    rmSync(root, { recursive: true });
  });
  return root;
}

volumeDiskSuite(test, 'disk of the engine', async (): Promise<DiskFixture> => {
  const root = scratch();
  const real = new RealDisk(root);
  return {
    ...{ disk: real.disk, write, textIn },
    create: (name) => void real.volumes.create({ name }),
    remove: (name) => real.volumes.remove(name),
    loseData: (name) => rmSync(real.disk.dataPath(name), { recursive: true }),
    async [Symbol.asyncDispose]() {
      real[Symbol.dispose]();
      rmSync(root, { recursive: true });
    },
  };
});

test('power loss: after each step of a restore, the node has what it had when the step returned', async (t) => {
  using losing = new LosingDisk();
  const tables = new Tables();
  const fill = async (folder: string, text: string): Promise<void> => {
    write(folder, text);
    await syncFileSystem(folder);
  };
  const steps: ((disk: VolumeDisk) => Promise<unknown>)[] = [
    (disk) => disk.stamp('db', stampOf(1), undefined),
    (disk) => fill(disk.dataPath('db'), 'old'),
    (disk) => disk.openStaging('db', STAGING),
    async (disk) => await fill((await disk.openStaging('db', STAGING)).stagingPath, 'new'),
    (disk) => disk.completeStaging('db', STAGING),
    (disk) => disk.setAside('db', { generation: 1, sinceMs: 5 }),
    (disk) => disk.promoteStaging('db', undefined),
  ];
  for (const step of steps) {
    using before = new RealDisk(losing.path, tables);
    await step(before.disk);
    const expected = await before.disk.read('db');
    losing.losePower();
    losing.boot();
    using after = new RealDisk(losing.path, tables);
    t.deepEqual(await after.disk.read('db'), expected);
  }
  t.deepEqual(
    ['db', 'db.aside-1'].map((name) => textIn(join(losing.path, 'volumes', name, '_data'))),
    ['new', 'old'],
  );
});

test('crash: an aside whose record was written but whose folder was not renamed is made again', async (t) => {
  const [root, tables] = [scratch(t), new Tables()];
  using real = new RealDisk(root, tables);
  const aside = { generation: 1, sinceMs: 5 };
  real.volumes.putRecord({
    ...real.volumes.create({ name: 'db' }),
    name: 'db.aside-1',
    aside: { ...aside, of: 'db' },
  });
  t.deepEqual((await real.disk.read('db')).asides, []);
  await real.disk.setAside('db', aside);
  t.deepEqual(
    real.volumes.list().map(({ name }) => name),
    ['db.aside-1'],
  );
});

test('asides: are volumes that prune leaves, a user can remove, and that take no name of a user', async (t) => {
  using real = new RealDisk(scratch(t));
  const { volumes, disk } = real;
  for (const name of ['db', 'db.aside-1']) volumes.create({ name });
  await disk.setAside('db', { generation: 1, sinceMs: 5 });
  t.deepEqual((await volumes.prune(all)).names, ['db.aside-1']);
  const names = (await disk.read('db')).asides.map(({ path }) => basename(dirname(path)));
  t.deepEqual(names, ['db.aside-2']);
  await volumes.remove('db.aside-2');
  t.deepEqual([await disk.read('db'), readdirSync(volumes.folders.parent)], [{ asides: [] }, []]);
});

test('asides: one that a service mounts by its own name becomes a volume of its own', async (t) => {
  using real = new RealDisk(scratch(t));
  const { disk } = real;
  await disk.stamp('db', stampOf(1), undefined);
  write(disk.dataPath('db'), 'orders');
  await disk.setAside('db', { generation: 1, sinceMs: 5, untilMs: 9 });
  t.deepEqual((await disk.read('db.aside-1')).folder, { content: 'files' });
  await disk.stamp('db.aside-1', stampOf(1, 'u2'), undefined);
  t.deepEqual([disk.names(), (await disk.read('db')).asides], [['db.aside-1'], []]);
});

test('symbolic link: the files behind a linked `_data` survive its removal, and are missing with their disk', async (t) => {
  const root = scratch(t);
  using real = new RealDisk(root);
  const [{ disk }, target] = [real, join(root, 'elsewhere')];
  for (const folder of [target, dirname(disk.dataPath('db'))]) mkdirSync(folder, { recursive: true });
  symlinkSync(target, disk.dataPath('db'));
  write(target, 'orders');
  await disk.stamp('db', stampOf(1), undefined);
  t.is((await disk.read('db')).folder?.content, 'files');
  mount('none', target, 'tmpfs', 0);
  t.is((await disk.read('db')).folder?.content, 'missing');
  unmountUnder(target);
  await disk.setAside('db', { generation: 1, sinceMs: 5 });
  for (const aside of (await disk.read('db')).asides) await disk.removeAside('db', aside);
  t.is(textIn(target), 'orders');
});

test('mount point: the folder is not deleted, and is missing once its disk is unmounted', async (t) => {
  using real = new RealDisk(scratch(t));
  const [{ disk }, path] = [real, real.disk.dataPath('db')];
  await disk.stamp('db', stampOf(1), undefined);
  mount('none', path, 'tmpfs', 0);
  write(path, 'orders');
  t.like((await disk.read('db')).folder, { content: 'files', mountPoint: path });
  await t.throwsAsync(disk.remove('db'), { message: /a file system is mounted/ });
  unmountUnder(path);
  t.is((await disk.read('db')).folder?.content, 'missing');
});

test('stamps: a damaged one counts as none', async (t) => {
  using real = new RealDisk(scratch(t));
  await real.disk.stamp('db', stampOf(1), undefined);
  for (const text of ['', '{', 'null', '{"uid":1,"generation":1}', '{"uid":"u","generation":0.5}']) {
    writeFileSync(join(real.volumes.folders.of('db'), 'stamp.json'), text);
    t.deepEqual((await real.disk.read('db')).folder, { content: 'empty' });
  }
});

test('prune: after a restart leaves what is named, busy or followed; takes the last once a manager confirms it', async (t) => {
  const [root, tables] = [scratch(t), new Tables()];
  using before = new RealDisk(root, tables);
  for (const name of ['named', 'busy', 'followed', 'stray', 'unknown']) before.volumes.create({ name });
  before.disk.claim(
    new Map([
      ['named', { isNamed: true }],
      ['busy', { isNamed: false, operation: 'backup' }],
      ['followed', { isNamed: false, stamp: stampOf(1) }],
      ['stray', { isNamed: false }],
    ]),
  );
  using after = new RealDisk(root, tables);
  t.deepEqual((await after.volumes.prune(all)).names, ['stray', 'unknown']);
  const announced: string[] = [];
  using _swarm = after.volumes.claims.connect({
    isCurrent: all,
    announceRemoval: async (name) => void announced.push(name),
  });
  t.deepEqual([(await after.volumes.prune(all)).names, announced], [['followed'], ['followed']]);
  await t.throwsAsync(after.volumes.remove('busy'), {
    code: 'CONFLICT',
    message: /a backup of the volume is under way/,
  });
  using third = new RealDisk(root, tables);
  t.deepEqual((await third.disk.read('followed')).removed, stampOf(1));
});

test('remove: refuses followed data that a service names, also with force, until the service is gone', async (t) => {
  using real = new RealDisk(scratch(t), new Tables());
  const { volumes, disk } = real;
  for (const name of ['data', 'stray']) volumes.create({ name });
  const claim = (isNamed: boolean): void =>
    disk.claim(
      new Map([
        ['data', { isNamed, stamp: stampOf(1) }],
        ['stray', { isNamed }],
      ]),
    );
  claim(true);
  await t.throwsAsync(volumes.remove('data', true), { code: 'CONFLICT', message: /in use by a service/ });
  await volumes.remove('stray');
  t.deepEqual([disk.names(), volumes.claims.removals.size], [['data'], 0]);
  claim(false);
  await volumes.remove('data');
  t.false(volumes.has('data'));
});

/** Sets the text `old` aside, and stages it again with a copy that fails halfway. Returns the aside's path. */
async function stageWithoutRoom(disk: VolumeDisk, choice = {}): Promise<string> {
  await disk.stamp('db', stampOf(1), undefined);
  write(disk.dataPath('db'), 'old');
  await disk.setAside('db', { generation: 1, sinceMs: 5 });
  const asidePath = disk.dataPath('db.aside-1');
  const localCopy = async ({ stagingPath }: PhaseJob): Promise<never> => {
    write(stagingPath, 'ol');
    throw new Error('no room');
  };
  const job = {
    ...(await disk.openStaging('db', STAGING)),
    volume: { id: 'db' },
    operation: { restoreFrom: { volume: 'db', asidePath, ...choice } },
    signal: new AbortController().signal,
  } as PhaseJob;
  await disk.completeStaging('db', {
    ...STAGING,
    ...(await withAsides(localCopy, { disk, localCopy })(job)),
  });
  return asidePath;
}

test('undo without room: the promotion moves the files back, also after a crash halfway', async (t) => {
  for (const hasCrashed of [false, true]) {
    using real = new RealDisk(scratch(t));
    const asidePath = await stageWithoutRoom(real.disk);
    if (hasCrashed) renameSync(asidePath, real.disk.stagingPaths('db').stagingPath);
    await real.disk.promoteStaging('db', undefined);
    t.is(textIn(real.disk.dataPath('db')), 'old');
    t.deepEqual(await real.disk.read('db'), { folder: { stamp: stampOf(2), content: 'files' }, asides: [] });
  }
});

test('undo without room: a cancelled one leaves the aside as it was', async (t) => {
  using real = new RealDisk(scratch(t));
  const path = await stageWithoutRoom(real.disk);
  await real.disk.setStagingAside('db', { generation: 2, sinceMs: 6 });
  t.deepEqual(await real.disk.read('db'), { asides: [{ path, generation: 1, sinceMs: 5 }] });
  t.is(textIn(path), 'old');
});

test('undo without room: neither empty nor other files stand in for a removed aside', async (t) => {
  using real = new RealDisk(scratch(t));
  await stageWithoutRoom(real.disk);
  await real.volumes.erase('db.aside-1');
  await real.disk.stamp('db', stampOf(1), undefined);
  await real.disk.setAside('db', { generation: 1, sinceMs: 6 });
  await real.disk.promoteStaging('db', undefined);
  t.is((await real.disk.read('db')).folder?.content, 'missing');
});

test('the directory of a loss is never moved', async (t) => {
  using real = new RealDisk(scratch(t));
  await t.throwsAsync(stageWithoutRoom(real.disk, { lossId: 1 }), { message: 'no room' });
});
