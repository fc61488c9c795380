import { codeOf } from '#proto/base/errors.ts';
import { type Filters, flagFilter } from '#proto/http/filters.ts';
import { familiarName, parseReference } from '#proto/image/reference.ts';
import type { ImageStore } from './image-store.ts';
import type { ImageName, StoredImage } from './image-table.ts';
import { createdMs, labelTest, untilMs } from './list.ts';
import { findName } from './lookup.ts';
import { BUILDKIT_COMMENT } from './oci.ts';
import { isDangling, isDigestName, type Removal, removeImage } from './remove.ts';

export interface Pruned {
  readonly removals: Removal[];
  readonly bytes: number;
}

/**
 * `docker image prune`: removes images that have no name and no container. With the filter `dangling=false`, also
 * removes named images without containers, and the spare names of images with containers. Kept images stay, with their names.
 */
export async function pruneImages(store: ImageStore, filters: Filters): Promise<Pruned> {
  const danglingOnly = flagFilter(filters, 'dangling') ?? true;
  const wanted = labelTest(filters);
  const until = untilMs(store, filters);
  const removals: Removal[] = [];
  const before = contentBytes(store);
  for (const image of store.table.images()) {
    const isWanted = !image.removed && !image.hidden && wanted(image) && createdMs(image) <= until;
    if (!isWanted || store.table.keptFor(image.id) !== undefined) continue;
    if (!isUsed(store, image)) await pruneOne(store, image, danglingOnly, removals);
    else if (!danglingOnly && !store.leases.has(image.id)) await pruneNames(store, image, removals);
  }
  await store.collect();
  const bytes = Math.max(0, before - contentBytes(store));
  store.event('prune', '', { reclaimed: String(bytes) });
  return { removals, bytes };
}

async function pruneOne(
  store: ImageStore,
  image: StoredImage,
  danglingOnly: boolean,
  removals: Removal[],
): Promise<void> {
  // Removing an earlier image may have removed this one as its parent.
  if (!store.table.get(image.id)) return;
  const names = store.table.namesOf(image.id);
  const isWanted = danglingOnly
    ? isUntaggedLeaf(store, image)
    : isDangling(store, image.id) || names.length > 0;
  if (!isWanted) return;
  for (const name of names.length > 0 ? names.map(familiarOf) : [image.id]) {
    if (!store.table.get(image.id)) return;
    removals.push(...(await removeUnused(store, name)));
  }
}

/**
 * Removes the tags of a used image in alphabetical order, except those that its containers name. Removal by name refuses the
 * last one.
 */
async function pruneNames(store: ImageStore, { id }: StoredImage, removals: Removal[]): Promise<void> {
  const texts = store.users.containersOf(id).map((container) => store.modules.imageNameOf?.(container) ?? '');
  // Tasks name their image with tag and digest.
  const used = texts.map((text) => findName(store.table, text.replace(/@.*/, ''))?.name);
  for (const name of store.table.namesOf(id)) {
    if (isDigestName(name) || used.includes(name.name)) continue;
    removals.push(...(await removeUnused(store, familiarOf(name))));
  }
}

/** Removes an image, unless it came into use after the selection. */
export async function removeUnused(store: ImageStore, name: string): Promise<Removal[]> {
  try {
    return await removeImage(store, name, { force: false, prune: true });
  } catch (error) {
    if (['CONFLICT', 'NOT_FOUND'].includes(codeOf(error))) return [];
    throw error;
  }
}

function isUsed(store: ImageStore, { id }: StoredImage): boolean {
  const { users, leases, table } = store;
  return users.containersOf(id).length > 0 || leases.has(id) || table.keptFor(id) !== undefined;
}

function familiarOf({ name }: ImageName): string {
  return familiarName(parseReference(name));
}

function contentBytes(store: ImageStore): number {
  return store.layerStore.all().reduce((sum, { size }) => sum + size, 0);
}

/** Returns the images that `docker image prune` would remove: those without a tag, a child image or a use. */
export function unusedDanglingImages(store: ImageStore): StoredImage[] {
  return store.table
    .images()
    .filter(
      (image) => !image.removed && !image.hidden && !isUsed(store, image) && isUntaggedLeaf(store, image),
    );
}

/** Removes one of `unusedDanglingImages`, unless it has got a tag or a use meanwhile. */
export async function maybeRemoveDangling(store: ImageStore, image: StoredImage): Promise<void> {
  if (!isUsed(store, image)) await pruneOne(store, image, true, []);
}

function isUntaggedLeaf({ table }: ImageStore, { id }: StoredImage): boolean {
  return table.children(id).length === 0 && table.namesOf(id).every(isDigestName);
}

/** Removes the images of classic build steps that no named image is based on. */
export async function pruneClassicSteps(store: ImageStore): Promise<Pruned> {
  const removals: Removal[] = [];
  const before = contentBytes(store);
  for (const image of store.table.images()) {
    const isStep = image.cacheKey !== undefined && !image.removed && !image.hidden;
    if (isStep && !isUsed(store, image) && !isByBuildkit(image)) await pruneOne(store, image, true, removals);
  }
  return { removals, bytes: Math.max(0, before - contentBytes(store)) };
}

/** True if BuildKit built the image. Even without a name, such an image is a build result, not a cached step. */
function isByBuildkit({ config }: StoredImage): boolean {
  return config.history?.at(-1)?.comment === BUILDKIT_COMMENT;
}
