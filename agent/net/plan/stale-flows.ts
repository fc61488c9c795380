import { changedRows } from '#proto/base/changed-rows.ts';
import { addressNumber, formatAddress, isIpv4, isIpv6, withoutPrefixLength } from '#proto/base/ip.ts';
import type { EndpointInfo, NetworkState, ServiceInfo } from '#proto/types/assignments.ts';
import { atPort, type FlowKind } from '#proto/types/flows.ts';
import { MESH_BUCKETS } from '#proto/types/mesh.ts';
import type { PortConfig, PortProtocol } from '#proto/types/specs.ts';
import type { PlanContext } from './context.ts';
import { type NamespaceId, NODE_NAMESPACE } from './fragment.ts';
import { bothFamilies } from './ipv6.ts';
import { routerNamespace } from './names.ts';
import { meshAddressOf } from './sandbox.ts';
import type { SandboxRecord } from './sandbox-record.ts';
import { addressesOn, meshTarget } from './services.ts';
import { addressesOfTask, type TaskAddresses } from './state/task-addresses.ts';
import { isTranslated, translated } from './translator.ts';

type Addressed = Pick<EndpointInfo, 'networks' | 'meshAddr' | 'routeTarget'>;

/** Connection tracking entries to delete: those of one kind to these addresses in one namespace. */
export interface StaleFlows {
  readonly namespace: NamespaceId;
  readonly kind: FlowKind;
  readonly addresses: ReadonlySet<string>;
  /** With the kind `udp`: also the entries that lead from these frontends elsewhere than to their targets (udp-frontends.ts). */
  readonly frontends?: UdpFrontends | undefined;
}

/** By address family, followed by the address, the port, or both. */
export type UdpFrontends = ReadonlyMap<string, UdpFrontend>;

export interface UdpFrontend {
  readonly targets: ReadonlySet<string>;
  /** The targets' port; undefined for a virtual address, which keeps the port. */
  readonly port: number | undefined;
}

/**
 * Returns the conntrack entries to delete for tasks that left load balancing. UDP entries are deleted at once, because
 * UDP flows never close. So are entries of closed TCP connections, which would send a new connection from the same
 * client port to the old task. Open TCP and SCTP connections keep their entries until the task is removed. `current`
 * looks up the tasks of `after` by address.
 */
export function staleFlows(
  before: NetworkState | undefined,
  after: NetworkState | undefined,
  context: PlanContext,
  current: Pick<TaskAddresses, 'at'>,
): StaleFlows[] {
  if (before === undefined || before === after) return [];
  const found: Found = new Map();
  const left = new Set<string>();
  const { put, removed } = changedRows(before.endpoints, after?.endpoints ?? new Map());
  for (const [, old] of removed) addRemoved(found, context, old, { before, after });
  const inactive = put.flatMap(([id, now]) => {
    const old = before.endpoints.get(id);
    return old && mayGetConnections(old) && !now.active && now.startPhase !== 'starting' ? [old] : [];
  });
  for (const old of inactive) {
    const service = before.services.get(old.serviceId);
    const published = service && portsOf(service).map(({ protocol }) => protocol);
    addFlows(found, context, old, ['udp', 'closed tcp'], published);
  }
  for (const old of [...removed.map(([, endpoint]) => endpoint), ...inactive])
    for (const address of addressesOfTask(old)) left.add(address);
  if (found.size > 0) keepCurrent(found, left, current, context);
  return [...found.values()].filter((leaving) => leaving.addresses.size > 0);
}

/**
 * Adds the flows of a task that is no longer listed. If its machine has restarted or was removed, its clients have got neither
 * FIN nor reset. While its node is down the task may still run, so connections through the mesh are left to LostNodes.
 */
function addRemoved(
  found: Found,
  context: PlanContext,
  old: EndpointInfo,
  { before, after }: { readonly before: NetworkState; readonly after: NetworkState | undefined },
): void {
  const isRemote = old.nodeId !== before.self.nodeId;
  if (isRemote && after?.peers.get(old.nodeId)?.up === false) {
    addFlows(found, context, old, ['ended'], []);
    addFlows(found, context, { ...old, networks: [] }, ['udp', 'closed tcp']);
  } else if (isRemote && hasEnded(old, after?.services.get(old.serviceId)))
    addFlows(found, context, old, ['ended']);
  else
    addFlows(
      found,
      context,
      old,
      ['all'],
      hasRoutesOnly(before.services.get(old.serviceId)) ? [] : undefined,
    );
}

/** A running task leaves the list too, if this node no longer needs its service, or the service has lost its routes. */
function hasEnded({ routeTarget }: EndpointInfo, service: ServiceInfo | undefined): boolean {
  if (service === undefined) return false;
  return routeTarget === undefined || service.routeLabels !== undefined;
}

/** Returns the flows of one kind from this node to these tasks. */
export function flowsTo(endpoints: readonly Addressed[], kind: FlowKind, context: PlanContext): StaleFlows[] {
  const found: Found = new Map();
  for (const endpoint of endpoints) addFlows(found, context, endpoint, [kind]);
  return [...found.values()];
}

/**
 * Whether `after` sends connections to an address whose old conntrack entries are still being deleted (`pending`). That
 * deletion would also remove the entries of the task that now has the address.
 */
export function isAddressReused(
  pending: readonly StaleFlows[],
  before: NetworkState | undefined,
  after: NetworkState | undefined,
  context: PlanContext | undefined,
): boolean {
  if (pending.length === 0 || context === undefined || after === undefined) return false;
  const { put } = changedRows(before?.endpoints ?? new Map(), after.endpoints);
  const reached = put.flatMap(([, now]) => (mayGetConnections(now) ? reachedAt(now, 'all', context) : []));
  return reached.some(([namespace, address]) =>
    pending.some((flows) => flows.namespace === namespace && flows.addresses.has(address)),
  );
}

