import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  renameSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { removeMountPoints } from '#agent/core/build/execute/run.ts';
import { buildkitOwner, resolveOwner } from '#agent/core/image/copy/owner.ts';
import { TarReader } from '#agent/core/image/tar/reader.ts';
import { archiveOf } from '#agent/core/image/tree/tree-reader.ts';
import { TreeWriter } from '#agent/core/image/tree/tree-writer.ts';
import { EMPTY_FILE_ENTRY } from '#proto/image/tar-writer.ts';
import { tarOf, temporaryFolder } from './support.ts';

/** Returns a tree with the folder `a`, and a folder beside the tree. */
function folders(t: ExecutionContext): { root: string; outside: string } {
  const scratch = temporaryFolder(t);
  const [root, outside] = [join(scratch, 'root'), join(scratch, 'outside')];
  mkdirSync(join(root, 'a'), { recursive: true });
  mkdirSync(outside);
  return { root, outside };
}

function replaceByLink(path: string, target: string): void {
  renameSync(path, `${path}-moved`);
  symlinkSync(target, path);
}

/** Packs a tree, and calls `change` after the header of the entry `name`. */
function packChanging(root: string, name: string, change: () => void): string {
  let text = '';
  for (const chunk of archiveOf(root, { whiteouts: false })) {
    text += chunk.toString('latin1');
    if (chunk.toString('latin1').startsWith(`${name}\0`)) change();
  }
  return text;
}

test('unpack: a folder that is replaced by a link between two entries does not lead outside', (t) => {
  const { root, outside } = folders(t);
  using writer = new TreeWriter({ root, whiteouts: false });
  for (const name of ['a/first', 'a/second']) {
    writer.entry({ ...EMPTY_FILE_ENTRY, name });
    writer.endEntry();
    if (name === 'a/first') replaceByLink(join(root, 'a'), outside);
  }
  t.deepEqual(readdirSync(outside), []);
  t.deepEqual(readdirSync(join(root, 'a-moved')), ['first', 'second']);
});

test('unpack: a layer that replaces a parent by a link sets no time outside', (t) => {
  const { root, outside } = folders(t);
  mkdirSync(join(outside, 'b'));
  const before = statSync(join(outside, 'b')).mtimeMs;
  using writer = new TreeWriter({ root, whiteouts: true });
  new TarReader(writer).write(
    tarOf({ name: 'a/b', type: 'directory', mtime: 1000 }, { name: 'a', type: 'symlink', linkName: outside }),
  );
  writer.finish();
  t.is(statSync(join(outside, 'b')).mtimeMs, before);
});

test('unpack: keeps few descriptors open, and none afterwards', (t) => {
  const { root } = folders(t);
  const open = (): number => readdirSync('/proc/self/fd').length;
  const before = open();
  {
    using writer = new TreeWriter({ root, whiteouts: false });
    new TarReader(writer).write(tarOf(...Array.from({ length: 200 }, (_, i) => ({ name: `d${i}/file` }))));
    t.true(open() < before + 50);
  }
  t.is(open(), before);
});

test('pack: a folder that is replaced by a link meanwhile adds no file from outside', (t) => {
  const { root, outside } = folders(t);
  writeFileSync(join(outside, 'file'), 'of the machine');
  const text = packChanging(root, 'a/', () => replaceByLink(join(root, 'a'), outside));
  t.true(existsSync(join(root, 'a-moved')));
  t.false(text.includes('of the machine'));
});

test('pack: a file that is replaced by a link meanwhile is not read', (t) => {
  const { root, outside } = folders(t);
  for (const folder of [root, outside]) writeFileSync(join(folder, 'file'), 'content');
  t.throws(() => packChanging(root, 'file', () => replaceByLink(join(root, 'file'), join(outside, 'file'))), {
    message: 'file was removed or replaced while it was read: try again',
  });
});

test('mount points of a build instruction: none is removed through a link that the instruction made', (t) => {
  const { root, outside } = folders(t);
  mkdirSync(join(outside, 'cache'));
  mkdirSync(join(root, 'own'));
  replaceByLink(join(root, 'a'), outside);
  removeMountPoints(root, ['a/cache', 'own']);
  t.true(existsSync(join(outside, 'cache')));
  t.false(existsSync(join(root, 'own')));
});

test('--chown: a named pipe as /etc/passwd is refused', (t) => {
  const { root } = folders(t);
  mkdirSync(join(root, 'etc'));
  execFileSync('mkfifo', [join(root, 'etc/passwd')]);
  for (const ownerOf of [resolveOwner, buildkitOwner])
    t.throws(() => ownerOf('app', root), {
      message: 'cannot read /etc/passwd: it is a named pipe, not a regular file',
    });
});
