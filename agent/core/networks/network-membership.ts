import { ShoalError } from '#proto/base/errors.ts';
import type { BundleWriter } from '../containers/bundle.ts';
import type { Container } from '../containers/container.ts';
import type { EndpointConfig } from '../containers/container-types.ts';
import { isNetworkDisabled } from '../containers/namespaces.ts';
import type { CoreModules } from '../core-modules.ts';
import type { ClusterNetworkRequest } from '../engine.ts';
import { checkEndpointOptions } from './endpoint-options.ts';
import {
  attachmentSettings,
  clusterRequest,
  type RequestedAddresses,
  refuseConfiguration,
  requestedAddress6,
  requestedAddresses,
} from './endpoints.ts';
import type { NetworkRecord } from './network-record.ts';
import type { AttachmentInfo, Sandbox } from './node-network.ts';

type Modules = Pick<CoreModules, 'attachable' | 'containers' | 'events' | 'net' | 'networks'>;

/** The driver of the cluster's networks. */
const OVERLAY = 'overlay';

/** A network of this machine or of the cluster. */
type Network = Pick<NetworkRecord, 'id' | 'name'> & { readonly driver: string };

/** A running standalone container's attachment to a cluster network. */
export interface AttachedContainer {
  readonly networkId: string;
  readonly request: ClusterNetworkRequest;
  /** CIDR. */
  readonly address: string;
}

/** Connects containers to networks and disconnects them. */
export class NetworkMembership {
  readonly #core: Modules;
  readonly #bundles: Pick<BundleWriter, 'writeEtcFiles'>;

  constructor(core: Modules, modules: { bundles: Pick<BundleWriter, 'writeEtcFiles'> }) {
    this.#core = core;
    this.#bundles = modules.bundles;
  }

  /** Returns the containers that currently have an address on a network. */
  members(networkId: string): { container: Container; attachment: AttachmentInfo }[] {
    return this.#core.containers.listed().flatMap((container) => {
      const attachments = container.run.sandbox?.attachments ?? [];
      return attachments
        .filter((attachment) => attachment.networkId === networkId)
        .map((attachment) => ({ container, attachment }));
    });
  }

  /** Returns the cluster network attachments of all running standalone containers. */
  attachedToCluster(): AttachedContainer[] {
    return this.#core.containers.all().flatMap(clusterAttachments);
  }

  /**
   * Disconnects all standalone containers from cluster networks when this node leaves the cluster. Tolerates containers
   * that exit or are removed meanwhile. Tries every container, then throws the first failure.
   */
  async leaveCluster(): Promise<void> {
    const attached = this.#core.containers.all().filter((one) => clusterAttachments(one).length > 0);
    const results = await Promise.allSettled(
      attached.map((container) => container.lock.run(() => this.#detachFromCluster(container))),
    );
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }

  async #detachFromCluster(container: Container): Promise<void> {
    for (const { networkId } of clusterAttachments(container))
      this.#store(container, await this.#core.net.detach(container.id, networkId));
  }

  async connect(network: NetworkRecord, idOrName: string, config: EndpointConfig | null): Promise<void> {
    await this.#change(idOrName, async (container) => {
      refuseConfiguration(network);
      checkCanConnect(container, network, config);
      if (container.hasProcess) {
        await this.#core.networks.ensure(network);
        // The default bridge may have got another subnet.
        const made = this.#core.networks.get(network.id) ?? network;
        await this.#attach(container, made, config, requestedAddresses(made, config));
      }
      this.#addEndpoint(container, network, config);
    });
  }

  /** Connects a container to a network of the cluster. `network`: name, id or start of the id. */
  async connectToCluster(network: string, idOrName: string, config: EndpointConfig | null): Promise<void> {
    const { attachable } = this.#core;
    await this.#change(idOrName, async (container) => {
      const known = clusterNetworkOf(container, network) ?? { id: network, name: network, driver: OVERLAY };
      checkCanConnect(container, known, config);
      const attached = await attachable.attach(clusterRequest(container.spec, network, config));
      const found = { id: attached.networkId, name: attached.networkName, driver: OVERLAY };
      try {
        const addresses = { ...requestedAddress6(config), address: attached.address };
        if (container.hasProcess) await this.#attach(container, found, config, addresses);
        this.#addEndpoint(container, found, config);
      } finally {
        const { attachments = [] } = container.run.sandbox ?? {};
        // Release the address if it is not in use: a stopped container requests one when it starts.
        if (!attachments.some(({ networkId }) => networkId === found.id))
          await attachable.release(container.id, found.id);
      }
    });
  }

  async disconnect(network: Network, idOrName: string): Promise<void> {
    const { net, attachable, events } = this.#core;
    await this.#change(idOrName, async (container) => {
      checkNetworksCanChange(container, network, 'disconnect from');
      const { [network.name]: left, ...endpoints } = container.spec.endpoints;
      if (left === undefined)
        throw new ShoalError(
          'INTERNAL',
          `container ${container.id} is not connected to network ${network.name}`,
        );
      if (container.hasProcess) this.#store(container, await net.detach(container.id, network.id));
      if (left.ofCluster) await attachable.release(container.id, network.id);
      container.updateSpec({ endpoints });
      emit(events, 'disconnect', network, container);
    });
  }

  async #change(idOrName: string, change: (container: Container) => Promise<void>): Promise<void> {
    const container = this.#core.containers.find(idOrName);
    await container.lock.run(() => change(container));
  }

  async #attach(
    container: Container,
    network: Network,
    config: EndpointConfig | null,
    addresses: RequestedAddresses,
  ): Promise<void> {
    const sandbox = await this.#core.net.attach(container.id, {
      networkId: network.id,
      ...attachmentSettings(config),
      ...addresses,
      ...(config?.MacAddress ? { mac: config.MacAddress } : {}),
    });
    this.#store(container, sandbox);
  }

  /** Stores the sandbox and rewrites the /etc files: the nameserver may change, as the default bridge has no DNS. */
  #store(container: Container, sandbox: Sandbox): void {
    container.updateRun({ sandbox });
    this.#bundles.writeEtcFiles(container.spec, sandbox);
  }

  #addEndpoint(container: Container, network: Network, config: EndpointConfig | null): void {
    const { id: networkId, name, driver } = network;
    const endpoint = { networkId, config, ...(driver === OVERLAY ? { ofCluster: true as const } : {}) };
    // Before the first start, an endpoint on a cluster network has the key that the user wrote, which may be an id.
    const others = Object.entries(container.spec.endpoints).filter(
      ([key, on]) => on.networkId !== '' || !networkId.startsWith(key),
    );
    container.updateSpec({ endpoints: { ...Object.fromEntries(others), [name]: endpoint } });
    emit(this.#core.events, 'connect', network, container);
  }
}

