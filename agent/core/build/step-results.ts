import type { ContentLease } from '../image/content-leases.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { BuildCache } from './cache/build-cache.ts';

/** The results of a build's steps. Until disposal, they and all other images of the build are safe from cache pruning. */
export class StepResults implements Disposable {
  /** By cache key. */
  readonly images = new Map<string, StoredImage>();
  /** Protects images from garbage collection. */
  readonly lease: ContentLease;
  #isReleased = false;

  constructor(cache: Pick<BuildCache, 'lease'>) {
    this.lease = cache.lease();
  }

  add(key: string, image: StoredImage): void {
    this.lease.add(image.id);
    this.images.set(key, image);
  }

  /** May be called more than once. */
  [Symbol.dispose](): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.lease[Symbol.dispose]();
  }
}
