import { isIpv4, isIpv6, withoutPrefixLength } from '#proto/base/ip.ts';
import type { EndpointInfo, NetworkState, ServiceInfo } from '#proto/types/assignments.ts';
import { meshBucketAddress } from '#proto/types/mesh.ts';
import type { NetworkAttachment } from '#proto/types/objects.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import { destinationsOf, namedEndpoints, targetsOf } from './balancing.ts';
import type { MeshContext, PlanContext, RouterContext } from './context.ts';
import {
  type Fragment,
  type FragmentPart,
  fragmentPart,
  type NamespaceId,
  NODE_NAMESPACE,
} from './fragment.ts';
import { bothFamilies, ipv6For } from './ipv6.ts';
import { type Item, route } from './items.ts';
import { routerNamespace } from './names.ts';
import { nextHop, nextHop6, ROUTER_DEVICE } from './node.ts';
import { isProxied, proxiedElements } from './published/proxied.ts';
import { shutElements } from './shut.ts';
import type { Chain, Family } from './table.ts';
import { translated } from './translator.ts';

/** A service and its tasks, sorted by id. The service is absent if it was removed and tasks of it remain. */
export interface ServiceGroup {
  readonly service?: ServiceInfo;
  readonly endpoints: readonly EndpointInfo[];
}

/** Groups the tasks of a cluster state by service. */
export function groupByService(state: NetworkState): Map<string, ServiceGroup> {
  const groups = new Map<string, { service?: ServiceInfo; endpoints: EndpointInfo[] }>();
  for (const service of state.services.values()) groups.set(service.id, { service, endpoints: [] });
  for (const endpoint of state.endpoints.values()) {
    const group = groups.get(endpoint.serviceId);
    if (group === undefined) groups.set(endpoint.serviceId, { endpoints: [endpoint] });
    else group.endpoints.push(endpoint);
  }
  for (const group of groups.values()) group.endpoints.sort((a, b) => (a.taskId < b.taskId ? -1 : 1));
  return groups;
}

/** A port that a service publishes on this node, and for which address families. */
export interface ServicePort {
  readonly port: PortConfig;
  readonly families: readonly Family[];
  /** The proxy's listening port, if the service uses the PROXY protocol (published/proxied.ts). */
  readonly listener?: number | undefined;
}

/**
 * Plans one service on this node: load balancing on each of its networks, routes to its tasks, and its published ports.
 */
export function serviceFragment(
  context: PlanContext,
  whole: ServiceGroup,
  ports: readonly ServicePort[],
): Fragment {
  const group = reachablePart(context, whole);
  const parts: [NamespaceId, FragmentPart][] = Object.values(context.routers).map((router) => [
    routerNamespace(router.id),
    routerPart(context, router, group),
  ]);
  const { mesh } = context;
  if (
    mesh !== undefined &&
    group.service !== undefined &&
    ports.length + (group.service.loopbackPorts?.length ?? 0) > 0
  )
    parts.push([NODE_NAMESPACE, publishedPart(context, mesh, group, ports)]);
  return new Map(parts.filter(([, { items, elements }]) => items.length + elements.length > 0));
}

/** Returns the group without its unreachable tasks: those on nodes that lost their address to another node (`displaced`). */
export function reachablePart({ displaced }: PlanContext, group: ServiceGroup): ServiceGroup {
  if (displaced.length === 0) return group;
  return { ...group, endpoints: group.endpoints.filter(({ nodeId }) => !displaced.includes(nodeId)) };
}

function routerPart(context: PlanContext, router: RouterContext, group: ServiceGroup): FragmentPart {
  const vip = virtualAddress(router.id, group.service);
  const routes = group.endpoints.flatMap((endpoint) => remoteRoutes(context, router, endpoint));
  if (vip === undefined || group.service === undefined) return fragmentPart({ items: routes });
  const name = `s_${group.service.id}`;
  const addressesOf = ({ networks }: EndpointInfo): string[] => addressesOn(router.id, networks);
  const targets = targetsOf(context.mesh, group, addressesOf, namedEndpoints);
  const targets6 = targets.flatMap((target) => {
    const address = ipv6For(router, target.address);
    return address === undefined ? [] : { ...target, address };
  });
  const vips = bothFamilies(router, [vip]);
  const familyOf = (address: string): Family => (isIpv6(address) ? 'ip6' : 'ip');
  return fragmentPart({
    // The router owns the virtual address, so it answers ping and refuses connections immediately if the service has no
    // task.
    items: [...vips.map((to) => route({ local: true, to, device: 'lo' })), ...routes],
    chains: vips.map((own) => {
      const family = familyOf(own);
      return { name, to: destinationsOf(family === 'ip' ? targets : targets6, group.service), family };
    }),
    elements: [
      ...vips.map((key) => ({ set: 'vips', key, value: `goto ${name}`, family: familyOf(key) })),
      ...shutElements(
        bothFamilies(router, group.endpoints.filter(({ isShut }) => isShut).flatMap(addressesOf)),
      ),
    ],
  });
}

