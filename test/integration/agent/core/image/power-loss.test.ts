import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { CacheFolders } from '#agent/core/build/cache/folders.ts';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import { syncToDisk } from '#agent/core/linux/files/durable.ts';
import { LosingDisk } from '#test/support/power-loss.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { makeImage, openStore, temporaryFolder } from './support.ts';

const CONTENT = 'program'.repeat(1_000);
const FILES = [{ name: 'bin/app', content: CONTENT }];

function losingDisk(t: ExecutionContext): LosingDisk {
  const disk = new LosingDisk();
  t.teardown(() => disk[Symbol.dispose]());
  return disk;
}

const treeOf = (store: ImageStore): string => store.layers(store.resolve('app'))[0] as string;

async function contentIn(store: ImageStore): Promise<string> {
  await store.unpacked(store.find('app'));
  return readFileSync(join(treeOf(store), 'bin/app'), 'utf8');
}

/** Returns the folder of a store as release 0.3.0 leaves it, and the path of the image's file and blob. */
async function olderStore(t: ExecutionContext): Promise<{ root: string; file: string; blob: string }> {
  const root = join(temporaryFolder(t), 'store');
  const store = await openStore(t, root);
  const { content } = await makeImage(store, { files: FILES, name: 'app' });
  await store[Symbol.asyncDispose]();
  const tree = treeOf(store);
  const { synced: _, ...description } = JSON.parse(readFileSync(`${tree}.json`, 'utf8')) as { synced: true };
  writeFileSync(`${tree}.json`, JSON.stringify(description));
  return { root, file: join(tree, 'bin/app'), blob: store.blobs.path(content.layers[0]?.digest ?? '') };
}

test('power loss: a layer that was not on the disk yet is unpacked again', async (t) => {
  const disk = losingDisk(t);
  const store = await openStore(t, disk.path, { clock: new VirtualClock() });
  await makeImage(store, { files: FILES, name: 'app' });
  disk.losePower();
  await store[Symbol.asyncDispose]();
  disk.boot();
  t.is(await contentIn(await openStore(t, disk.path)), CONTENT);
});

test('power loss: a layer that is recorded as complete is whole', async (t) => {
  const disk = losingDisk(t);
  const store = await openStore(t, disk.path);
  await makeImage(store, { files: FILES, name: 'app' });
  await waitFor('the layer is recorded', () => existsSync(`${treeOf(store)}.json`));
  await syncToDisk(`${treeOf(store)}.json`);
  disk.losePower();
  await store[Symbol.asyncDispose]();
  disk.boot();
  t.is(readFileSync(join(treeOf(store), 'bin/app'), 'utf8'), CONTENT);
});

for (const bytes of [0, 4_096])
  test(`power loss: a file that an older release left with ${bytes} bytes is unpacked again`, async (t) => {
    const { root, file } = await olderStore(t);
    truncateSync(file, bytes);
    t.is(await contentIn(await openStore(t, root)), CONTENT);
  });

test('power loss: a whole layer of an older release is kept, and checked only once', async (t) => {
  const { root, file } = await olderStore(t);
  writeFileSync(file, CONTENT.toUpperCase());
  const store = await openStore(t, root);
  t.is(await contentIn(store), CONTENT.toUpperCase());
  await store[Symbol.asyncDispose]();
  const again = await openStore(t, root);
  t.true(again.layerStore.isUnpacked(again.find('app').chain[0] ?? ''));
});

test('power loss: an image whose layer and blob are damaged counts as missing', async (t) => {
  const { root, file, blob } = await olderStore(t);
  truncateSync(file);
  writeFileSync(blob, Buffer.alloc(statSync(blob).size, 1));
  const store = await openStore(t, root);
  await t.throwsAsync(contentIn(store), { message: /is damaged; pull, load or build the image again$/ });
  t.false(store.isComplete(store.find('app')));
});

test('power loss: an image with a short blob counts as missing', async (t) => {
  const { root, blob } = await olderStore(t);
  truncateSync(blob, 10);
  const store = await openStore(t, root);
  t.false(store.isComplete(store.find('app')));
});

test('power loss: a cache mount that a build was writing is emptied', async (t) => {
  const disk = losingDisk(t);
  const request = { id: 'go', sharing: 'shared' } as const;
  const use = async (): Promise<string> => {
    const caches = new CacheFolders(disk.path, { clock: new VirtualClock() });
    return (await caches.use([request], new AbortController().signal)).paths.join();
  };
  const path = await use();
  writeFileSync(join(path, 'object'), CONTENT);
  await syncToDisk(path);
  disk.losePower();
  disk.boot();
  t.is(statSync(join(path, 'object')).size, 0);
  t.deepEqual(readdirSync(await use()), []);
});

test('crash: the tree of a running container is kept while its layer is unpacked again', async (t) => {
  const { root, file } = await olderStore(t);
  const mounted = openSync(file, 'r');
  t.teardown(() => closeSync(mounted));
  rmSync(`${join(file, '../..')}.json`);
  const store = await openStore(t, root);
  store.hold(store.resolve('app'), 'container');
  await store.collect();
  t.is(await contentIn(store), CONTENT);
  await store[Symbol.asyncDispose]();
  t.is(fstatSync(mounted).nlink, 1);
  const again = await openStore(t, root);
  await again.collect();
  await again[Symbol.asyncDispose]();
  t.is(fstatSync(mounted).nlink, 0);
});
