import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import koffi from 'koffi';
import { exchangePaths } from '#agent/core/linux/files/exchange.ts';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { mkfifo, mknod, mount, setXattr } from '#agent/core/linux/sys.ts';
import { nullLog } from '#proto/base/log.ts';
import { describeTree, TransferLab } from './transfer-lab.ts';

const MB = 1_000_000;
/** user::rw- user:1234:r-- group::r-- mask::r-- other::---, as the kernel stores it. */
const ACL = Buffer.from(
  '0200000001000600ffffffff02000400d204000004000400ffffffff10000400ffffffff20000000ffffffff',
  'hex',
);
/** cap_net_bind_service=ep. */
const CAPABILITY = Buffer.from('0100000200040000000000000000000000000000', 'hex');

const libc = koffi.load('libc.so.6');
const mmap = libc.func('void* mmap(void*, size_t, int, int, int, long)');
const munmap = libc.func('int munmap(void*, size_t)');
const [READ_WRITE, MAP_SHARED, PAGE_BYTES] = [3, 1, 4096];

/** Creates a file of one page and maps it into memory. */
function mapped(path: string): Disposable & { write(byte: number): void } {
  fs.writeFileSync(path, Buffer.alloc(PAGE_BYTES));
  const fd = fs.openSync(path, 'r+');
  const address: unknown = mmap(null, PAGE_BYTES, READ_WRITE, MAP_SHARED, fd, 0);
  fs.closeSync(fd);
  return {
    write: (byte) => koffi.encode(address, 'uint8_t', byte),
    [Symbol.dispose]: () => void munmap(address, PAGE_BYTES),
  };
}

/** Writes files with their folders, all with the same time. */
function writeFiles(top: string, files: Readonly<Record<string, string | Buffer>>): void {
  for (const [name, content] of Object.entries(files)) {
    fs.mkdirSync(join(top, name, '..'), { recursive: true });
    fs.writeFileSync(join(top, name), content);
    fs.utimesSync(join(top, name), 1000, 1000);
  }
}

function writeEveryKind(top: string): void {
  const at = (name: string): string => join(top, name);
  const names = ['#a', ';b', '-c', ' d ', 'e\nf', 'g\\h', '*', '[i]', 'ü', '.rsync-filter', 'x'.repeat(255)];
  writeFiles(
    top,
    Object.fromEntries([...names, 'a/b/c', 'a.txt', 'acl', 'server', 'holes'].map((n) => [n, n])),
  );
  fs.writeFileSync(Buffer.from(`${top}/\xff\xfe`, 'latin1'), 'no UTF-8');
  fs.linkSync(at('a/b/c'), at('link'));
  fs.symlinkSync('/etc/passwd', at('absolute'));
  fs.lchownSync(at('absolute'), 5, 6);
  mkfifo(at('fifo'), 0o640);
  mknod(at('socket'), fs.constants.S_IFSOCK | 0o755, 0, 0);
  mknod(at('device'), fs.constants.S_IFCHR | 0o600, 1, 3);
  fs.truncateSync(at('holes'), 20 * MB);
  fs.chownSync(at('server'), 100_999, 4_294_967_294);
  fs.chmodSync(at('server'), 0o6755);
  setXattr(at('server'), 'security.capability', CAPABILITY);
  setXattr(at('acl'), 'system.posix_acl_access', ACL);
  setXattr(at('a'), 'system.posix_acl_default', ACL);
  setXattr(at('a'), 'trusted.overlay.opaque', Buffer.from('y'));
  setXattr(top, 'user.long', randomBytes(200));
  fs.chownSync(top, 999, 998);
  fs.chmodSync(top, 0o1750);
}

