import { isIpv6, withoutPrefixLength } from '#proto/base/ip.ts';
import type { EndpointInfo, ServiceInfo, ServiceNames } from '#proto/types/assignments.ts';
import { serviceOfTaskName } from '#proto/types/task-template.ts';
import type { LocalNetwork } from '../../core/networks/node-network.ts';
import { balancedEndpoints, namedEndpoints, replicaOf } from './balancing.ts';
import { type MeshContext, planContextOf } from './context.ts';
import { bothFamilies, type DualStack, ipv4For } from './ipv6.ts';
import {
  type Claim,
  type Meaning,
  type NamedServers,
  NetworkNames,
  type OwnAnswer,
} from './network-names.ts';
import type { PlanInput } from './plan.ts';
import { type PortServer, portNumber } from './ports.ts';
import { gatewayAddressOf } from './sandbox.ts';
import type { AttachmentRecord, SandboxRecord } from './sandbox-record.ts';
import { addressesOn, groupByService, type ServiceGroup, virtualAddress } from './services.ts';

export interface DirectoryInput {
  readonly groups: ReadonlyMap<string, ServiceGroup>;
  readonly sandboxes: ReadonlyMap<string, SandboxRecord>;
  readonly locals: ReadonlyMap<string, LocalNetwork>;
  readonly mesh?: MeshContext;
}

/**
 * Resolves names for containers. Names belong to networks, and a container sees those of its own networks. The instance
 * is immutable; the names of a network are computed at the first query.
 */
export class Directory {
  readonly #input: DirectoryInput;
  readonly #askers = new Map<string, SandboxRecord>();
  readonly #networks = new Map<string, NetworkNames>();
  #servicesByName: ReadonlyMap<string, ServiceInfo> | undefined;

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
    const found = this.#find(asker, name);
    return found && withIpv6(found.on.overlay, found.meaning.addresses);
  }

  /**
   * Returns the SRV targets of a name (the tasks of a service, or one container), each with the port number; an empty list
   * if the service has no such port, undefined if the name is unknown.
   */
  serversOf(asker: SandboxRecord, name: string, port: string, protocol: string): PortServer[] | undefined {
    const found = this.#find(asker, name);
    if (found?.meaning.servers === undefined) return undefined;
    const { ports, servers } = found.meaning.servers;
    const number = portNumber(ports, port, protocol);
    if (number === undefined) return [];
    return servers.map((one) => ({
      ...one,
      addresses: withIpv6(found.on.overlay, one.addresses),
      port: number,
    }));
  }

  /** A name of the asker's own stack, on any of its networks, comes before all others. */
  #find(asker: SandboxRecord, name: string): Found | undefined {
    const service = this.#serviceOf(asker);
    const stack = (service?.oneOffOf === undefined ? service : this.#serviceNamed(service.oneOffOf))?.stack;
    const own = stack === undefined ? [] : this.#findAll(asker, name, stack);
    // On a network of one node, the stack's service may have no task although it has some on the asker's next network.
    if (own.length > 0) return own.find(({ meaning }) => meaning.addresses.length > 0) ?? own[0];
    const [other] = this.#findAll(asker, name);
    // The stack's `db` may have been removed with the asker, which would then write its last data to another stack's.
    if (stack !== undefined && service?.isRemoved && other?.meaning.kind === 'alias') return undefined;
    return other;
  }

  /** Looks a name up on each network of the container, both as given and without the suffix `.<network name>`. */
  #findAll(asker: SandboxRecord, name: string, stack?: string): Found[] {
    const wanted = name.toLowerCase();
    return asker.attachments.flatMap((on) => {
      const names = this.#namesOf(on.networkId);
      const lookUp = (key: string) =>
        names.meaningOf(on.links?.[key] ?? key, withoutPrefixLength(on.address), stack);
      const meaning = lookUp(wanted) ?? lookUp(withoutSuffix(wanted, this.#networkName(on)));
      return meaning === undefined ? [] : { on, meaning };
    });
  }

  /** A task on networks of its own node has no endpoint, so its name is the only link to its service. */
  #serviceOf({ names: [name = ''] }: SandboxRecord): ServiceInfo | undefined {
    return this.#serviceNamed(serviceOfTaskName(name) ?? '');
  }

  #serviceNamed(name: string): ServiceInfo | undefined {
    this.#servicesByName ??= new Map(
      this.#input.groups
        .values()
        .flatMap(({ service }) => (service ? [[service.name, service] as const] : [])),
    );
    return this.#servicesByName.get(name);
  }

  /** Returns the reverse name of an address, as `name.network`. */
  nameOf(asker: SandboxRecord, address: string): string | undefined {
    for (const on of asker.attachments) {
      const known = on.overlay === undefined ? address : ipv4For(on.overlay, address);
      const name = this.#namesOf(on.networkId).reverse.get(known);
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
    return this.#networks.getOrInsertComputed(networkId, () => this.#computeNames(networkId));
  }

  #computeNames(networkId: string): NetworkNames {
    const names = new NetworkNames();
    const local = this.#input.locals.get(networkId);
    // As in Docker, containers on the default bridge cannot resolve each other's names.
    if (local?.name === 'bridge') return names;
    const known = new Map<string, EndpointInfo>();
    for (const group of this.#input.groups.values()) {
      addReserved(names, networkId, group.service);
      if (local === undefined) addGroup(names, networkId, group, known);
    }
    for (const sandbox of this.#input.sandboxes.values())
      for (const on of sandbox.attachments.filter((each) => each.networkId === networkId)) {
        const endpoint = known.get(withoutPrefixLength(on.address));
        const service = endpoint
          ? this.#input.groups.get(endpoint.serviceId)?.service
          : this.#serviceOf(sandbox);
        addSandbox(names, { sandbox, on, endpoint, service });
      }
    return names;
  }
}

