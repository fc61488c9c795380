import { Mutex } from '#proto/base/mutex.ts';
import type { NetworkInfo } from '#proto/types/assignments.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import type { CoreModules } from '../core-modules.ts';
import { type CreateNetworkBody, localRequest } from './network-request.ts';

type Modules = Pick<CoreModules, 'containers' | 'log' | 'networks' | 'opts'>;

/**
 * This node's instances of the cluster's bridge and macvlan networks (`docker network create --scope swarm`). An instance
 * exists while tasks of this node use it.
 */
export class NodeInstances {
  readonly #modules: Modules;
  /** Keeps an instance from being removed before the container for which it was created exists. */
  readonly #mutex = new Mutex();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  /** Creates the missing instances of these networks, then calls `create`, which creates a container on them. */
  async createOn<T>(networks: readonly NetworkInfo[], create: () => Promise<T>): Promise<T> {
    return await this.#mutex.run(async () => {
      const { networks: local, opts } = this.#modules;
      for (const { id, perNode } of networks) {
        if (perNode === undefined || local.get(id) !== undefined) continue;
        // An earlier network of the same name may still have an instance.
        await this.#removeUnused(networks);
        const facts = { defaultOptions: opts.defaults?.networkOptions, networks: local.list() };
        await local.create({ ...localRequest(bodyOf(perNode), facts), clusterId: id });
      }
      return await create();
    });
  }

  /** Removes the instances that no container needs any more. Never rejects: the next call tries again. */
  removeUnused(): Promise<void> {
    return this.#mutex.run(() => this.#removeUnused([]));
  }

  async #removeUnused(kept: readonly NetworkInfo[]): Promise<void> {
    const { networks, log } = this.#modules;
    for (const { id, name, ofCluster } of networks.list()) {
      if (!ofCluster || kept.some((network) => network.id === id) || this.#isNeeded(id)) continue;
      await networks
        .remove(id, () => false)
        .catch((err: unknown) =>
          log.warn("cannot remove this node's instance of a network", { network: name, err }),
        );
    }
  }

  /** A task that has ended never starts again. */
  #isNeeded(id: string): boolean {
    return this.#modules.containers
      .all()
      .filter(({ hasProcess, run }) => hasProcess || run.status === 'created')
      .some(({ spec }) => Object.values(spec.endpoints).some(({ networkId }) => networkId === id));
  }
}

function bodyOf({
  name,
  driver = '',
  internal = false,
  ipv6,
  configFrom,
  ipam,
  options,
}: NetworkSpec): CreateNetworkBody {
  const Config = (ipam?.configs ?? []).map(({ subnet = '', range = '', gateway = '', auxiliary = null }) => ({
    Subnet: subnet,
    IPRange: range,
    Gateway: gateway,
    AuxiliaryAddresses: auxiliary,
  }));
  return {
    ...{ Name: name, Driver: driver, Internal: internal, EnableIPv6: ipv6 ?? null },
    ...{ IPAM: { Config }, Options: options ?? null },
    ...(configFrom !== undefined && { ConfigFrom: { Network: configFrom } }),
  };
}
