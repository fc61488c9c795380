import { isIpv6, withoutPrefixLength } from '#proto/base/ip.ts';
import type { EndpointInfo } from '#proto/types/assignments.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { LocalNetwork } from '../../core/networks/node-network.ts';
import { balancedEndpoints, namedEndpoints, replicaOf } from './balancing.ts';
import { type MeshContext, planContextOf } from './context.ts';
import { bothFamilies, type DualStack, ipv4For } from './ipv6.ts';
import type { PlanInput } from './plan.ts';
import { type PortServer, portNumber } from './ports.ts';
import { gatewayAddressOf } from './sandbox.ts';
import type { AttachmentRecord, SandboxRecord } from './sandbox-record.ts';
import { addressesOn, groupByService, type ServiceGroup, virtualAddress } from './services.ts';

/** The SRV data of a name: its named ports and its targets, which are the tasks of a service or one container. */
interface NamedServers {
  /** The ports that a query can select by name. Any other port must be given by number. */
  readonly ports: readonly PortConfig[];
  readonly servers: readonly Omit<PortServer, 'port'>[];
}

export interface DirectoryInput {
  readonly groups: ReadonlyMap<string, ServiceGroup>;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  readonly locals: ReadonlyMap<string, LocalNetwork>;
  readonly mesh?: MeshContext;
}

/** What the names of a service mean to its own tasks. */
interface OwnNames {
  /** In lower case. */
  readonly names: ReadonlySet<string>;
  /** Returns the task's answer, given that for all other containers. */
  answer(common: ReadonlySet<string>): Iterable<string>;
}

/** The names on one network. */
class NetworkNames {
  readonly #services = new Map<string, Set<string>>();
  readonly #containers = new Map<string, Set<string>>();
  readonly #servers = new Map<string, NamedServers>();
  readonly names = new Map<string, string>();
  /** By the address of the task that asks. */
  readonly own = new Map<string, OwnNames>();