/** Whether only HAProxy uses the mesh addresses of a service's tasks. Its flows are not translated, so none is stale. */
function hasRoutesOnly(service: ServiceInfo | undefined): boolean {
  return service?.routeLabels !== undefined && portsOf(service).length === 0;
}

function portsOf({ endpoint, loopbackPorts = [] }: ServiceInfo): PortConfig[] {
  return [...endpoint.ports, ...loopbackPorts];
}

export function mayGetConnections({ active, standby = false, startPhase }: EndpointInfo): boolean {
  return active || standby || startPhase === 'starting';
}

type Found = Map<string, StaleFlows & { addresses: Set<string> }>;

/** `published`: the protocols of the service's published ports. Only these have flows in the node's namespace. */
function addFlows(
  found: Found,
  context: PlanContext,
  endpoint: Addressed,
  kinds: readonly FlowKind[],
  published?: readonly PortProtocol[],
): void {
  for (const kind of kinds) {
    const isPublished = published?.includes(kind === 'udp' ? 'udp' : 'tcp') ?? true;
    for (const [namespace, address] of reachedAt(endpoint, kind, context)) {
      if (namespace === NODE_NAMESPACE && !isPublished) continue;
      const key = `${namespace} ${kind}`;
      const leaving = found.get(key) ?? { namespace, kind, addresses: new Set<string>() };
      leaving.addresses.add(address);
      found.set(key, leaving);
    }
  }
}

/** Returns the addresses to which this node sends packets for a task. */
function reachedAt(
  endpoint: Addressed,
  kind: FlowKind | 'tcp',
  { mesh, routers, translates }: PlanContext,
): [NamespaceId, string][] {
  const overlay = endpoint.networks
    .filter((on) => routers[on.networkId] !== undefined)
    .flatMap(({ networkId }) =>
      bothFamilies(routers[networkId], addressesOn(networkId, endpoint.networks)).map(
        (ip): [NamespaceId, string] => [routerNamespace(networkId), ip],
      ),
    );
  const { meshAddr = '', routeTarget: { hostAddr, ports = [] } = {} } = endpoint;
  // The machine's other ports belong to other programs.
  if (kind === 'lost' && hostAddr !== undefined)
    return ports.map(({ port }) => [NODE_NAMESPACE, atPort(hostAddr, port)]);
  if (mesh === undefined || !isIpv4(meshAddr)) return overlay;
  const protocols =
    kind === 'udp' ? ['udp'] : kind === 'tcp' || kind === 'closed tcp' ? ['tcp'] : ['udp', 'tcp'];
  const targets = protocols.map((protocol) => meshTarget(mesh, protocol, meshAddr));
  const published = translates ? [...targets, ...targets.map(translated)] : targets;
  return [...overlay, ...published.map((ip): [NamespaceId, string] => [NODE_NAMESPACE, ip])];
}

/**
 * Returns the addresses at which TCP connections through this node reach a task. For a local task (`sandbox`), these are all
 * addresses of its container, because other nodes send to different mesh addresses than this node.
 */
export function connectionsTo(
  endpoint: EndpointInfo,
  sandbox: SandboxRecord | undefined,
  context: PlanContext,
): readonly (readonly [NamespaceId, string])[] {
  const all =
    sandbox === undefined
      ? reachedAt(endpoint, 'tcp', context)
      : flowsToContainer(sandbox, 'all', context).flatMap(({ namespace, addresses }) =>
          [...addresses].map((address) => [namespace, address] as const),
        );
  // A connection translated from IPv6 also has an IPv4 entry, and must be counted only once.
  return all.filter(([, address]) => !isTranslated(address));
}

/** Excludes addresses that another task has now. */
function keepCurrent(
  found: Found,
  left: ReadonlySet<string>,
  current: Pick<TaskAddresses, 'at'>,
  context: PlanContext,
): void {
  for (const endpoint of new Set([...left].map((address) => current.at(address)))) {
    if (endpoint === undefined) continue;
    for (const kind of ['all', 'ended', 'udp', 'closed tcp'] as const)
      for (const [namespace, address] of reachedAt(endpoint, kind, context))
        found.get(`${namespace} ${kind}`)?.addresses.delete(address);
  }
}

/** Returns the flows to one container of this node in all namespaces. */
export function flowsToContainer(
  sandbox: SandboxRecord,
  kind: 'all' | 'udp',
  context: PlanContext,
): StaleFlows[] {
  const leaving: StaleFlows[] = [];
  const nodeAddresses = new Set<string>();
  const exit = meshAddressOf(context.mesh, sandbox);
  if (exit !== undefined)
    for (let i = 0; i < MESH_BUCKETS; i++) nodeAddresses.add(formatAddress(addressNumber(exit) + i));
  for (const on of sandbox.attachments) {
    if (on.overlay === undefined) {
      nodeAddresses.add(withoutPrefixLength(on.address));
      if (on.ipv6 !== undefined) nodeAddresses.add(withoutPrefixLength(on.ipv6.address));
    } else {
      const namespace = routerNamespace(on.networkId);
      const addresses = new Set(bothFamilies(on.overlay, [withoutPrefixLength(on.address)]));
      leaving.push({ namespace, kind, addresses });
    }
  }
  if (context.translates)
    for (const address of [...nodeAddresses]) if (!isIpv6(address)) nodeAddresses.add(translated(address));
  return nodeAddresses.size === 0
    ? leaving
    : [...leaving, { namespace: NODE_NAMESPACE, kind, addresses: nodeAddresses }];
}
