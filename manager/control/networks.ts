import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import { ENCRYPTED, ENCRYPTED_OPTION } from '#proto/types/encryption.ts';
import { type NetworkId, newId } from '#proto/types/ids.ts';
import type { ContainerAttachment, Network, Stored } from '#proto/types/objects.ts';
import { isPredefined, type NetworkSpec, networkIdsOf, PREDEFINED_LABEL } from '#proto/types/specs.ts';
import { checkAddressing } from '../allocator/networks.ts';
import { standaloneAttachments } from '../orchestrator/attachments.ts';
import { isOverlay } from '../orchestrator/endpoints.ts';
import { hasTasksOn, networkRemoval } from '../orchestrator/network-tasks.ts';
import { firstObstacle, isSwitching, switchedOn, withWireguard } from '../orchestrator/nodes/wireguard.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import { type Store, type StoreView, wholeOf } from '../store/view.ts';
import { requireCluster } from './cluster.ts';
import { findNetwork } from './lookup.ts';
import { checkName } from './names.ts';
import { findIngress } from './service-networks.ts';

export interface NetworksModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly mutex: Mutex;
  readonly random: Random;
}

const INTERNAL_LABEL = 'com.docker.swarm.internal';
/** With the last two, each node creates a network of its own for its tasks. */
const DRIVERS = ['overlay', 'bridge', 'macvlan'];
/** Names of the networks that every node has locally. */
const PREDEFINED_NAMES = ['bridge', 'host', 'none', 'default'];

/** Creates and removes the cluster's networks. */
export class Networks {
  readonly #modules: NetworksModules;

  constructor(modules: NetworksModules) {
    this.#modules = modules;
  }

  /**
   * Throws INVALID_ARGUMENT, FORBIDDEN or NOT_IMPLEMENTED for an invalid or unsupported spec, CONFLICT if the name is
   * taken.
   */
  create(spec: NetworkSpec): Promise<NetworkId> {
    const { store, mutex, random } = this.#modules;
    return mutex.run(async () => {
      const network = newNetwork(store.view(), spec, { random });
      await store.update({ changes: [{ kind: 'putNetwork', network }] });
      return network.id;
    });
  }

  /**
   * Throws FORBIDDEN for predefined networks and FAILED_PRECONDITION for a network that a service or container uses. If stopping
   * tasks still have addresses in it, the network becomes pendingDelete: it disappears from the API at once and from
   * the store after the last of these tasks.
   */
  remove(ref: string): Promise<void> {
    return this.#modules.mutex.run(() => this.#remove(findNetwork(this.#modules.store.view(), ref)));
  }

  /**
   * Makes every node replace its WireGuard key, because all networks share the tunnel. Throws INVALID_ARGUMENT if the network is
   * not encrypted, and FAILED_PRECONDITION unless all tunnels work: a node that cannot learn the new keys would be cut off.
   */
  rotateKeys(ref: string): Promise<NetworkId> {
    const { store } = this.#modules;
    return retryOutOfSequence(async () => {
      const { id, spec, encryption } = findNetwork(store.view(), ref);
      if (encryption === undefined) throw invalid(`network ${spec.name} is not encrypted`);
      const cluster = requireCluster(store.view());
      const current = switchedOn(cluster.wireguard);
      const why = firstObstacle(store.view(), current) ?? (isSwitching(current) && 'WireGuard is not on yet');
      if (why) throw refused(`cannot rotate the keys until the tunnels of all nodes work: ${why}`);
      await store.update(
        withWireguard(cluster, { ...current, keyRotations: (current.keyRotations ?? 0) + 1 }),
      );
      return id;
    });
  }

  /** Removes the unused networks for which `chosen` returns true. Returns their names. */
  async prune(chosen: (network: Network) => boolean): Promise<string[]> {
    const { store, mutex } = this.#modules;
    const removed: string[] = [];
    for (const network of [...store.view().networks.all()].filter(chosen)) {
      await mutex.run(async () => {
        const view = store.view();
        const current = view.networks.get(network.id);
        if (current === undefined || !isUnused(wholeOf(view), current)) return;
        await this.#remove(current);
        removed.push(current.spec.name);
      });
    }
    return removed;
  }

  async #remove(network: Network): Promise<void> {
    const { store } = this.#modules;
    const view = store.view();
    refuseRemoval(view, network);
    const { id, version } = network;
    await store.update({
      expects: [{ table: 'network', id, version }],
      changes: [networkRemoval(view, network)],
    });
  }
}

export interface CreationContext {
  readonly random: Random;
  readonly nowMs: number;
}

