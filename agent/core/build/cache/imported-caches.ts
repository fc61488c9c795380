import type { StoredImage } from '../../image/image-table.ts';
import type { Images } from '../../image/images.ts';
import { type Descriptor, ociLayerOf, parseImageConfig } from '../../image/oci.ts';
import type { PortableStep } from '../../image/portable-step.ts';
import type { ProgressSink } from '../../image/progress.ts';
import type { ContentSource } from '../../image/transfer/source.ts';

/** The steps of one cache, and where the layers come from. */
export interface ImportedCache {
  readonly steps: readonly PortableStep[];
  readonly source: ContentSource;
}

/** The base image of a step's stage, and the number of layers that the step's result has. */
interface StepPlace {
  readonly origin: StoredImage | undefined;
  readonly layers: number;
}

interface Modules {
  readonly images: Images;
  readonly signal: AbortSignal;
  /** Called with the reason why a cached step could not be used. */
  readonly onFailure: (error: unknown) => void;
}

/** The caches that a client named with `--cache-from`. Layers are fetched when a build needs them. */
export class ImportedCaches {
  readonly #steps: ReadonlyMap<string, { readonly step: PortableStep; readonly source: ContentSource }>;
  readonly #modules: Modules;

  constructor(caches: readonly ImportedCache[], modules: Modules) {
    this.#modules = modules;
    // If several caches have the same step, the first cache wins.
    const entries = caches.flatMap(({ steps, source }) =>
      steps.map((step) => [step.key, { step, source }] as const),
    );
    this.#steps = new Map(entries.reverse());
  }

  /** Returns the result of a step; undefined if no cache has it complete and undamaged. */
  async find(key: string, place: StepPlace, progress: ProgressSink): Promise<StoredImage | undefined> {
    const found = this.#steps.get(key);
    if (!found) return undefined;
    const { images, signal, onFailure } = this.#modules;
    try {
      if (!fits(found.step, place)) return undefined;
      // A cache does not contain the layers of base images.
      const below = (place.origin?.content.layers ?? []).map(ociLayerOf);
      const own = found.step.layers.slice(below.length);
      const source = confirmingOnly(found.source, own);
      return await images.fetchStep(
        { ...found.step, layers: [...below, ...own] },
        { source, progress, signal },
      );
    } catch (error) {
      signal.throwIfAborted();
      onFailure(error);
      return undefined;
    }
  }
}

/** True if the step has the expected number of layers, and begins with those of its base image. */
function fits({ config }: PortableStep, { origin, layers: count }: StepPlace): boolean {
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
