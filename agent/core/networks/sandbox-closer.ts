import type { Log } from '#proto/base/log.ts';
import type { AttachableNetworks } from '../engine.ts';
import type { NodeNetwork } from './node-network.ts';

export interface SandboxCloserModules {
  readonly net: Pick<NodeNetwork, 'closeSandbox'>;
  readonly attachable: Pick<AttachableNetworks, 'release'>;
  readonly log: Log;
}

/**
 * Removes the networks of ended containers in the background, because the kernel needs tens of milliseconds to
 * delete a link. Only the next start of the same container waits for it. Addresses and ports are free as soon as
 * the removal has begun.
 */
export class SandboxCloser implements AsyncDisposable {
  readonly #modules: SandboxCloserModules;
  readonly #closing = new Map<string, Promise<void>>();

  constructor(modules: SandboxCloserModules) {
    this.#modules = modules;
  }

  begin(containerId: string): void {
    const { net, attachable, log } = this.#modules;
    const closing = net
      .closeSandbox(containerId)
      .catch((error: unknown) => {
        log.error('cannot remove a resource of an ended container', {
          container: containerId,
          what: 'network',
          err: error,
        });
      })
      // Release the cluster addresses only after the sandbox is gone, so that no other container gets them earlier.
      .then(() => attachable.release(containerId))
      .finally(() => {
        if (this.#closing.get(containerId) === closing) this.#closing.delete(containerId);
      });
    this.#closing.set(containerId, closing);
  }

  /** Resolves when the container's previous network has been removed, and its addresses in the cluster are free. */
  async closed(containerId: string): Promise<void> {
    await this.#closing.get(containerId);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#closing.values());
  }
}
