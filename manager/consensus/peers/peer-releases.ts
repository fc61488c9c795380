import { whyNoNeighbour } from '#proto/types/version.ts';

/** The releases of the other managers. One that is too far from this release would read the log differently. */
export class PeerReleases {
  /** By node id. */
  #stored: ReadonlyMap<string, string> = new Map();
  readonly #announced = new Map<string, string>();

  /** Sets the releases that the store has. They count for managers that announce none, as those up to 0.6.0. */
  setStored(releases: ReadonlyMap<string, string>): void {
    this.#stored = releases;
  }

  /** `release` is empty if the manager has named none. */
  announce(nodeId: string, release: string): void {
    if (release === '') this.#announced.delete(nodeId);
    else this.#announced.set(nodeId, release);
  }

  /** Returns why no messages may be exchanged with a manager. */
  whyRefused(nodeId: string): string | undefined {
    return whyNoNeighbour(`manager ${nodeId}`, this.#announced.get(nodeId) ?? this.#stored.get(nodeId));
  }
}