/** Returns the row of a new network. Throws like `Networks.create`. The leader turns WireGuard on for an encrypted one. */
export function newNetwork(
  view: StoreView,
  spec: NetworkSpec,
  { random }: Pick<CreationContext, 'random'>,
): Omit<Network, keyof Stored> {
  checkNetworkSpec(spec);
  checkAgainstOthers(view, spec);
  const isEncrypted = isOverlay({ spec }) && ENCRYPTED_OPTION in (spec.options ?? {});
  return {
    id: newId<'network'>(random),
    spec: { driver: 'overlay', ...spec },
    ...(isEncrypted && { encryption: ENCRYPTED }),
  };
}

function checkNetworkSpec(spec: NetworkSpec): void {
  const { name, labels, options, ipam, ingress, attachable } = spec;
  if (PREDEFINED_NAMES.includes(name))
    throw new ShoalError('FORBIDDEN', `${name} is a pre-defined network and cannot be created`);
  checkName(name);
  if (labels !== undefined && [INTERNAL_LABEL, PREDEFINED_LABEL].some((label) => label in labels))
    throw new ShoalError(
      'FORBIDDEN',
      `label ${INTERNAL_LABEL} is for predefined internal networks and cannot be applied by users`,
    );
  checkDriver(spec);
  if (isOverlay({ spec })) checkOverlayOptions(spec);
  if (ipam?.driver !== undefined && ipam.driver !== 'default') throw invalid('invalid IPAM specified');
  if (ingress && ENCRYPTED_OPTION in (options ?? {})) throw notYet(name, 'encrypted ingress networks are');
  if (ingress && attachable) throw invalid('ingress network cannot be attachable');
}

/** All of Docker's other options have names with dots. A mistyped `encrypted` must not give a network in clear text. */
function checkOverlayOptions({ name, options = {} }: NetworkSpec): void {
  const unknown = Object.keys(options).find((option) => option !== ENCRYPTED_OPTION && !option.includes('.'));
  if (unknown !== undefined)
    throw invalid(
      `network ${name}: unknown option "${unknown}": expected "${ENCRYPTED_OPTION}", or a full name such as com.docker.network.driver.mtu`,
    );
}

function checkDriver({
  name,
  driver = 'overlay',
  ingress,
  configFrom,
  ipv6,
  ipam,
  options,
}: NetworkSpec): void {
  if (!DRIVERS.includes(driver)) throw notYet(name, `networks of the swarm with the driver ${driver} are`);
  if (ingress && driver !== 'overlay') throw notYet(name, `ingress networks with the driver ${driver} are`);
  if (configFrom === undefined) return;
  if (driver === 'overlay') throw notYet(name, 'overlay networks made from a configuration are');
  if (ipv6 || ipam?.configs || ipam?.options || options)
    throw new ShoalError(
      'FORBIDDEN',
      'user specified configurations are not supported if the network depends on a configuration network',
    );
}

function checkAgainstOthers(view: StoreView, spec: NetworkSpec): void {
  if (view.networks.byName(spec.name) !== undefined)
    throw new ShoalError('CONFLICT', `network with name ${spec.name} already exists`);
  const ingress = spec.ingress ? findIngress(view) : undefined;
  if (ingress !== undefined)
    throw new ShoalError('CONFLICT', `ingress network (${ingress.id}) is already present`);
  checkAddressing(view, spec);
}

function refuseRemoval(view: StoreView, { id, spec }: Network): void {
  if (isPredefined(spec))
    throw new ShoalError('FORBIDDEN', `${spec.name} is a pre-defined network and cannot be removed`);
  for (const service of view.services.all()) {
    if (service.pendingDelete) continue;
    if (networkIdsOf(service.spec.task).includes(id))
      throw refused(`network ${spec.name} (${id}) is in use by service ${service.spec.name} (${service.id})`);
    const publishes = service.spec.endpoint?.ports?.some(({ publishMode }) => publishMode === 'ingress');
    if (spec.ingress && publishes)
      throw refused(
        `ingress network cannot be removed because service ${service.spec.name} (${service.id}) depends on it`,
      );
  }
  const attachment = attachmentOn(view, id);
  if (attachment !== undefined)
    throw refused(
      `network ${spec.name} (${id}) is in use by container ${attachment.names[0] ?? attachment.id}`,
    );
}

/** Returns the attachment of any standalone container on the network; undefined if there is none. */
function attachmentOn(view: StoreView, network: NetworkId): ContainerAttachment | undefined {
  return standaloneAttachments(view).find(({ networkId }) => networkId === network);
}

/** Returns whether `docker network prune` may remove the network: created by a user, and without services or containers. */
function isUnused(view: StoreView, network: Network): boolean {
  if (network.pendingDelete || network.spec.ingress || isPredefined(network.spec)) return false;
  for (const { spec, pendingDelete } of view.services.all())
    if (!pendingDelete && networkIdsOf(spec.task).includes(network.id)) return false;
  return !hasTasksOn(view, network.id) && attachmentOn(view, network.id) === undefined;
}

function notYet(name: string, what: string): ShoalError {
  return new ShoalError('NOT_IMPLEMENTED', `network ${name}: ${what} not supported yet`);
}
