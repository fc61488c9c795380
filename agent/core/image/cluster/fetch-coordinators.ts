import { createHash } from 'node:crypto';
import type { Clock } from '#proto/base/clock.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { FetchLease } from '../../engine.ts';
import { FETCH_LEASE_MS, type FetchLeaseReply, type FetchLeases, NOOP_LEASE } from './fetch-leases.ts';

/** Another node of the cluster and the address of its content service. */
export interface Peer {
  readonly nodeId: string;
  /** `host:port`. */
  readonly address: string;
  readonly isWorker?: boolean;
}

export interface FetchCoordinatorsModules {
  readonly dialer: RpcDialer;
  /** This node's id in the cluster. */
  readonly nodeId: () => string;
  /** The fetch leases that this node coordinates. */
  readonly leases: FetchLeases;
  /** Returns the other nodes that are up. */
  readonly peers: () => readonly Peer[];
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Maximum number of coordinators tried for a blob if the preferred ones do not answer. */
const COORDINATORS_MAX = 8;
const ANSWER_MS_MAX = 2_000;
/** Interval between two renewals of a fetch lease during a download. */
const RENEW_MS = FETCH_LEASE_MS / 4;

/** A lease to fetch the blob from the registry, or the ids of the nodes that hold a lease. */
export type FetchDecision = { readonly lease: FetchLease } | { readonly fetching: readonly string[] };

type Coordinator = (failed: boolean, signal?: AbortSignal) => Promise<FetchLeaseReply>;

/**
 * Asks for permission to download a blob from its registry. Rendezvous hashing gives every node the same order of
 * coordinators for a blob. A coordinator only grants leases: it sees no credentials and downloads nothing.
 */
export class FetchCoordinators {
  readonly #modules: FetchCoordinatorsModules;

  constructor(modules: FetchCoordinatorsModules) {
    this.#modules = modules;
  }

  /** Asks the first reachable coordinator for a fetch lease. If none answers, this node may fetch without a lease. */
  async acquire(digest: Digest, signal?: AbortSignal): Promise<FetchDecision> {
    for (const coordinator of this.#coordinatorsOf(digest)) {
      try {
        const { granted, fetching } = await coordinator(false, signal);
        return granted ? { lease: this.#leaseFrom(coordinator) } : { fetching };
      } catch {
        signal?.throwIfAborted();
      }
    }
    return { lease: NOOP_LEASE };
  }

  #leaseFrom(coordinator: Coordinator): FetchLease {
    const { clock } = this.#modules;
    let renewedAtMs = clock.monotonicMs();
    const report = (failed: boolean): void => {
      renewedAtMs = clock.monotonicMs();
      // A coordinator that does not answer must not delay the download.
      coordinator(failed).catch(() => undefined);
    };
    return {
      renew: () => {
        if (clock.monotonicMs() - renewedAtMs >= RENEW_MS) report(false);
      },
      fail: () => report(true),
    };
  }

  #coordinatorsOf(digest: Digest): Coordinator[] {
    const { nodeId, peers } = this.#modules;
    const nodes = [{ nodeId: nodeId(), address: undefined }, ...peers()];
    return nodes
      .map((node) => ({ ...node, rank: rankOf(digest, node.nodeId) }))
      .sort((a, b) => b.rank.compare(a.rank))
      .slice(0, COORDINATORS_MAX)
      .map(({ address }) =>
        address === undefined ? this.#localCoordinator(digest) : this.#remoteCoordinator(address, digest),
      );
  }

  #localCoordinator(digest: Digest): Coordinator {
    const { nodeId, leases } = this.#modules;
    return (failed) => Promise.resolve(leases.request({ digest, failed }, nodeId()));
  }

  #remoteCoordinator(address: string, digest: Digest): Coordinator {
    const client = this.#modules.dialer.client('Content', address, 'node');
    return (failed, signal) =>
      client.turn({ digest, failed }, { timeoutMs: ANSWER_MS_MAX, ...(signal && { signal }) });
  }
}

function rankOf(digest: Digest, nodeId: string): Buffer {
  return createHash('sha256').update(`${digest} ${nodeId}`).digest();
}
