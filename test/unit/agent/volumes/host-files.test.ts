import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { archiveOfRoot } from '#agent/core/files/archive-entries.ts';
import { hostPathContent, isOnNetwork } from '#agent/core/files/helpers/host-path-job.ts';
import { mergeArchive } from '#agent/core/files/helpers/merge-job.ts';

function folderWith(t: ExecutionContext, files: Record<string, string>): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-merge-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

test('host paths: the innermost mount decides whether a path is on a network file system', (t) => {
  const mounts = Object.entries({ '/': 'ext4', '/mnt': 'nfs4', '/mnt/ssd': 'xfs' }).map(([target, type]) => ({
    target,
    type,
  }));
  const paths = ['/mnt', '/mnt/a/b', '/mnt2', '/mnt/ssd/a'];
  t.deepEqual(
    paths.filter((path) => isOnNetwork(mounts, path)),
    ['/mnt', '/mnt/a/b'],
  );
});

test('host paths: folders with files, missing ones and devices are told apart', (t) => {
  const folder = folderWith(t, { a: '' });
  const paths = [folder, join(folder, 'a'), join(folder, 'b/c'), '/dev/null'];
  t.deepEqual(paths.map(hostPathContent), ['files', 'files', 'missing', 'special']);
});

test('merge: adds missing files, keeps and names differing ones, and follows no link', async (t) => {
  const from = folderWith(t, { 'up/ü': 'new', 'up/same': 'x', 'up/differs': 'a', 'link/file': '' });
  const into = folderWith(t, { 'up/same': 'x', 'up/differs': 'b' });
  const [outside, work] = [folderWith(t, {}), folderWith(t, {})];
  symlinkSync(outside, join(into, 'link'));
  const file = join(work, 'files.tar');
  writeFileSync(file, Buffer.concat([...archiveOfRoot(from)]));
  const { Examples } = await mergeArchive(
    { file, unpacked: join(work, 'files'), into },
    { progress: () => undefined },
  );
  t.deepEqual(Examples.toSorted(), ['link', 'up/differs']);
  t.deepEqual(
    ['up/ü', 'up/differs'].map((path) => readFileSync(join(into, path), 'utf8')),
    ['new', 'b'],
  );
  t.deepEqual(readdirSync(outside), []);
});
