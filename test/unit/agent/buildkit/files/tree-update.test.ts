import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { goMode } from '#agent/buildkit/files/packets.ts';
import { TreeUpdate } from '#agent/buildkit/files/tree-update.ts';

type Stat = Parameters<TreeUpdate['add']>[0];

const TIME_NS = 1_700_000_000_250_000_000;
const TIME_MS = 1_700_000_000_250;

function fileOf(path: string, content: string, more: Partial<Stat> = {}): Stat {
  const empty = { linkname: '', devmajor: 0, devminor: 0 };
  return { ...empty, path, mode: goMode('file', 0o640), size: content.length, modTime: TIME_NS, ...more };
}

function folderFor(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-'));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Receives the files and returns the paths of those whose content was needed. */
async function receive(folder: string, files: readonly [Stat, string][]): Promise<string[]> {
  await using update = new TreeUpdate(folder);
  const needed = files.filter(([stat], number) => update.add(stat, number));
  for (const [stat, content] of needed) {
    const number = files.findIndex(([other]) => other === stat);
    for (const part of content.match(/.{1,40000}/gs) ?? []) await update.write(number, Buffer.from(part));
    await update.write(number, Buffer.alloc(0));
  }
  await update.finish();
  return needed.map(([{ path }]) => path);
}

test('second build: only changed files are sent, also those of the same size and second', async (t) => {
  const folder = folderFor(t);
  const large = 'x'.repeat(200_000);
  const before: [Stat, string][] = [
    [fileOf('empty', ''), ''],
    [fileOf('large', large), large],
    [fileOf('removed', 'x'), 'x'],
    [fileOf('same', 'same'), 'same'],
    [fileOf('small', 'old'), 'old'],
  ];
  t.deepEqual(await receive(folder, before), ['empty', 'large', 'removed', 'same', 'small']);
  t.is(readFileSync(join(folder, 'large'), 'utf8'), large);
  const { mode, mtimeMs } = statSync(join(folder, 'small'));
  t.deepEqual([mode & 0o7777, Math.round(mtimeMs)], [0o640, TIME_MS]);

  const small: [Stat, string] = [fileOf('small', 'new', { modTime: TIME_NS + 1_000_000 }), 'new'];
  const after = [...before.filter(([{ path }]) => !['removed', 'small'].includes(path)), small];
  t.deepEqual(await receive(folder, after), ['small']);
  t.is(readFileSync(join(folder, 'small'), 'utf8'), 'new');
  t.deepEqual(readdirSync(folder).sort(), ['empty', 'large', 'same', 'small']);
});

test('second build: a file with a time in whole seconds is sent again, as its content may differ', async (t) => {
  const folder = folderFor(t);
  const stat = fileOf('version', '1.0', { modTime: 1_700_000_001e9 });
  await receive(folder, [[stat, '1.0']]);
  await receive(folder, [[stat, '1.1']]);
  t.is(readFileSync(join(folder, 'version'), 'utf8'), '1.1');
});

test('second build: a file or link takes the place of a directory, and nothing of that stays', async (t) => {
  const folder = folderFor(t);
  const directories = ['file', 'link'].flatMap((path): [Stat, string][] => [
    [fileOf(path, '', { mode: goMode('directory', 0o755) }), ''],
    [fileOf(`${path}/inner`, 'old'), 'old'],
  ]);
  await receive(folder, directories);
  const link = fileOf('link', '', { mode: goMode('symlink', 0o777), linkname: 'file' });
  await receive(folder, [
    [fileOf('file', 'new'), 'new'],
    [link, ''],
  ]);
  t.deepEqual(readdirSync(folder).sort(), ['file', 'link']);
  t.is(readFileSync(join(folder, 'link'), 'utf8'), 'new');
});

test('broken transfer: incomplete files are sent again', async (t) => {
  const folder = folderFor(t);
  const files: [Stat, string][] = [
    [fileOf('a', 'aa'), 'aa'],
    [fileOf('b', 'bb'), 'bb'],
    [fileOf('c', 'cc'), 'cc'],
  ];
  {
    await using update = new TreeUpdate(folder);
    for (const [number, [stat]] of files.entries()) update.add(stat, number);
    await update.write(0, Buffer.from('aa'));
    await update.write(0, Buffer.alloc(0));
    await update.write(1, Buffer.from('bb'));
    t.true(update.isIncomplete);
  }
  t.deepEqual(await receive(folder, files), ['b', 'c']);
  for (const [{ path }, content] of files) t.is(readFileSync(join(folder, path), 'utf8'), content);
});
