import {
  type AttachableNetworks,
  type ClusterAttachment,
  type ClusterNetworkRequest,
  NO_ATTACHABLE_NETWORKS,
} from '#agent/core/engine.ts';
import { ShoalError } from '#proto/base/errors.ts';

/** The cluster's networks for containers outside services: there are none while this node is in no swarm. */
export class AttachableSwitch implements AttachableNetworks {
  /** Returns whether this node is in a swarm, also while its services do not run. */
  readonly #isMember: () => boolean;
  readonly #resumed = Promise.withResolvers<void>();
  #networks: AttachableNetworks | undefined;

  constructor(isMember: () => boolean) {
    this.#isMember = isMember;
  }

  set(networks: AttachableNetworks | undefined): void {
    this.#networks = networks;
  }

  /** Call this once the node has resumed its swarm membership. Containers that restart earlier wait in attach(). */
  resumed(): void {
    this.#resumed.resolve();
  }

  async attach(request: ClusterNetworkRequest): Promise<ClusterAttachment> {
    await this.#resumed.promise;
    if (this.#networks !== undefined) return await this.#networks.attach(request);
    if (!this.#isMember()) return await NO_ATTACHABLE_NETWORKS.attach(request);
    throw new ShoalError(
      'UNAVAILABLE',
      `Could not attach to network ${request.network}: this node's swarm services do not run, see "docker info"`,
    );
  }

  async release(containerId: string, networkId?: string): Promise<void> {
    await this.#networks?.release(containerId, networkId);
  }
}
