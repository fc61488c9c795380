import type { Digest } from '#proto/image/digest.ts';

/** Protects content from garbage collection until the lease is disposed. Use it with `using`. */
export interface ContentLease extends Disposable {
  /** Adds digests of blobs, chain ids of layers or ids of images. They need not exist yet. */
  add(...digests: readonly Digest[]): void;
}

/** The content leases of all running operations. They are kept only in memory, as no operation survives a restart. */
export class ContentLeases {
  readonly #held = new Set<Set<Digest>>();

  take(...digests: readonly Digest[]): ContentLease {
    const leased = new Set(digests);
    this.#held.add(leased);
    return {
      add: (...more) => {
        for (const digest of more) leased.add(digest);
      },
      [Symbol.dispose]: () => void this.#held.delete(leased),
    };
  }

  has(digest: Digest): boolean {
    return [...this.#held].some((digests) => digests.has(digest));
  }

  all(): Digest[] {
    return [...this.#held].flatMap((digests) => [...digests]);
  }
}

/** Records which containers use which images. The engine reports all its containers at each start. */
export class ImageUsers {
  readonly #containers = new Map<Digest, Set<string>>();

  /** Adding the same container twice has no further effect. */
  add(image: Digest, holder: string): void {
    this.#containers.getOrInsertComputed(image, () => new Set()).add(holder);
  }

  /** Returns true if this was the last container of the image. */
  remove(image: Digest, holder: string): boolean {
    const holders = this.#containers.get(image);
    if (!holders?.delete(holder) || holders.size > 0) return false;
    return this.#containers.delete(image);
  }

  /** Returns the ids of the containers that use the image. */
  containersOf(image: Digest): string[] {
    return [...(this.#containers.get(image) ?? [])];
  }
}