  /**
   * Adds a service name. It takes precedence over containers of the same name, because tasks often use the service's
   * name as hostname.
   */
  addService(name: string, addresses: readonly string[]): void {
    add(this.#services, name, addresses);
  }

  addContainer(name: string, addresses: readonly string[]): void {
    add(this.#containers, name, addresses);
  }

  /** Expects `name` in lower case. `asker` is the address of the container that asks. */
  addressesOf(name: string, asker: string): Iterable<string> | undefined {
    const common = this.#services.get(name) ?? this.#containers.get(name);
    const own = this.own.get(asker);
    return common && own?.names.has(name) ? own.answer(common) : common;
  }

  /** Sets the targets and named ports for SRV queries of a name. The first call wins. */
  addServers(name: string, servers: NamedServers): void {
    const key = name.toLowerCase();
    if (!this.#servers.has(key)) this.#servers.set(key, servers);
  }

  /** Expects `name` in lower case. */
  serversOf(name: string): NamedServers | undefined {
    return this.#servers.get(name);
  }

  /** Sets the name for reverse lookups of an address. The first call wins. */
  call(address: string, name: string | undefined): void {
    if (name !== undefined && !this.names.has(address)) this.names.set(address, name);
  }
}

function add(map: Map<string, Set<string>>, name: string, addresses: readonly string[]): void {
  if (name === '') return;
  const key = name.toLowerCase();
  const known = map.get(key) ?? new Set();
  for (const address of addresses) known.add(address);
  map.set(key, known);
}

/**
 * Resolves names for containers. Names belong to networks, and a container sees those of its own networks. The instance
 * is immutable; the names of a network are computed at the first query.
 */
export class Directory {
  readonly #input: DirectoryInput;
  readonly #askers = new Map<string, SandboxRecord>();
  readonly #networks = new Map<string, NetworkNames>();

  constructor(input: DirectoryInput) {
    this.#input = input;
    for (const sandbox of input.sandboxes.values()) {
      const exit = gatewayAddressOf(input.mesh, sandbox);
      const sources =
        exit === undefined ? sandbox.attachments.map((on) => withoutPrefixLength(on.address)) : [exit];
      for (const source of sources) this.#askers.set(source, sandbox);
    }
  }

  /** Returns the container that sends queries from this address. */
  asker(source: string): SandboxRecord | undefined {
    return this.#askers.get(source);
  }

  /** Returns the addresses of a name; an empty list if a known name has none, undefined if the name is unknown. */
  addressesOf(asker: SandboxRecord, name: string): readonly string[] | undefined {
    return this.#find(asker, name, (names, key, { overlay, address }) => {
      const found = names.addressesOf(key, withoutPrefixLength(address));
      return found && withIpv6(overlay, found);
    });
  }

  /**
   * Returns the SRV targets of a name (the tasks of a service, or one container), each with the port number; an empty list
   * if the service has no such port, undefined if the name is unknown.
   */
  serversOf(asker: SandboxRecord, name: string, port: string, protocol: string): PortServer[] | undefined {
    const found = this.#find(asker, name, (names, key, { overlay }) => {
      const named = names.serversOf(key);
      const servers = named?.servers.map((one) => ({ ...one, addresses: withIpv6(overlay, one.addresses) }));
      return named && servers && { ports: named.ports, servers };
    });
    if (found === undefined) return undefined;
    const number = portNumber(found.ports, port, protocol);
    return number === undefined ? [] : found.servers.map((server) => ({ ...server, port: number }));
  }

  /** Looks a name up on each network of the container, both as given and without the suffix `.<network name>`. */
  #find<T>(
    asker: SandboxRecord,
    name: string,
    find: (names: NetworkNames, key: string, on: AttachmentRecord) => T | undefined,
  ): T | undefined {
    const wanted = name.toLowerCase();
    for (const on of asker.attachments) {
      const names = this.#namesOf(on.networkId);
      const lookUp = (key: string) => find(names, on.links?.[key] ?? key, on);
      const found = lookUp(wanted) ?? lookUp(withoutSuffix(wanted, this.#networkName(on)));
      if (found !== undefined) return found;
    }
    return undefined;
  }

  /** Returns the reverse name of an address, as `name.network`. */
  nameOf(asker: SandboxRecord, address: string): string | undefined {
    for (const on of asker.attachments) {
      const known = on.overlay === undefined ? address : ipv4For(on.overlay, address);
      const name = this.#namesOf(on.networkId).names.get(known);
      if (name !== undefined) return `${name}.${this.#networkName(on)}`;
    }
    return undefined;
  }

  /** Whether all networks of the container are internal, so that it must not query outside nameservers. */
  isInternalOnly(asker: SandboxRecord): boolean {
    const { locals } = this.#input;
    return (
      asker.attachments.length > 0 &&
      asker.attachments.every((on) => on.overlay?.internal ?? locals.get(on.networkId)?.internal ?? false)
    );
  }

  #networkName(on: AttachmentRecord): string {
    return on.overlay?.name ?? this.#input.locals.get(on.networkId)?.name ?? on.networkId;
  }

  #namesOf(networkId: string): NetworkNames {
    const known = this.#networks.get(networkId) ?? this.#computeNames(networkId);
    this.#networks.set(networkId, known);
    return known;
  }

  #computeNames(networkId: string): NetworkNames {
    const names = new NetworkNames();
    const local = this.#input.locals.get(networkId);
    // As in Docker, containers on the default bridge cannot resolve each other's names.
    if (local?.name === 'bridge') return names;
    const known = new Map<string, EndpointInfo>();
    for (const group of this.#input.groups.values()) addGroup(names, networkId, group, known);
    for (const sandbox of this.#input.sandboxes.values()) {
      for (const on of sandbox.attachments) {
        const address = withoutPrefixLength(on.address);
        if (on.networkId !== networkId) continue;
        const all = [
          ...(on.withoutIpv4 ? [] : [address]),
          ...(on.ipv6 ? [withoutPrefixLength(on.ipv6.address)] : []),
        ];
        // A task's aliases already belong to its service.
        const own = known.has(address) ? sandbox.names : [...sandbox.names, ...on.aliases];
        const servers = [{ name: sandbox.names[0] ?? address, addresses: all }];
        for (const name of own) {
          if (!known.get(address)?.names.includes(name)) names.addContainer(name, all);
          names.addServers(name, { ports: [], servers });
        }
        for (const each of all) names.call(each, sandbox.names[0]);
      }
    }
    return names;
  }
}

/** Returns the addresses; on an overlay network with IPv6, also the IPv6 addresses derived from them. */
function withIpv6(overlay: DualStack | undefined, addresses: Iterable<string>): string[] {
  const all = [...addresses];
  return overlay === undefined
    ? all
    : bothFamilies(
        overlay,
        all.filter((address) => !isIpv6(address)),
      );
}

/** Builds the directory of a wanted state that is not applied yet, such as the saved state after a restart. */
export function directoryOf({ facts, cluster, sandboxes, locals }: PlanInput): Directory {
  const { mesh } = planContextOf(facts, cluster, sandboxes.values());
  const groups = cluster === undefined ? new Map() : groupByService(cluster);
  return new Directory({ groups, sandboxes, locals, ...(mesh === undefined ? {} : { mesh }) });
}

/** Removes the network's name: on the network `backend`, `web.backend` is `web`. */
function withoutSuffix(name: string, network: string): string {
  const suffix = `.${network.toLowerCase()}`;
  return name.endsWith(suffix) ? name.slice(0, -suffix.length) : name;
}

