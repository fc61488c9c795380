import type { ContentPeers, PeerContent, PeerReadOpts, PeerTags } from '#agent/core/engine.ts';
import { NOOP_LEASE } from '#agent/core/image/cluster/fetch-leases.ts';
import type { BlobHoldings, BlobSurveyor } from '#agent/core/image/cluster/registry-proofs.ts';

/** Source of images on other nodes: empty while this node is in no swarm. */
export class PeersSwitch implements ContentPeers, BlobSurveyor {
  #peers: (ContentPeers & BlobSurveyor) | undefined;

  set(peers: (ContentPeers & BlobSurveyor) | undefined): void {
    this.#peers = peers;
  }

  async findTags(reference: string, role: 'manager' | 'worker', signal?: AbortSignal): Promise<PeerTags> {
    return (await this.#peers?.findTags(reference, role, signal)) ?? { tags: [], silent: [] };
  }

  async survey(digests: readonly string[], registry: string, signal: AbortSignal): Promise<BlobHoldings> {
    // Until the agent has started, the other nodes are unknown, and may have every blob.
    return (
      (await this.#peers?.survey(digests, registry, signal)) ?? {
        held: new Set(digests),
        ofRegistry: new Set(),
      }
    );
  }

  allowsWorkerImages(): boolean {
    return this.#peers?.allowsWorkerImages() ?? true;
  }

  async read(digest: string, offset: number, opts?: PeerReadOpts): Promise<PeerContent> {
    return (await this.#peers?.read(digest, offset, opts)) ?? { lease: NOOP_LEASE };
  }
}
