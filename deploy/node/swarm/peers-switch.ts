import type { ContentPeers, PeerContent, PeerReadOpts, PeerTags } from '#agent/core/engine.ts';
import { NOOP_LEASE } from '#agent/core/image/cluster/fetch-leases.ts';

/** Source of images on other nodes: empty while this node is in no swarm. */
export class PeersSwitch implements ContentPeers {
  #peers: ContentPeers | undefined;

  set(peers: ContentPeers | undefined): void {
    this.#peers = peers;
  }

  async findTags(reference: string, role: 'manager' | 'worker', signal?: AbortSignal): Promise<PeerTags> {
    return (await this.#peers?.findTags(reference, role, signal)) ?? { tags: [], silent: [] };
  }

  allowsWorkerImages(): boolean {
    return this.#peers?.allowsWorkerImages() ?? true;
  }

  async read(digest: string, offset: number, opts?: PeerReadOpts): Promise<PeerContent> {
    return (await this.#peers?.read(digest, offset, opts)) ?? { lease: NOOP_LEASE };
  }
}
