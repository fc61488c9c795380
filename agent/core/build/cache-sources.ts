import type { ImageTable, StoredImage } from '../image/image-table.ts';
import type { HistoryEntry } from '../image/oci.ts';
import type { NewLayer } from '../image/write.ts';

/** A build instruction found in the history of a `--cache-from` image. */
export interface CachedInstruction {
  readonly image: StoredImage;
  readonly history: HistoryEntry;
  readonly layer: NewLayer | undefined;
  /** True if the instruction is the image's last one. The image itself is then the result of the instruction. */
  readonly isLast: boolean;
}

/**
 * Finds build instructions in the images named by `--cache-from`, which may have been built elsewhere. An instruction matches if its
 * command and all earlier instructions are equal. The history contains the content hash of COPY and ADD instructions.
 */
export class CacheSources {
  readonly #table: ImageTable;
  readonly #isLimited: boolean;
  #images: readonly StoredImage[];

  /**
   * `images`: undefined without `--cache-from`. An empty list means that images were named but none exists; then no
   * cached instruction is used.
   */
  constructor(table: ImageTable, images: readonly StoredImage[] | undefined) {
    this.#table = table;
    this.#isLimited = images !== undefined;
    this.#images = images ?? [];
  }

  /**
   * Returns whether a cached local instruction may be reused: always without `--cache-from`, otherwise only if a named image
   * was built on it.
   */
  allows(image: StoredImage): boolean {
    if (!this.#isLimited) return true;
    return this.#images.some((source) => {
      for (let at: StoredImage | undefined = source; at; at = this.#parentOf(at))
        if (at.id === image.id) return true;
      return false;
    });
  }

  #parentOf({ parent }: StoredImage): StoredImage | undefined {
    return parent === undefined ? undefined : this.#table.get(parent);
  }

  /**
   * Searches the images for the instruction that follows `base` and has this command. After the first match, only the matching
   * image is searched.
   */
  instruction(base: StoredImage | undefined, command: string): CachedInstruction | undefined {
    for (const image of this.#images) {
      const found = findInstructionInHistory(image, base, command);
      if (!found) continue;
      this.#images = [image];
      return found;
    }
    return undefined;
  }
}

function findInstructionInHistory(
  image: StoredImage,
  base: StoredImage | undefined,
  command: string,
): CachedInstruction | undefined {
  const [done, wanted] = [image.config.history ?? [], base?.config.history ?? []];
  const history = done[wanted.length];
  if (history?.created_by !== command || !beginsWith(done, wanted)) return undefined;
  const [layers, below] = [image.config.rootfs.diff_ids, base?.config.rootfs.diff_ids ?? []];
  if (!beginsWith(layers, below)) return undefined;
  const isLast = done.length === wanted.length + 1;
  if (history.empty_layer === true) return { image, history, layer: undefined, isLast };
  const [diffId, descriptor] = [layers[below.length], image.content.layers[below.length]];
  if (diffId === undefined || descriptor === undefined) return undefined;
  return { image, history, layer: { diffId, descriptor }, isLast };
}

function beginsWith(list: readonly unknown[], beginning: readonly unknown[]): boolean {
  if (list.length < beginning.length) return false;
  return beginning.every((item, index) => JSON.stringify(item) === JSON.stringify(list[index]));
}