/** Adds the names of a service, of its tasks as a group (`tasks.NAME`) and of each task. */
function addGroup(
  names: NetworkNames,
  networkId: string,
  group: ServiceGroup,
  known: Map<string, EndpointInfo>,
): void {
  const { service, endpoints } = group;
  const onNetwork = endpoints.filter((endpoint) => addressesOn(networkId, endpoint.networks).length > 0);
  const replicas = Map.groupBy(onNetwork, replicaOf);
  for (const endpoint of onNetwork) {
    const addresses = addressesOn(networkId, endpoint.networks);
    for (const name of heldNames(endpoint, replicas.get(replicaOf(endpoint))))
      names.addContainer(name, addresses);
    for (const address of addresses) {
      known.set(address, endpoint);
      names.call(address, endpoint.names[0]);
    }
  }
  const vip = virtualAddress(networkId, service);
  if (service === undefined || (vip === undefined && onNetwork.length === 0)) return;
  const servers = { ports: service.endpoint.ports, servers: serversOn(networkId, onNetwork) };
  const active = servers.servers.flatMap(({ addresses }) => addresses);
  const targets = vip === undefined ? active : [vip];
  const all = [service.name, ...aliasesOf(networkId, group)];
  if (service.hasComposeNames) addOwnNames(names, all, { networkId, endpoints: onNetwork, vip });
  for (const name of all) {
    for (const [key, addresses] of [[`tasks.${name}`, active] as const, [name, targets] as const]) {
      names.addService(key, addresses);
      names.addServers(key, servers);
    }
  }
  if (vip !== undefined) names.call(vip, service.name);
}

/** Returns the names that lead to a task. While two tasks of a replica share a name, it leads to the one that is fitter to answer. */
function heldNames(task: EndpointInfo, ofReplica: readonly EndpointInfo[] = []): string[] {
  const fitter = ofReplica.filter((other) => fitnessOf(other) > fitnessOf(task));
  return task.names.filter((name) => !fitter.some(({ names }) => names.includes(name)));
}

/** A task that is stopping comes before one that has no process yet. */
function fitnessOf({ active, standby, startPhase }: EndpointInfo): number {
  if (active) return 3;
  if (standby || startPhase === 'starting') return 2;
  return startPhase === 'preparing' ? 0 : 1;
}

/** The tasks of a service on one network. */
interface ServiceOnNetwork {
  readonly networkId: string;
  readonly endpoints: readonly EndpointInfo[];
  readonly vip: string | undefined;
}

function addOwnNames(names: NetworkNames, all: readonly string[], service: ServiceOnNetwork): void {
  const keys = new Set(all.map((name) => name.toLowerCase()));
  for (const task of service.endpoints)
    for (const address of addressesOn(service.networkId, task.networks))
      names.own.set(address, { names: keys, answer: (common) => ownAnswer(task, common, service) });
}

/**
 * Returns the addresses that a task gets for the names of its own service. As in Compose, a service with one replica finds the
 * task's address there, so a program can listen at it. While a task starts, its health check must not test the task that it
 * replaces. Without a virtual address the other replicas stay in the answer, because programs find their peers by it.
 */
function ownAnswer(
  task: EndpointInfo,
  common: ReadonlySet<string>,
  { networkId, endpoints, vip }: ServiceOnNetwork,
): Iterable<string> {
  const addressesOf = ({ networks }: EndpointInfo): string[] => addressesOn(networkId, networks);
  const isPeer = (other: EndpointInfo): boolean => replicaOf(other) !== replicaOf(task);
  const own = addressesOf(task);
  if (task.startPhase !== undefined)
    return vip === undefined
      ? [...own, ...namedEndpoints(endpoints).filter(isPeer).flatMap(addressesOf)]
      : own;
  const isAlone = (task.active || task.standby) && !balancedEndpoints(endpoints).some(isPeer);
  return isAlone ? [...common].flatMap((address) => (address === vip ? own : address)) : common;
}

/** Returns the tasks to which the service's names lead. */
function serversOn(networkId: string, endpoints: readonly EndpointInfo[]): NamedServers['servers'] {
  return namedEndpoints(endpoints).map((endpoint) => ({
    name: endpoint.names[0] ?? endpoint.taskId,
    addresses: addressesOn(networkId, endpoint.networks),
  }));
}

/** Returns the aliases of a service on a network, collected from the network attachments of its tasks. */
function aliasesOf(networkId: string, group: ServiceGroup): Set<string> {
  const attachments = group.endpoints.flatMap((endpoint) => endpoint.networks);
  return new Set(attachments.filter((on) => on.networkId === networkId).flatMap((on) => on.aliases ?? []));
}
