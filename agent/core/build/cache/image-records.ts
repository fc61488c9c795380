import type { Digest } from '#proto/image/digest.ts';
import type { ImageStore } from '../../image/image-store.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { createdMs } from '../../image/list.ts';
import type { CacheRecord } from './records.ts';

/**
 * Describes removable images like records of the build cache, so that `chooseRemovals` orders both together. Shared content
 * counts for the image that was used last, because only its removal frees that content.
 */
export function imageRecords(store: ImageStore, removable: readonly StoredImage[]): CacheRecord[] {
  const leaving = new Set(removable.map(({ id }) => id));
  // A parent without a name goes with its last child.
  const staying = store.table
    .images()
    .filter(({ id, hidden }) => !hidden && !leaving.has(id) && !isUnnamedParent(store, id));
  const counted = new Set(staying.flatMap(contentOf));
  const bytesOf = (digest: Digest): number => {
    if (counted.has(digest)) return 0;
    counted.add(digest);
    return store.layerStore.get(digest)?.size ?? store.blobs.size(digest) ?? 0;
  };
  return removable
    .map((image) => ({ image, usedAtMs: lastUseMs(store, image) }))
    .sort((a, b) => b.usedAtMs - a.usedAtMs)
    .map(({ image, usedAtMs }) => ({
      ...{ id: image.id, kind: 'regular', description: '', createdAtMs: createdMs(image), usedAtMs },
      ...{ useCount: 0, parents: [], inUse: false, shared: false },
      bytes: contentOf(image).reduce((sum, digest) => sum + bytesOf(digest), 0),
    }));
}

/** Returns the chain ids of an image's unpacked layers, and the digests of its compressed ones. */
function contentOf({ chain, content }: StoredImage): Digest[] {
  return [...chain, ...content.layers.map(({ digest }) => digest)];
}

function isUnnamedParent({ table }: ImageStore, id: Digest): boolean {
  return table.children(id).length > 0 && table.namesOf(id).length === 0;
}

/** Without a known use, an image counts from its arrival on this node, or from its build. */
function lastUseMs({ table, lastUses, modules }: ImageStore, image: StoredImage): number {
  const known = [
    lastUses.get(image.id),
    image.usedAtMs,
    ...table.namesOf(image.id).map(({ taggedAtMs }) => taggedAtMs),
  ];
  const times = known.filter((ms) => ms !== undefined);
  if (times.length > 0) return Math.max(...times);
  // The creation time comes from the image, and may lie in the future.
  return createdMs(image) <= modules.clock.wallMs() ? createdMs(image) : 0;
}
