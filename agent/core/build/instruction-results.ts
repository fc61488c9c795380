import type { Digest } from '#proto/image/digest.ts';
import type { ContentLease } from '../image/content-leases.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { BuildCache, InstructionResult } from './cache/build-cache.ts';
import type { StageLayers } from './cache/stage-layers.ts';

/** The results of a build's instructions. Until disposal, they and all other images of the build are safe from cache pruning. */
export class InstructionResults implements Disposable {
  /** By cache key. */
  readonly images = new Map<string, StoredImage>();
  /** The finished BuildKit stages, by the id of their image. */
  readonly stages = new Map<Digest, StageLayers>();
  /** The cache mounts that `--no-cache` has emptied. Later instructions of the build keep their new content. */
  readonly emptiedCaches = new Set<string>();
  /** Protects images from garbage collection. */
  readonly lease: ContentLease;
  readonly #instructions = new Map<string, Promise<InstructionResult>>();
  #isReleased = false;

  constructor(cache: Pick<BuildCache, 'lease'>) {
    this.lease = cache.lease();
  }

  add(key: string, image: StoredImage): void {
    this.lease.add(image.id);
    this.images.set(key, image);
  }

  /** Calls `work` for the first instruction with this name. Equal instructions of other stages and platforms share its result. */
  once(name: string, work: () => Promise<InstructionResult>): Promise<InstructionResult> {
    const result = this.#instructions.get(name) ?? work();
    this.#instructions.set(name, result);
    return result;
  }

  /** May be called more than once. */
  [Symbol.dispose](): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.lease[Symbol.dispose]();
  }
}
