import type { Digest } from '#proto/image/digest.ts';
import type { ContentLease } from '../image/content-leases.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { BuildCache, StepResult } from './cache/build-cache.ts';
import type { StageLayers } from './cache/stage-layers.ts';

/** The results of a build's steps. Until disposal, they and all other images of the build are safe from cache pruning. */
export class StepResults implements Disposable {
  /** By cache key. */
  readonly images = new Map<string, StoredImage>();
  /** The finished BuildKit stages, by the id of their image. */
  readonly stages = new Map<Digest, StageLayers>();
  /** The cache mounts that `--no-cache` has emptied. Later steps of the build keep their new content. */
  readonly emptiedCaches = new Set<string>();
  /** Protects images from garbage collection. */
  readonly lease: ContentLease;
  readonly #steps = new Map<string, Promise<StepResult>>();
  #isReleased = false;

  constructor(cache: Pick<BuildCache, 'lease'>) {
    this.lease = cache.lease();
  }

  add(key: string, image: StoredImage): void {
    this.lease.add(image.id);
    this.images.set(key, image);
  }

  /** Calls `work` for the first step with this name. Equal steps of other stages and platforms share its result. */
  once(name: string, work: () => Promise<StepResult>): Promise<StepResult> {
    const result = this.#steps.get(name) ?? work();
    this.#steps.set(name, result);
    return result;
  }

  /** May be called more than once. */
  [Symbol.dispose](): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.lease[Symbol.dispose]();
  }
}
