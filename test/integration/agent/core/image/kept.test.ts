import { randomBytes } from 'node:crypto';
import test, { type ExecutionContext } from 'ava';
import { BuildCache } from '#agent/core/build/cache/build-cache.ts';
import { KeptImages } from '#agent/core/image/cluster/kept-images.ts';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { MEDIA_TYPES } from '#agent/core/image/oci.ts';
import { pruneClassicInstructions, pruneImages } from '#agent/core/image/prune.ts';
import { removeImage } from '#agent/core/image/remove.ts';
import { putLeased } from '#agent/core/image/write.ts';
import type { DiskCleanupSetting } from '#deploy/node/config/disk-cleanup.ts';
import { DiskCleanup } from '#deploy/node/data-root/cleanup.ts';
import { nullLog } from '#proto/base/log.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { parseReference } from '#proto/image/reference.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { ContentCluster } from './content-cluster.ts';
import { makeImage, openStore } from './support.ts';

const ALL = new Map([['dangling', ['false']]]);
const FILE_BYTES = 100_000;

/** The managers as one node sees them: the references in `used` are those of the service `web`. */
function connect(kept: KeptImages): { readonly used: Set<string>; isReachable: boolean } {
  const managers = { used: new Set<string>(), isReachable: true };
  kept.connect(async (digests) => {
    if (!managers.isReachable) throw new Error('no manager answers');
    return [...managers.used]
      .map((reference) => ({
        digest: reference.replace(/.*@/, ''),
        references: [reference],
        usedBy: 'service web',
      }))
      .filter(({ digest }) => digests.includes(digest));
  });
  return managers;
}

function build(store: ImageStore, more: { name?: string; cacheKey?: string } = {}): Promise<StoredImage> {
  return makeImage(store, { files: [{ name: 'file', content: randomBytes(FILE_BYTES) }], ...more });
}

function referenceOf({ manifest }: StoredImage): string {
  return `app:latest@${manifest.digest}`;
}

async function prune(store: ImageStore, kept: KeptImages): Promise<string[]> {
  await kept.tryRefresh();
  await pruneImages(store, ALL);
  await pruneClassicInstructions(store);
  return store.table.images().map(({ id }) => id);
}

test('kept images: no prune takes them or their tags, from the start of their use to its end', async (t) => {
  const store = await openStore(t);
  const kept = new KeptImages(store);
  const { used } = connect(kept);
  await build(store, { name: 'app' });
  const images = [await build(store, { name: 'app', cacheKey: 'step' }), await build(store, { name: 'app' })];
  for (const image of images) used.add(referenceOf(image));
  t.deepEqual(
    await prune(store, kept),
    images.map(({ id }) => id),
  );
  t.is(store.resolve('app'), images[1]?.id as string);
  used.clear();
  t.deepEqual(await prune(store, kept), []);
});

test('kept images: rmi of the tag only untags, and rmi of the id names the users', async (t) => {
  const store = await openStore(t);
  const kept = new KeptImages(store);
  const image = await build(store, { name: 'app' });
  connect(kept).used.add(referenceOf(image));
  await kept.refresh();
  const opts = { force: true, prune: true };
  t.deepEqual(await removeImage(store, 'app', opts), [{ Untagged: 'app:latest' }]);
  await t.throwsAsync(removeImage(store, image.id, opts), {
    message: /\(cannot be forced\) - image is in no registry, and is kept for service web$/,
  });
});

test('kept images: an image that was pushed under the name in use is not kept', async (t) => {
  const store = await openStore(t);
  const kept = new KeptImages(store);
  const image = await build(store, { name: 'app' });
  await store.setName(parseReference(`app@${image.manifest.digest}`), { image });
  connect(kept).used.add(referenceOf(image));
  t.deepEqual(await prune(store, kept), []);
});

test('kept images: after managers gave no answer, the next removals do not wait for them again', async (t) => {
  const clock = new VirtualClock();
  const store = await openStore(t, undefined, { clock });
  const kept = new KeptImages(store);
  await build(store, { name: 'app' });
  const managers = connect(kept);
  const tryAfterOutage = async (meanwhile: () => Promise<unknown>): Promise<boolean> => {
    managers.isReachable = false;
    t.false(await kept.tryRefresh());
    managers.isReachable = true;
    await meanwhile();
    return await kept.tryRefresh();
  };
  t.true(await tryAfterOutage(() => clock.advance(10_000)));
  t.true(await tryAfterOutage(() => kept.refresh()), 'the leader has called');
  t.false(await tryAfterOutage(() => clock.advance(1_000)));
});

