import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { mount, setXattr } from '#agent/core/linux/sys.ts';
import { nullLog } from '#proto/base/log.ts';
import { CAPABILITY, MB, mapped, writeEveryKind, writeFiles } from './sample-files.ts';
import { describeTree, TransferLab } from './transfer-lab.ts';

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