for (const isLocal of [false, true]) {
  test(`${isLocal ? 'local copy' : 'move'}: keeps owners, modes, links, attributes, holes and odd files`, async (t) => {
    await using lab = await TransferLab.open();
    writeEveryKind(lab.data);
    await lab.run('copy', { isLocal });
    t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
    // A write in place clears capabilities.
    fs.appendFileSync(join(lab.data, 'server'), 'more');
    setXattr(join(lab.data, 'server'), 'security.capability', CAPABILITY);
    setXattr(join(lab.data, 'a.txt'), 'user.late', Buffer.from('1'));
    fs.chmodSync(lab.data, 0o700);
    await lab.run('finish', { isLocal });
    t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
    t.true(fs.statSync(join(lab.staging, 'holes')).blocks * 512 < MB);
  });
}

test('local copy: follows files that change in place, shrink, get holes, or exchange their links', async (t) => {
  await using lab = await TransferLab.open();
  const path = (name: string): string => join(lab.data, name);
  for (const name of ['changed', 'shrunk', 'grown', 'holed', 'linked', 'replaced'])
    fs.writeFileSync(path(name), Buffer.alloc(3 * MB, name));
  fs.linkSync(path('linked'), path('twin'));
  await lab.run('copy', { isLocal: true });
  fs.writeFileSync(path('changed'), 'page', { flag: 'r+' });
  fs.truncateSync(path('shrunk'), MB + 1);
  fs.appendFileSync(path('grown'), Buffer.alloc(MB));
  for (const size of [0, 3 * MB]) fs.truncateSync(path('holed'), size);
  fs.rmSync(path('twin'));
  fs.writeFileSync(path('twin'), Buffer.alloc(3 * MB, 'other'));
  fs.rmSync(path('replaced'));
  fs.symlinkSync('changed', path('replaced'));
  await lab.run('finish', { isLocal: true });
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('pause: the copy has every change up to the last instant', async (t) => {
  await using lab = await TransferLab.open();
  const at = (name: string): string => join(lab.data, name);
  writeEveryKind(lab.data);
  writeFiles(lab.data, { 'blue/f': '1', 'green/f': '2', 'gone/a/b': '', 'folder/f': '', file: '' });
  writeFiles(lab.data, {
    'ö/ä': 'old',
    'ö/kept': '',
    'ö/mode': '',
    'ö/single': '1',
    'more/kept': '',
    'less/f': '',
  });
  using page = mapped(at('ö/mapped'));
  page.write(1);
  await lab.pause(() => {
    page.write(2);
    exchangePaths(at('blue'), at('green'));
    for (const name of ['gone', 'folder', 'file', 'less/f', 'link']) fs.rmSync(at(name), { recursive: true });
    writeFiles(lab.data, { 'ö/ä': 'new', 'file/f': '', 'more/new': '', link: 'split' });
    fs.writeFileSync(Buffer.from(at('\xff\xfe'), 'latin1'), 'NO UTF-8');
    fs.symlinkSync('blue', at('folder'));
    fs.linkSync(at('ö/single'), at('more/twin'));
    fs.chmodSync(at('ö/mode'), 0o600);
  });
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('pause: follows folders that exchange their names just before one pause, and back after it', async (t) => {
  await using lab = await TransferLab.open();
  writeFiles(lab.data, { 'blue/f': '1', 'green/f': '2' });
  const exchange = (): void => exchangePaths(join(lab.data, 'blue'), join(lab.data, 'green'));
  await lab.pause(exchange);
  exchange();
  await lab.pause(() => undefined);
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('pause: a file that grows during the passes is not written anew', async (t) => {
  await using lab = await TransferLab.open();
  writeFiles(lab.data, { table: randomBytes(MB) });
  await lab.run('copy', { isLocal: true });
  await using copy = await fs.promises.open(join(lab.staging, 'table'));
  using writer = setInterval(() => fs.appendFileSync(join(lab.data, 'table'), 'row'), 1);
  await lab.pause(() => clearInterval(writer), { settleMs: 3_600_000 });
  t.is((await copy.stat()).nlink, 1);
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('finish: a small hole in one file does not make the target write a large file anew', async (t) => {
  await using lab = await TransferLab.open();
  writeFiles(lab.data, { table: randomBytes(3 * MB), log: randomBytes(50_000) });
  await lab.run('copy');
  await using copy = await fs.promises.open(join(lab.staging, 'table'));
  fs.writeFileSync(join(lab.data, 'table'), 'row', { flag: 'r+' });
  for (const size of [10, 50_000]) fs.truncateSync(join(lab.data, 'log'), size);
  await lab.run('finish');
  t.is((await copy.stat()).nlink, 1);
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('pause: on XFS, large files share their blocks with the copy, which later writes do not reach', async (t) => {
  await using lab = await TransferLab.open();
  using folder = fs.mkdtempDisposableSync(join(tmpdir(), 'shoal-test-xfs-'));
  const image = join(folder.path, 'disk');
  execFileSync('mkfs.xfs', ['-q', '-d', `file,name=${image},size=400m`]);
  execFileSync('mount', ['-o', 'loop', image, lab.data]);
  using _mounted = { [Symbol.dispose]: () => unmountIfMounted(lab.data) };
  const [dataPath, stagingPath] = [join(lab.data, 'data'), join(lab.data, 'staging')];
  const at = (name: string): string => join(dataPath, name);
  const names = ['a/b/kept', 'changed', 'shrunk', 'grown'];
  for (const name of [...names, 'holed']) writeFiles(dataPath, { [name]: randomBytes(3 * MB) });
  fs.mkdirSync(stagingPath);
  using page = mapped(at('mapped'));
  fs.truncateSync(at('mapped'), 2 * MB);
  page.write(1);
  const lastWrites = (): void => {
    page.write(2);
    fs.writeFileSync(at('changed'), 'page', { flag: 'r+' });
    fs.truncateSync(at('shrunk'), 2 * MB + 1);
    fs.truncateSync(at('grown'), 70 * MB);
    fs.appendFileSync(at('grown'), 'end');
    for (const size of [0, 3 * MB]) fs.truncateSync(at('holed'), size);
    writeFiles(dataPath, { 'c/new': randomBytes(2 * MB) });
  };
  await lab.pause(lastWrites, { dataPath, stagingPath });
  for (const name of [...names, 'c/new'])
    t.regex(execFileSync('filefrag', ['-v', join(stagingPath, name)], { encoding: 'utf8' }), /shared/);
  const paused = describeTree(dataPath);
  page.write(3);
  t.deepEqual(describeTree(stagingPath), paused);
});

test('finish: sends a file that was rewritten with the same size within the same second', async (t) => {
  await using lab = await TransferLab.open();
  writeFiles(lab.data, { second: 'old', instant: 'old' });
  await lab.run('copy');
  writeFiles(lab.data, { second: 'new', instant: 'new' });
  fs.utimesSync(join(lab.data, 'second'), 1000.5, 1000.5);
  await lab.run('finish');
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('finish: sends a second write through mmap, which changes no time while its page is dirty', async (t) => {
  await using lab = await TransferLab.open();
  using page = mapped(join(lab.data, 'mapped'));
  page.write(1);
  await lab.run('copy');
  page.write(2);
  await lab.run('finish');
  t.is(fs.readFileSync(join(lab.staging, 'mapped'))[0], 2);
});

test('finish: compares all files on tmpfs, where no write through mmap changes a time', async (t) => {
  await using lab = await TransferLab.open();
  mount('tmpfs', lab.data, 'tmpfs', 0);
  using _mounted = { [Symbol.dispose]: () => unmountIfMounted(lab.data) };
  using page = mapped(join(lab.data, 'mapped'));
  page.write(1);
  await lab.run('copy');
  page.write(2);
  await lab.run('finish');
  t.is(fs.readFileSync(join(lab.staging, 'mapped'))[0], 2);
});

test('finish: follows deletions, renamed and exchanged folders, changed types, and split links', async (t) => {
  await using lab = await TransferLab.open();
  const at = (name: string): string => join(lab.data, name);
  writeFiles(lab.data, { 'blue/f': '1', 'green/f': '2', 'gone/a/b': '', 'folder/f': '', file: '' });
  writeFiles(lab.data, { one: 'shared', kept: 'linked', 'old/f': '', tail: randomBytes(MB) });
  fs.linkSync(at('one'), at('two'));
  fs.linkSync(at('kept'), at('old/link'));
  await lab.run('copy');
  const renames = { blue: 'aside', green: 'blue', aside: 'green', old: 'new' };
  for (const [from, to] of Object.entries(renames)) fs.renameSync(at(from), at(to));
  for (const name of ['gone', 'folder', 'file', 'two']) fs.rmSync(at(name), { recursive: true });
  fs.symlinkSync('blue', at('folder'));
  writeFiles(lab.data, { 'file/f': '', two: 'single' });
  await lab.run('finish');
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
  // A hole replaces the end of a file.
  for (const bytes of [MB / 2, MB]) fs.truncateSync(at('tail'), bytes);
  await lab.run('finish');
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('finish: reads only the files that have changed, at full speed, and survives a power loss', async (t) => {
  await using lab = await TransferLab.open();
  writeFiles(lab.data, { large: randomBytes(3 * MB), small: 'old' });
  const copied: number[][] = [];
  const onProgress = (progress: { copiedBytes: number; totalBytes: number }): void =>
    void copied.push([progress.copiedBytes, progress.totalBytes]);
  await lab.run('copy', { onProgress });
  t.deepEqual(
    [copied[0], copied.at(-1)],
    [
      [0, 3 * MB + 3],
      [3 * MB + 3, 3 * MB + 3],
    ],
  );
  lab.targetDisk.losePower();
  lab.targetDisk.boot();
  await lab.run('copy');
  copied.length = 0;
  writeFiles(lab.data, { small: randomBytes(MB) });
  lab.startSource();
  await lab.run('finish', { onProgress, bytesPerSecondMax: 1 });
  t.deepEqual(
    [copied[0], copied.at(-1)],
    [
      [3 * MB, 4 * MB],
      [4 * MB, 4 * MB],
    ],
  );
  lab.targetDisk.losePower();
  lab.targetDisk.boot();
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

test('copy: succeeds while files are truncated, deleted and replaced by links out of the volume', async (t) => {
  await using lab = await TransferLab.open();
  const at = (name: string): string => join(lab.data, name);
  const outside = join(lab.sourceDisk.path, 'outside');
  const late = ['swapped/f', 'flat/f', 'deleted', 'pointer', 'turned'];
  writeFiles(outside, { f: 'secret' });
  writeFiles(lab.data, { a: randomBytes(30 * MB), ...Object.fromEntries(late.map((name) => [name, 'own'])) });
  const seen = new Set<string>();
  let hasChanged = false;
  const onProgress = ({ copiedBytes }: { copiedBytes: number }): void => {
    for (const path of ['swapped/f', 'pointer'].map((name) => join(lab.staging, name)))
      if (isPlainFile(path)) seen.add(fs.readFileSync(path, 'utf8'));
    if (hasChanged || copiedBytes === 0) return;
    // rsync is within the first file, which is larger than all buffers on its way.
    hasChanged = true;
    fs.truncateSync(at('a'), 1);
    for (const name of late) fs.rmSync(at(name.split('/')[0] as string), { recursive: true });
    fs.symlinkSync(outside, at('swapped'));
    fs.symlinkSync(join(outside, 'f'), at('pointer'));
    writeFiles(lab.data, { flat: '', 'turned/f': '' });
  };
  const retries: unknown[] = [];
  const log = { ...nullLog, info: (_: string, fields: unknown) => void retries.push(fields) };
  await lab.run('copy', { onProgress, modules: { log } });
  await lab.run('finish', { onProgress });
  t.deepEqual(retries, []);
  t.false(seen.has('secret'));
  t.deepEqual(describeTree(lab.staging), describeTree(lab.data));
});

/** Whether the path leads to a regular file without a symbolic link. */
function isPlainFile(path: string): boolean {
  return fs.existsSync(path) && fs.realpathSync(path) === path;
}
