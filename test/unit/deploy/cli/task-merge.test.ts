import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { moveOrMerge } from '#deploy/cli/task/merge.ts';

/** Each file contains its own name. */
function withFiles(t: ExecutionContext, ...names: string[]): (name: string) => string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-merge-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const at = (name: string) => join(folder, name);
  for (const name of names) {
    mkdirSync(dirname(at(name)), { recursive: true });
    writeFileSync(at(name), name);
  }
  return at;
}

test('a download replaces files without a second copy, and keeps the others', async (t) => {
  const at = withFiles(t, 'new/a/dump', 'new/b/added', 'old/a/dump', 'old/a/mine');
  const inodes = (root: string) => ['a/dump', 'b/added'].map((name) => statSync(at(`${root}/${name}`)).ino);
  const downloaded = inodes('new');
  await moveOrMerge(at('new'), at('old'));
  t.deepEqual(inodes('old'), downloaded);
  t.is(readFileSync(at('old/a/mine'), 'utf8'), 'old/a/mine');
});

test('a download replaces no directory by a file, and follows no link in the target', async (t) => {
  const at = withFiles(t, 'new/dump', 'old/dump');
  symlinkSync(at('old'), at('link'));
  await t.throwsAsync(moveOrMerge(at('new/dump'), at('old')), { message: /the directory .*old by a file/ });
  await t.throwsAsync(moveOrMerge(at('new'), at('link')), { message: /or link .*link by a directory/ });
  t.is(readFileSync(at('old/dump'), 'utf8'), 'old/dump');
});