/** Returns a standalone container's attachments to cluster networks; empty if it is not running. */
function clusterAttachments({ spec, run }: Pick<Container, 'spec' | 'run'>): AttachedContainer[] {
  return Object.entries(spec.endpoints).flatMap(([name, { networkId, config, ofCluster }]) => {
    const on = run.sandbox?.attachments.find((attachment) => attachment.networkId === networkId);
    if (!ofCluster || on === undefined) return [];
    return [{ networkId, request: clusterRequest(spec, name, config), address: on.address }];
  });
}

function emit(events: Modules['events'], action: string, network: Network, container: Container): void {
  const { id, name, driver } = network;
  events.emit('network', action, id, { container: container.id, name, type: driver });
}

/** Returns the cluster's network with this name, id or start of the id if the container has an endpoint there. */
export function clusterNetworkOf({ spec }: Pick<Container, 'spec'>, network: string): Network | undefined {
  const all = Object.entries(spec.endpoints).map(([name, { networkId }]) => ({ id: networkId, name }));
  const found =
    all.find(({ id, name }) => name === network || id === network) ??
    all.find(({ id }) => network !== '' && id.startsWith(network));
  return found && { ...found, driver: OVERLAY };
}

/** As in Docker, a container that does not run may be connected again: it takes the new settings. */
function checkCanConnect(container: Container, network: Network, config: EndpointConfig | null): void {
  checkNetworksCanChange(container, network, 'connect to');
  checkEndpointOptions(config ?? {});
  if (!container.hasProcess || container.spec.endpoints[network.name] === undefined) return;
  throw network.driver === OVERLAY
    ? new ShoalError('CONFLICT', `${container.name} is already attached to network ${network.name}`)
    : new ShoalError(
        'FORBIDDEN',
        `endpoint with name ${container.name} already exists in network ${network.name}`,
      );
}

/** Throws FORBIDDEN if the container's network mode does not permit changes. */
function checkNetworksCanChange(container: Container, network: Network, verb: string): void {
  const mode = isNetworkDisabled(container.spec) ? 'none' : (container.spec.hostConfig.NetworkMode ?? '');
  if (mode.startsWith('container:') || (mode === 'host' && network.driver !== 'host'))
    throw new ShoalError(
      'FORBIDDEN',
      'container sharing network namespace with another container or host cannot be connected to any other network',
    );
  if (mode === 'host' || network.driver === 'host')
    throw new ShoalError(
      'FORBIDDEN',
      'container cannot be disconnected from host network or connected to host network',
    );
  if (network.driver === 'null' || (mode === 'none' && verb === 'connect to'))
    throw new ShoalError(
      'FORBIDDEN',
      'container cannot be connected to multiple networks with one of the networks in private (none) mode',
    );
}
