import type { NetworkInfo } from '#proto/types/assignments.ts';
import { ZERO_TIME } from '../core/containers/record.ts';
import { ipv6For } from '../net/plan/ipv6.ts';
import { askCluster, type ClusterNetworks } from './cluster-networks.ts';
import type { NetworkView } from './network-views.ts';

/** The cluster's networks as a worker knows them. */
export interface KnownNetworks {
  /** Returns the networks that containers of this node use. */
  used(): readonly NetworkInfo[];
  /** Asks the managers for an attachable network; returns undefined if there is none. */
  findAttachable(idOrName: string): Promise<NetworkInfo | undefined>;
}

/**
 * Extends `cluster` so that it also answers on a worker. As in Docker, `list` returns only the networks that the
 * worker's containers use. Unlike in Docker, `find` also returns attachable networks, because Compose looks up a
 * network before it creates containers.
 */
export function withKnownNetworks(cluster: ClusterNetworks, known: KnownNetworks): ClusterNetworks {
  return {
    ...cluster,
    list: () => askCluster(() => cluster.list(), known.used().map(viewOf)),
    async find(idOrName) {
      const managed = await askCluster<NetworkView | undefined | 'worker'>(
        () => cluster.find(idOrName),
        'worker',
      );
      if (managed !== 'worker') return managed;
      const found = findUsed(known.used(), idOrName) ?? (await known.findAttachable(idOrName));
      return found && viewOf(found);
    },
  };
}

function findUsed(networks: readonly NetworkInfo[], idOrName: string): NetworkInfo | undefined {
  const exact = networks.find(({ id, name }) => id === idOrName || name === idOrName);
  return exact ?? networks.find(({ id }) => idOrName !== '' && id.startsWith(idOrName));
}

function viewOf(network: NetworkInfo): NetworkView {
  const { id, name, driver, subnet, gateway, internal, attachable, options = {}, labels = {} } = network;
  const { subnet6, perNode } = network;
  return {
    Name: name,
    Id: id,
    Created: ZERO_TIME,
    Scope: 'swarm',
    Driver: driver,
    EnableIPv4: true,
    EnableIPv6: subnet6 !== undefined,
    IPAM: {
      Driver: 'default',
      Options: null,
      Config: [
        ...(subnet === '' ? [] : [{ Subnet: subnet, Gateway: gateway }]),
        ...(subnet6 === undefined ? [] : [{ Subnet: subnet6, Gateway: ipv6For(network, gateway) ?? '' }]),
      ],
    },
    Internal: internal,
    Attachable: attachable,
    Ingress: false,
    ConfigFrom: { Network: perNode?.configFrom ?? '' },
    ConfigOnly: false,
    Containers: null,
    Options: options,
    Labels: labels,
  };
}
