import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { type ImageSource, RootFilesystems } from '#agent/core/files/rootfs.ts';

test('removing a container releases its image before its files are deleted', async (t) => {
  const dataRoot = await mkdtemp(join(tmpdir(), 'rootfs-'));
  t.teardown(() => rm(dataRoot, { recursive: true }));
  const held = new Set<string>();
  const images: ImageSource = {
    resolve: () => ({ id: 'i1', config: {} }),
    layers: () => [],
    bytes: () => 0,
    parent: () => undefined,
    unpacked: () => Promise.resolve(),
    hold: (image) => void held.add(image),
    release: (image) => void held.delete(image),
  };
  const rootfs = new RootFilesystems({ dataRoot }, { images });
  await rootfs.create('c1', ['i1']);
  t.deepEqual([...held], ['i1']);
  const removal = rootfs.remove('c1', ['i1']);
  t.is(held.size, 0);
  await removal;
  t.false(existsSync(rootfs.folder('c1')));
});