interface Found {
  readonly on: AttachmentRecord;
  readonly meaning: Meaning;
}

/** A container of this node on one network. */
interface LocalContainer {
  readonly sandbox: SandboxRecord;
  readonly on: AttachmentRecord;
  /** Absent on a network of this node, and until the managers have sent it. */
  readonly endpoint: EndpointInfo | undefined;
  readonly service: ServiceInfo | undefined;
}

function addSandbox(names: NetworkNames, { sandbox, on, endpoint, service }: LocalContainer): void {
  const address = withoutPrefixLength(on.address);
  const all = [
    ...(on.withoutIpv4 ? [] : [address]),
    ...(on.ipv6 ? [withoutPrefixLength(on.ipv6.address)] : []),
  ];
  const servers = { ports: [], servers: [{ name: sandbox.names[0] ?? address, addresses: all }] };
  // The aliases of an endpoint already belong to its service.
  for (const name of endpoint ? sandbox.names : [...sandbox.names, ...on.aliases]) {
    const addresses = endpoint?.names.includes(name) ? [] : all;
    names.add(name, { kind: 'container', service, addresses, servers });
  }
  for (const each of all) names.call(each, sandbox.names[0]);
}

/** Keeps the names of a service for its stack, whether or not they have addresses. */
function addReserved(names: NetworkNames, networkId: string, service: ServiceInfo | undefined): void {
  const { aliases = [], reserved = [] } = namesOn(networkId, service) ?? {};
  for (const name of [...aliases, ...reserved])
    for (const key of [name, `tasks.${name}`])
      names.add(key, { kind: 'container', service, addresses: [], isPrivate: true });
}

function namesOn(networkId: string, service: ServiceInfo | undefined): ServiceNames | undefined {
  return service?.names?.find((names) => names.networkId === networkId);
}

