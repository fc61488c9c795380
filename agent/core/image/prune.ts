import { inBatches } from '#proto/base/batches.ts';
import { codeOf } from '#proto/base/errors.ts';
import { type Filters, flagFilter } from '#proto/http/filters.ts';
import type { Digest } from '#proto/image/digest.ts';
import { familiarName, parseReference } from '#proto/image/reference.ts';
import type { ImageStore } from './image-store.ts';
import type { ImageName, StoredImage } from './image-table.ts';
import { createdMs, labelTest, untilMs } from './list.ts';
import { findName } from './lookup.ts';
import { BUILDKIT_COMMENT } from './oci.ts';
import { isDigestName, type Removal, removeImage } from './remove.ts';

/** Each image holds the event loop while its blobs and layers move to the trash. */
const REMOVED_AT_ONCE = 64;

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
  const before = contentBytes(store);
  const chosen = store.table
    .images()
    .filter((image) => !image.removed && !image.hidden && wanted(image) && createdMs(image) <= until);
  const removals = await removeUnusedOf(
    store,
    chosen,
    (image) => !danglingOnly || isUntaggedLeaf(store, image),
  );
  for (const image of danglingOnly ? [] : chosen) {
    const isHeld = store.leases.has(image.id) || store.table.keptFor(image.id) !== undefined;
    if (!isHeld && isUsed(store, image)) await pruneNames(store, image, removals);
  }
  await store.collect();
  const bytes = Math.max(0, before - contentBytes(store));
  store.event('prune', '', { reclaimed: String(bytes) });
  return { removals, bytes };
}

/** Removes the images that are unused and wanted when it is their turn. */
async function removeUnusedOf(
  store: ImageStore,
  images: readonly StoredImage[],
  isWanted: (image: StoredImage) => boolean,
): Promise<Removal[]> {
  const removals: Removal[] = [];
  for (const batch of inBatches(images, REMOVED_AT_ONCE, () => 1)) {
    // An earlier batch may have removed an image as a parent.
    const present = batch.flatMap(({ id }) => store.table.get(id) ?? []);
    const unused = present.filter((image) => !image.removed && !isUsed(store, image) && isWanted(image));
    if (unused.length > 0) removals.push(...(await removeTogether(store, unused)));
  }
  return removals;
}

/** What happens to one image. An image with children only loses its names. */
interface Step {
  readonly image: StoredImage;
  readonly names: readonly ImageName[];
  readonly isDeleted: boolean;
}

/** Saves the table and collects garbage once for all images: each of the two takes time for every image of the store. */
async function removeTogether(store: ImageStore, images: readonly StoredImage[]): Promise<Removal[]> {
  const steps = stepsOf(store, images);
  if (steps.length === 0) return [];
  await store.table.change((edit) => {
    for (const { image, names, isDeleted } of steps) {
      for (const { name } of names) edit.removeName(name);
      if (isDeleted) edit.remove(image.id);
    }
  });
  for (const { image, names, isDeleted } of steps) {
    for (const _ of names) store.event('untag', image.id, { name: image.id });
    if (isDeleted) store.event('delete', image.id, { name: image.id });
  }
  const layers = new Set((await store.collect()).layers);
  // A layer is listed with the last image that had it.
  const lastUsers = new Map(
    steps.flatMap(({ image, isDeleted }) => (isDeleted ? image.chain.map((id) => [id, image] as const) : [])),
  );
  return steps.flatMap(({ image, names, isDeleted }) => {
    const own = image.chain.filter((id) => layers.has(id) && lastUsers.get(id) === image).reverse();
    const deleted = isDeleted ? [image.id, ...own] : [];
    return [
      ...names.map((name) => ({ Untagged: familiarOf(name) })),
      ...deleted.map((Deleted) => ({ Deleted })),
    ];
  });
}

/** Plans the removal of unused images, and of the parents that are left without a name, a child or a use. */
function stepsOf(store: ImageStore, images: readonly StoredImage[]): Step[] {
  const { table } = store;
  const steps: Step[] = [];
  const [untagged, deleted] = [new Set<Digest>(), new Set<Digest>()];
  const isLeaf = (id: Digest): boolean => table.children(id).every((child) => deleted.has(child.id));
  const isLeftOver = (image: StoredImage): boolean =>
    !image.removed &&
    (untagged.has(image.id) || table.namesOf(image.id).length === 0) &&
    !isUsed(store, image) &&
    isLeaf(image.id);
  for (const first of images) {
    const names = table.namesOf(first.id);
    untagged.add(first.id);
    if (names.length > 0) steps.push({ image: first, names, isDeleted: false });
    let image: StoredImage | undefined = first;
    while (image !== undefined && !deleted.has(image.id) && isLeftOver(image)) {
      deleted.add(image.id);
      steps.push({ image, names: [], isDeleted: true });
      image = image.parent === undefined ? undefined : table.get(image.parent);
    }
  }
  return steps;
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
  await removeUnusedOf(store, [image], (each) => isUntaggedLeaf(store, each));
}

function isUntaggedLeaf({ table }: ImageStore, { id }: StoredImage): boolean {
  return table.children(id).length === 0 && table.namesOf(id).every(isDigestName);
}

/** Removes the images of classic build instructions that no named image is based on. */
export async function pruneClassicInstructions(store: ImageStore): Promise<Pruned> {
  const before = contentBytes(store);
  const steps = store.table
    .images()
    .filter((image) => image.cacheKey !== undefined && !image.hidden && !isByBuildkit(image));
  const removals = await removeUnusedOf(store, steps, (image) => isUntaggedLeaf(store, image));
  return { removals, bytes: Math.max(0, before - contentBytes(store)) };
}

/** True if BuildKit built the image. Even without a name, such an image is a build result, not a cached instruction. */
function isByBuildkit({ config }: StoredImage): boolean {
  return config.history?.at(-1)?.comment === BUILDKIT_COMMENT;
}