test('kept images: a copy has all platforms, and stays without its name, managers and across a restart', async (t) => {
  const cluster = new ContentCluster();
  const [a, b] = [await cluster.add(t, 'a:1'), await cluster.add(t, 'b:1')];
  const [image, other] = [await build(a.store), await build(a.store)];
  const manifests = [
    { ...image.manifest, platform: HOST_PLATFORM },
    { ...other.manifest, platform: { os: 'linux', architecture: 's390x' } },
  ];
  const mediaType = MEDIA_TYPES.ociIndex;
  const index = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, manifests }));
  using lease = a.store.lease();
  const reference = `app@${await putLeased(a.store, index, lease)}`;
  await b.images.keepCopy(reference);
  await removeImage(b.store, reference, { force: true, prune: true });
  await b.store[Symbol.asyncDispose]();

  const store = await openStore(t, b.store.root);
  const kept = new KeptImages(store);
  connect(kept).isReachable = false;
  await prune(store, kept);
  await new BuildCache({ rules: [] }, { ...store.modules, store }, []).prune({ all: true });
  t.is(store.resolve(reference), image.id);
  t.true(other.content.layers.every(({ digest }) => store.blobs.has(digest)));
  await kept.releaseAll();
  t.deepEqual(await prune(store, kept), []);
});

/** A node whose disk has room for ten images: each takes twice FILE_BYTES, packed and unpacked. */
async function openDisk(t: ExecutionContext, setting: DiskCleanupSetting) {
  const clock = new VirtualClock();
  const store = await openStore(t, undefined, { clock });
  const kept = new KeptImages(store);
  const diskBytes = 20 * FILE_BYTES;
  const measure = () => ({
    diskBytes,
    freeBytes: diskBytes - 2 * FILE_BYTES * store.layerStore.all().length,
  });
  const cache = new BuildCache({ rules: [] }, { store, clock, log: nullLog }, []);
  const reserve = { freeDiskSpace: (): void => undefined };
  const cleanup = new DiskCleanup(
    { setting, removesBuildCache: true },
    { images: { store, kept }, cache, reserve, measure, clock, log: nullLog },
  );
  const labels = new Map<string, string>();
  /** Adds an image and lets two minutes pass. By its label it is a task's, build cache, tagged, or an untagged build. */
  const add = async (label: string): Promise<StoredImage> => {
    const image = await build(store, label === 'tagged' ? { name: label } : {});
    if (label.startsWith('task'))
      await store.setName(parseReference(`app@${image.manifest.digest}`), { image });
    if (label === 'cache') await store.table.change((edit) => edit.put({ ...image, hidden: true }));
    labels.set(image.id, label);
    await clock.advance(120_000);
    return image;
  };
  const left = (): string =>
    store.table
      .images()
      .map(({ id }) => labels.get(id))
      .join(' ');
  return { store, kept, clock, cleanup, add, left };
}

test('disk clean-up: below the mark, images and build cache go in the order of their last use, up to the target', async (t) => {
  const { store, kept, clock, cleanup, add, left } = await openDisk(t, {
    minFreeSpace: '45%',
    targetFreeSpace: '60%',
  });
  connect(kept);
  const first = await add('task1');
  for (const label of ['build', 'cache', 'task2', 'task3']) await add(label);
  store.noteUse(first.id);
  await clock.advance(120_000);
  await cleanup.check();
  t.is(left(), 'task1 build cache task2 task3', 'half of the disk is free');
  await add('task4');
  await add('task5');
  t.true(await cleanup.check());
  t.is(left(), 'task1 task3 task4 task5');
  t.deepEqual(cleanup.removed, { images: 2, cacheRecords: 1 });
});

test('disk clean-up: images with a tag, a container, a service or a recent use stay', async (t) => {
  const { store, kept, cleanup, add, left } = await openDisk(t, { minFreeSpace: '100%' });
  const { used } = connect(kept);
  for (const label of ['tagged', 'build', 'task']) await add(label);
  used.add(referenceOf(await add('kept')));
  store.hold((await add('task-running')).id, 'container');
  store.noteUse((await add('task-fetched')).id);
  t.false(await cleanup.check());
  t.is(left(), 'tagged kept task-running task-fetched');
});

test('disk clean-up: no image goes outside a cluster, and no build while managers are unreachable', async (t) => {
  const { kept, cleanup, add, left } = await openDisk(t, { minFreeSpace: '100%' });
  for (const label of ['build', 'task', 'cache']) await add(label);
  await cleanup.check();
  t.is(left(), 'build task');
  connect(kept).isReachable = false;
  await cleanup.check();
  t.is(left(), 'build');
});