/** Returns the addresses; on an overlay network with IPv6, also the IPv6 addresses derived from them. */
function withIpv6(overlay: DualStack | undefined, addresses: readonly string[]): readonly string[] {
  return overlay === undefined
    ? addresses
    : bothFamilies(
        overlay,
        addresses.filter((address) => !isIpv6(address)),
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
      names.add(name, { kind: 'container', service, addresses });
    for (const address of addresses) {
      known.set(address, endpoint);
      names.call(address, endpoint.names[0]);
    }
  }
  const vip = virtualAddress(networkId, service);
  const isOnNetwork = vip !== undefined || onNetwork.length > 0 || namesOn(networkId, service) !== undefined;
  if (service !== undefined && isOnNetwork)
    addService(names, service, { networkId, endpoints: onNetwork, vip });
}

function addService(names: NetworkNames, service: ServiceInfo, onNetwork: ServiceOnNetwork): void {
  const { networkId, endpoints, vip } = onNetwork;
  const servers = { ports: service.endpoint.ports, servers: serversOn(networkId, endpoints) };
  const active = servers.servers.flatMap(({ addresses }) => addresses);
  const ownAnswers = service.hasComposeNames ? ownAnswersOf(onNetwork) : undefined;
  const add = (name: string, kind: Claim['kind'], isPrivate: boolean): void => {
    const claim = { kind, service, servers, isPrivate };
    names.add(`tasks.${name}`, { ...claim, addresses: active });
    names.add(name, { ...claim, addresses: vip === undefined ? active : [vip], ownAnswers });
  };
  add(service.name, 'service', false);
  const ofTasks = aliasesOf(networkId, endpoints);
  const { aliases = [], arePrivate = false } = namesOn(networkId, service) ?? {};
  for (const alias of ofTasks.union(new Set(aliases))) add(alias, 'alias', arePrivate && !ofTasks.has(alias));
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

function ownAnswersOf(service: ServiceOnNetwork): ReadonlyMap<string, OwnAnswer> {
  return new Map(
    service.endpoints.flatMap((task) =>
      addressesOn(service.networkId, task.networks).map((address): [string, OwnAnswer] => [
        address,
        (common) => ownAnswer(task, common, service),
      ]),
    ),
  );
}

/**
 * Returns the addresses that a task gets for the names of its own service. As in Compose, a service with one replica finds the
 * task's address there, so a program can listen at it. While a task starts, its health check must not test the task that it
 * replaces. Without a virtual address the other replicas stay in the answer, because programs find their peers by it.
 */
function ownAnswer(
  task: EndpointInfo,
  common: readonly string[],
  { networkId, endpoints, vip }: ServiceOnNetwork,
): readonly string[] {
  const addressesOf = ({ networks }: EndpointInfo): string[] => addressesOn(networkId, networks);
  const isPeer = (other: EndpointInfo): boolean => replicaOf(other) !== replicaOf(task);
  const own = addressesOf(task);
  if (task.startPhase !== undefined)
    return vip === undefined
      ? [...own, ...namedEndpoints(endpoints).filter(isPeer).flatMap(addressesOf)]
      : own;
  const isAlone = (task.active || task.standby) && !balancedEndpoints(endpoints).some(isPeer);
  return isAlone ? common.flatMap((address) => (address === vip ? own : address)) : common;
}

/** Returns the tasks to which the service's names lead. */
function serversOn(networkId: string, endpoints: readonly EndpointInfo[]): NamedServers['servers'] {
  return namedEndpoints(endpoints).map((endpoint) => ({
    name: endpoint.names[0] ?? endpoint.taskId,
    addresses: addressesOn(networkId, endpoint.networks),
  }));
}

/** Returns the aliases that tasks have on a network. During an update, they differ from those of their service's spec. */
function aliasesOf(networkId: string, endpoints: readonly EndpointInfo[]): Set<string> {
  const attachments = endpoints.flatMap((endpoint) => endpoint.networks);
  return new Set(attachments.filter((on) => on.networkId === networkId).flatMap((on) => on.aliases ?? []));
}
