import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { exchangePaths } from '#agent/core/linux/files/exchange.ts';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { MB, mapped, writeEveryKind, writeFiles } from './sample-files.ts';
import { describeTree, TransferLab } from './transfer-lab.ts';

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
