import test from 'ava';
import { goMode } from '#agent/buildkit/files/packets.ts';
import { TextFiles } from '#agent/buildkit/files/text-files.ts';

type Stat = Parameters<TextFiles['add']>[0];

function statOf(path: string, more: Partial<Stat> = {}): Stat {
  const empty = { size: 0, modTime: 0, linkname: '', devmajor: 0, devminor: 0 };
  return { ...empty, path, mode: goMode('file', 0o644), ...more };
}

test('read: follows symbolic and hard links among the sent files', async (t) => {
  const files = new TextFiles();
  const link = goMode('symlink', 0o777);
  t.false(files.add(statOf('Dockerfile', { mode: link, linkname: 'build/Dockerfile' }), 0));
  t.false(files.add(statOf('build', { mode: goMode('directory', 0o755) }), 1));
  t.true(files.add(statOf('build/Dockerfile'), 2));
  t.false(files.add(statOf('same', { linkname: 'build/Dockerfile' }), 3));
  t.false(files.add(statOf('loop', { linkname: 'loop' }), 4));
  for (const part of ['FROM ', 'scratch', '']) {
    t.true(files.isIncomplete);
    await files.write(2, Buffer.from(part));
  }
  t.false(files.isIncomplete);
  for (const name of ['Dockerfile', 'build/Dockerfile', 'same']) t.is(files.read(name), 'FROM scratch', name);
  for (const name of ['build', 'missing', '../Dockerfile/x']) t.is(files.read(name), undefined, name);
  t.is(files.read('loop'), '');
});

test('write: content that was not requested, and more than a Dockerfile needs, are refused', async (t) => {
  const files = new TextFiles();
  files.add(statOf('Dockerfile'), 0);
  t.throws(() => files.write(1, Buffer.from('x')), { message: /not requested/ });
  t.throws(() => files.write(0, Buffer.alloc(16 * 1024 * 1024 + 1)), { message: /more than 16777216 bytes/ });
});
