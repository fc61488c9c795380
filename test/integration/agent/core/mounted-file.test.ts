import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { syncFolder } from '#agent/core/files/folders/sync-job.ts';
import type { JobContext } from '#agent/core/files/helpers/container-view.ts';
import { temporaryFolder } from './image/support.ts';

/* A file of the project that running tasks have mounted, and that is therefore overwritten in place. */

const KIB = 1024;

/** Writes a version of the file into a volume that is in use. */
function deploy(t: ExecutionContext, volume: string, content: string) {
  const root = temporaryFolder(t);
  writeFileSync(join(root, 'files'), content);
  const context: Pick<JobContext, 'progress'> = { progress: () => undefined };
  const args = { volume, subpath: 'files', image: { id: root, root }, isInUse: true };
  return syncFolder(args, context as JobContext);
}

test('mounted file: has the old or the new content, however full the disk is', (t) => {
  const volume = join(temporaryFolder(t), 'disk');
  mkdirSync(volume);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'shoal-test-disk', volume]);
  t.teardown(() => execFileSync('umount', ['--lazy', volume]));
  const [file, filler] = [join(volume, 'files'), join(volume, 'filler')];
  const [old, next] = ['a'.repeat(64 * KIB), 'b'.repeat(256 * KIB)];
  deploy(t, volume, old);
  const { ino } = statSync(file);
  // With 400 and 500 KiB, there is room for the staged copy and the journal, but not for the longer file.
  for (const freeKib of [100, 300, 400, 500]) {
    writeFileSync(filler, Buffer.alloc((1024 - 64 - 8 - freeKib) * KIB));
    t.throws(() => deploy(t, volume, next), { code: 'ENOSPC' });
    t.true(readFileSync(file, 'utf8') === old, `with ${freeKib} KiB free`);
  }
  rmSync(filler);
  t.is(deploy(t, volume, next).conflicts.count, 0);
  t.deepEqual([readFileSync(file, 'utf8') === next, statSync(file).ino], [true, ino]);
  t.deepEqual(readdirSync(volume).sort(), ['deployed.json', 'files']);
});

for (const [found, expected, conflicts] of [
  ['new tents', 'new text, and more', 0],
  ['by a task', 'by a task', 1],
] as const)
  test(`mounted file: ${JSON.stringify(found)} after a crash becomes ${JSON.stringify(expected)}`, (t) => {
    const volume = temporaryFolder(t);
    deploy(t, volume, 'old hints');
    mkdirSync(join(volume, 'overwriting'));
    const journal = { name: 'files', old: 'old hints', new: 'new text, and more' };
    for (const [name, content] of Object.entries(journal))
      writeFileSync(join(volume, 'overwriting', name), content);
    writeFileSync(join(volume, 'files'), found);
    t.is(deploy(t, volume, journal.new).conflicts.count, conflicts);
    t.is(readFileSync(join(volume, 'files'), 'utf8'), expected);
  });