/** Returns the service's virtual address on a network; undefined with `endpoint_mode: dnsrr`. */
export function virtualAddress(networkId: string, service: ServiceInfo | undefined): string | undefined {
  if (service === undefined || service.endpoint.mode === 'dnsrr') return undefined;
  const vip = service.endpoint.vips.find((candidate) => candidate.networkId === networkId);
  return vip === undefined ? undefined : addressIn(vip.addr);
}

/** Returns a task's addresses on a network. */
export function addressesOn(networkId: string, attachments: readonly NetworkAttachment[]): string[] {
  const onNetwork = attachments.filter((on) => on.networkId === networkId);
  return onNetwork.flatMap((on) => on.addresses.flatMap((cidr) => addressIn(cidr) ?? []));
}

/** Returns the address of a CIDR, or undefined if it is invalid: invalid text must not reach an nftables command. */
function addressIn(cidr: string): string | undefined {
  const address = withoutPrefixLength(cidr);
  return isIpv4(address) ? address : undefined;
}

export function remoteRoutes(
  context: PlanContext,
  router: RouterContext,
  endpoint: Pick<EndpointInfo, 'nodeId' | 'networks'>,
): Item[] {
  const index = context.peers[endpoint.nodeId];
  if (index === undefined) return [];
  return bothFamilies(router, addressesOn(router.id, endpoint.networks)).map((to) => {
    const via = isIpv6(to) ? nextHop6(index) : nextHop(index);
    return route({ to, via, device: ROUTER_DEVICE, onlink: true });
  });
}

function publishedPart(
  { names, translates }: PlanContext,
  mesh: MeshContext,
  group: ServiceGroup,
  ports: readonly ServicePort[],
): FragmentPart {
  const chains: Chain[] = [];
  const shut = group.endpoints
    .flatMap(({ isShut, meshAddr = '' }) => (isShut && addressIn(meshAddr)) || [])
    .map((base) => meshTarget(mesh, 'tcp', base));
  const elements = shutElements(translates ? [...shut, ...shut.map(translated)] : shut);
  for (const { port, families, listener } of ports) {
    const name = `p_${group.service?.id}_${port.protocol}_${port.publishedPort}`;
    const key = portKey(port.protocol, port.publishedPort);
    const proxied = isProxied(group.service, port);
    for (const family of proxied ? (['ip'] as const) : families) {
      const { to } = portChain(mesh, group, { name, port, family });
      chains.push({ name, to: to && proxied ? { ...to, clientIsPort: true } : to, family });
      if (!proxied) elements.push({ set: 'ports', key, value: `goto ${name}`, family });
    }
    const way = { key, publishedPort: port.publishedPort ?? 0, chain: name };
    if (proxied) elements.push(...proxiedElements(names, way, { families, listener }));
  }
  return fragmentPart({ chains, elements });
}

/** Returns the chain that sends the connections of a published port to the mesh addresses of the service's tasks. */
export function portChain(
  mesh: MeshContext,
  group: ServiceGroup,
  { name, port, family }: { readonly name: string; readonly port: PortConfig; readonly family: Family },
): Chain {
  const targets = targetsOf(mesh, group, ({ meshAddr = '' }) => addressIn(meshAddr) ?? []).map((base) => {
    const address = meshTarget(mesh, port.protocol, base.address);
    return { ...base, address: family === 'ip' ? address : translated(address) };
  });
  return { name, to: destinationsOf(targets, group.service, port), family };
}

/** Returns the key of a port in the nftables map `ports`. */
export function portKey(protocol: string, port: number | undefined): string {
  return `${protocol} . ${port}`;
}

/**
 * Returns the mesh address to which this node sends packets for a task. For TCP, the address within the task's block depends
 * on the sending node, so that connections from one client port through different nodes stay separate. UDP servers reply
 * from their first address, so UDP always uses that address.
 */
export function meshTarget(mesh: MeshContext, protocol: string, base: string): string {
  return protocol === 'udp' ? base : meshBucketAddress(base, mesh.index);
}
