import type { Clock } from '#proto/base/clock.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { FetchLease } from '../../engine.ts';

/** A fetch lease without a coordinator: its calls have no effect. */
export const NOOP_LEASE: FetchLease = { renew: () => undefined, fail: () => undefined };

/**
 * A fetch lease expires unless it is renewed within this time: the holder may have failed, or the registry may have stalled.
 */
export const FETCH_LEASE_MS = 10_000;
/** If the lease holders have not completed the blob after this time, one more node may fetch it. */
const SLOW_MS = 60_000;
const EXTRA_HOLDERS_MAX = 2;
/** Maximum number of lease holders for a blob, regardless of earlier failures. */
const HOLDERS_MAX = 64;
/** Failures for a blob are forgotten if no node requests it for this time. */
const FAILURES_KEPT_MS = 60_000;
/** Maximum number of blobs with leases or failures. Beyond it, the least recently requested blob is forgotten. */
const BLOBS_MAX = 10_000;

export interface FetchLeaseReply {
  readonly granted: boolean;
  /** Ids of the nodes that hold a lease for the blob. */
  readonly fetching: readonly string[];
}

interface BlobLeases {
  /** Expiry time of each lease in monotonic milliseconds, by node id. */
  readonly expiries: Map<string, number>;
  /** Start of the first current lease, in monotonic milliseconds. */
  sinceMs: number;
  requestedAtMs: number;
  failures: number;
}

/**
 * Decides which nodes may download a blob from a registry. A coordinator node runs this for the cluster. At first one
 * node gets a lease; each failure doubles the number, so that a broken node, or one without access to the registry,
 * delays the others only briefly.
 */
export class FetchLeases {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #blobs = new Map<Digest, BlobLeases>();

  constructor(modules: { readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#clock = modules.clock;
  }

  /** Handles a lease request, or a report that a lease holder's download failed. */
  request(
    { digest, failed }: { readonly digest: Digest; readonly failed: boolean },
    nodeId: string,
  ): FetchLeaseReply {
    if (!failed) return this.acquire(digest, nodeId);
    this.fail(digest, nodeId);
    return { granted: false, fetching: [] };
  }

  /**
   * Grants or renews a lease if the blob's limit allows it. A lease holder must call this again before the lease
   * expires.
   */
  acquire(digest: Digest, nodeId: string): FetchLeaseReply {
    const nowMs = this.#clock.monotonicMs();
    const blob = this.#currentLeases(digest, nowMs);
    const { expiries } = blob;
    const slowMore = Math.min(EXTRA_HOLDERS_MAX, Math.floor((nowMs - blob.sinceMs) / SLOW_MS));
    const atOnceMax = Math.min(HOLDERS_MAX, 2 ** blob.failures) + slowMore;
    const granted = expiries.has(nodeId) || expiries.size < atOnceMax;
    if (granted) expiries.set(nodeId, nowMs + FETCH_LEASE_MS);
    return { granted, fetching: [...expiries.keys()] };
  }

  /** Ends the lease of a node that could not fetch the blob. */
  fail(digest: Digest, nodeId: string): void {
    const blob = this.#blobs.get(digest);
    if (blob?.expiries.delete(nodeId)) blob.failures += 1;
  }

  /** Returns the leases of a blob after removing the expired ones. */
  #currentLeases(digest: Digest, nowMs: number): BlobLeases {
    const blob = this.#blobs.get(digest) ?? {
      expiries: new Map(),
      sinceMs: nowMs,
      requestedAtMs: nowMs,
      failures: 0,
    };
    for (const [nodeId, untilMs] of blob.expiries) if (untilMs <= nowMs) blob.expiries.delete(nodeId);
    if (nowMs - blob.requestedAtMs >= FAILURES_KEPT_MS) blob.failures = 0;
    if (blob.expiries.size === 0) blob.sinceMs = nowMs;
    blob.requestedAtMs = nowMs;
    // Move the blob to the end of the map: the first entry is forgotten first.
    this.#blobs.delete(digest);
    this.#blobs.set(digest, blob);
    if (this.#blobs.size > BLOBS_MAX) this.#blobs.delete([...this.#blobs.keys()][0] as Digest);
    return blob;
  }
}
