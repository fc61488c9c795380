import type { StoredImage } from '../../image/image-table.ts';
import type { Images } from '../../image/images.ts';
import { type Descriptor, ociLayerOf, parseImageConfig } from '../../image/oci.ts';
import type { PortableInstruction } from '../../image/portable-instruction.ts';
import type { ProgressSink } from '../../image/progress.ts';
import type { ContentSource } from '../../image/transfer/source.ts';

/** The instructions of one cache, and where the layers come from. */
export interface ImportedCache {
  readonly instructions: readonly PortableInstruction[];
  readonly source: ContentSource;
}

/** The base image of an instruction's stage, and the number of layers that the instruction's result has. */
interface InstructionPlace {
  readonly origin: StoredImage | undefined;
  readonly layers: number;
}

interface Modules {
  readonly images: Images;
  readonly signal: AbortSignal;
  /** Called with the reason why a cached instruction could not be used. */
  readonly onFailure: (error: unknown) => void;
}

/** The caches that a client named with `--cache-from`. Layers are fetched when a build needs them. */
export class ImportedCaches {
  readonly #instructions: ReadonlyMap<
    string,
    { readonly instruction: PortableInstruction; readonly source: ContentSource }
  >;
  readonly #modules: Modules;

  constructor(caches: readonly ImportedCache[], modules: Modules) {
    this.#modules = modules;
    // If several caches have the same instruction, the first cache wins.
    const entries = caches.flatMap(({ instructions, source }) =>
      instructions.map((instruction) => [instruction.key, { instruction, source }] as const),
    );
    this.#instructions = new Map(entries.reverse());
  }

  /** Returns the result of an instruction; undefined if no cache has it complete and undamaged. */
  async find(key: string, place: InstructionPlace, progress: ProgressSink): Promise<StoredImage | undefined> {
    const found = this.#instructions.get(key);
    if (!found) return undefined;
    const { images, signal, onFailure } = this.#modules;
    try {
      if (!fits(found.instruction, place)) return undefined;
      // A cache does not contain the layers of base images.
      const below = (place.origin?.content.layers ?? []).map(ociLayerOf);
      const own = found.instruction.layers.slice(below.length);
      const source = confirmingOnly(found.source, own);
      return await images.fetchInstruction(
        { ...found.instruction, layers: [...below, ...own] },
        { source, progress, signal },
      );
    } catch (error) {
      signal.throwIfAborted();
      onFailure(error);
      return undefined;
    }
  }
}

/** True if the instruction has the expected number of layers, and begins with those of its base image. */
function fits({ config }: PortableInstruction, { origin, layers: count }: InstructionPlace): boolean {
  const below = origin?.config.rootfs.diff_ids ?? [];
  const layers = parseImageConfig(Buffer.from(config)).rootfs.diff_ids;
  return layers.length === count && below.every((diffId, index) => layers[index] === diffId);
}

/** Returns the source in a form that confirms these blobs, whichever it is asked for. It may be an instance of a class. */
function confirmingOnly(source: ContentSource, blobs: readonly Descriptor[]): ContentSource {
  return {
    ...source,
    document: (...args) => source.document(...args),
    blob: (...args) => source.blob(...args),
    confirm: async (_asked, signal) => await source.confirm?.(blobs, signal),
  };
}
