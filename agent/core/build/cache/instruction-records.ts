import { hexOf } from '#proto/image/digest.ts';
import type { ImageStore } from '../../image/image-store.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { createdMs } from '../../image/list.ts';
import type { CacheRecord } from './records.ts';

/** Length of BuildKit's ids, so that the columns of its clients fit. */
const ID_LENGTH = 25;

export interface InstructionRecord extends CacheRecord {
  readonly image: StoredImage;
}

/** Returns the cached instructions of builds: the images that only the builder sees, each with the size of its own layer. */
export function instructionRecords(store: ImageStore): InstructionRecord[] {
  const images = store.table.images().filter(({ removed }) => !removed);
  const instructions = images.filter(({ hidden }) => hidden);
  const shared = new Set(images.filter(({ hidden }) => !hidden).flatMap(({ chain }) => chain));
  const byHistory = new Map(
    instructions.map((instruction) => [historyKey(instruction, historyOf(instruction).length), instruction]),
  );
  const made = new Set(
    instructions.flatMap((instruction) =>
      instruction.cacheKey === undefined ? [] : instruction.chain.slice(-1),
    ),
  );
  return instructions.map((image) => {
    const last = historyOf(image).at(-1);
    const top = image.chain.at(-1);
    // The image of a finished stage repeats the layer of its last instruction.
    const isRepeated = last?.empty_layer === true || (image.cacheKey === undefined && top && made.has(top));
    const layer = isRepeated ? undefined : top;
    const parent = parentOf(image, byHistory);
    return {
      image,
      id: recordId(image),
      kind: 'regular',
      description: last?.created_by ?? '',
      bytes: layer === undefined ? 0 : (store.layerStore.get(layer)?.size ?? 0),
      createdAtMs: createdMs(image),
      usedAtMs: image.usedAtMs,
      useCount: image.useCount ?? 0,
      parents: parent ? [recordId(parent)] : [],
      inUse: isUsed(store, image),
      shared: top === undefined || shared.has(top),
    };
  });
}

/** True if a running build, a container, a name or a service needs the image. */
export function isUsed({ leases, users, table }: ImageStore, { id }: StoredImage): boolean {
  const isNamed = table.namesOf(id).length > 0 || table.keptFor(id) !== undefined;
  return leases.has(id) || users.containersOf(id).length > 0 || isNamed;
}

function recordId({ id }: StoredImage): string {
  return hexOf(id).slice(0, ID_LENGTH);
}

function historyOf({ config }: StoredImage): NonNullable<StoredImage['config']['history']> {
  return config.history ?? [];
}

/** Returns a key for the first `length` instructions of an image. The last instruction's time and command suffice to identify them. */
function historyKey(image: StoredImage, length: number): string {
  return `${length} ${JSON.stringify(historyOf(image)[length - 1])}`;
}

/** Returns the cached instruction that the image was built on: the instruction whose history is the longest prefix of the image's. */
function parentOf(image: StoredImage, byHistory: ReadonlyMap<string, StoredImage>): StoredImage | undefined {
  for (let length = historyOf(image).length - 1; length > 0; length -= 1) {
    const found = byHistory.get(historyKey(image, length));
    if (found) return found;
  }
  return undefined;
}
