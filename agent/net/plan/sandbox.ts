import { formatSubnet, isIpv6, macOf, subnet6Of, subnetOf, withoutPrefixLength } from '#proto/base/ip.ts';
import { MESH_BUCKETS, meshContainerAddress } from '#proto/types/mesh.ts';
import { ISOLATED_LABEL } from '#proto/types/volumes/restore-test.ts';
import type { LocalNetwork, PortBinding } from '../../core/networks/node-network.ts';
import type { MeshContext, PlanContext, RouterContext } from './context.ts';
import { type Fragment, type FragmentPart, type NamespaceId, NODE_NAMESPACE } from './fragment.ts';
import { UNSPECIFIED_IPV6 } from './ipv6.ts';
import {
  addLink,
  address,
  address6,
  addressesOf,
  deviceSetting,
  type Item,
  interfaceSysctl,
  isolatedPort,
  LOOPBACK,
  link,
  linkUp,
  neighbour,
  policyRule,
  route,
  route6,
  routingSettings,
} from './items.ts';
import { listenerRules, listenersTable } from './listeners.ts';
import { bridgeCidr, bridgeDevice, bridgeMac, bridgeMtu, macvlanItems } from './local.ts';
import { gatewayLink, outerVethName, ROUTE_DEVICE, routeLink, routerNamespace } from './names.ts';
import { type AttachmentRecord, deviceOf, isForRoutesOnly, type SandboxRecord } from './sandbox-record.ts';
import { meshTarget, portKey } from './services.ts';
import type { Chain, SetElement } from './table.ts';
import { translated } from './translator.ts';
import { loweredMtu } from './wireguard/device.ts';

/** MAC address of the outer end of a container's veth pairs. */
const GATEWAY_MAC = 'ee:ee:ee:ee:ee:ee';
/** Address of the resolver for containers. */
export const RESOLVER_ADDRESS = '127.0.0.11';
/** Number of the routing table in a container for answers to HTTP routes, and the priority of its rule. */
const ANSWER_TABLE = 9_000;
const WITHOUT_IPV6 = { 'net/ipv6/conf/default/disable_ipv6': 1 };
const WITH_IPV6 = {
  'net/ipv6/conf/default/disable_ipv6': 0,
  'net/ipv6/conf/default/accept_dad': 0,
  'net/ipv6/conf/default/accept_ra': 0,
};

type Locals = ReadonlyMap<string, LocalNetwork>;

/** Returns the container's first mesh address; undefined without a slot or mesh. */
export function meshAddressOf(mesh: MeshContext | undefined, sandbox: SandboxRecord): string | undefined {
  if (mesh === undefined || sandbox.slot === undefined) return undefined;
  return meshContainerAddress(mesh.pool, mesh.index, sandbox.slot);
}

/** Returns the address of the container's `gw0`; undefined if it has none. */
export function gatewayAddressOf(mesh: MeshContext | undefined, sandbox: SandboxRecord): string | undefined {
  return isForRoutesOnly(sandbox) ? undefined : meshAddressOf(mesh, sandbox);
}

/**
 * Plans a container's namespace and interfaces, the routes to it from the node and the routers, and its published
 * ports.
 */
export function sandboxFragment(context: PlanContext, locals: Locals, sandbox: SandboxRecord): Fragment {
  const parts = new Map<NamespaceId, FragmentPart>();
  const add = (id: NamespaceId, more: Partial<FragmentPart>): void => {
    parts.set(id, merge(parts.get(id), more));
  };
  const id = sandbox.containerId;
  const withIpv6 = sandbox.attachments.some((on) => on.ipv6 !== undefined);
  add(id, { items: [LOOPBACK], settings: withIpv6 ? WITH_IPV6 : WITHOUT_IPV6 });
  addMeshLink(add, context, locals, sandbox);
  const exit = gatewayAddressOf(context.mesh, sandbox);
  const way = exitNetworks(locals, sandbox);
  for (const attachment of sandbox.attachments) {
    const router = context.routers[attachment.networkId];
    const local = locals.get(attachment.networkId);
    if (attachment.overlay !== undefined && router !== undefined)
      addOverlay(add, context, id, router, attachment);
    else if (local?.driver === 'macvlan')
      add(id, {
        items: macvlanItems(local, attachment, { netns: `${context.netnsDir}/${id}`, containerId: id }),
      });
    else if (local?.driver === 'bridge')
      addBridge(add, context, id, local, attachment, exit === undefined && way.resolver === attachment);
    add(id, { items: (attachment.sysctls ?? []).map((each) => interfaceSysctl(deviceOf(attachment), each)) });
  }
  if (way.exit !== undefined && (exit === undefined || leavesByBridge(locals, sandbox)))
    add(id, {
      items: [route({ to: 'default', via: way.exit.gateway, device: deviceOf(way.exit) })],
    });
  add(id, { items: defaultRouteItems6(locals, sandbox) });
  add(NODE_NAMESPACE, portsPart(context, locals, sandbox, exit));
  return parts;
}

function merge(old: FragmentPart | undefined, more: Partial<FragmentPart>): FragmentPart {
  const settings = more.settings ?? old?.settings;
  const base = more.base ?? old?.base;
  return {
    items: [...(old?.items ?? []), ...(more.items ?? [])],
    chains: [...(old?.chains ?? []), ...(more.chains ?? [])],
    elements: [...(old?.elements ?? []), ...(more.elements ?? [])],
    ...(settings === undefined ? {} : { settings }),
    ...(base === undefined ? {} : { base }),
  };
}

type Add = (id: NamespaceId, more: Partial<FragmentPart>) => void;

/**
 * Whether a container with `gw0` keeps its default route on a bridge, so that its connections survive `docker network
 * connect` to an overlay network. True if it publishes no mesh ports and its first non-internal network is a bridge.
 */
function leavesByBridge(locals: Locals, { attachments, mesh }: SandboxRecord): boolean {
  const first = attachments.find(
    (on) => on.gateway !== '' && !(on.overlay ?? locals.get(on.networkId))?.internal,
  );
  return !mesh && first !== undefined && locals.get(first.networkId)?.driver === 'bridge';
}

/**
 * Chooses among a container's local networks: `exit`, the first one that is not internal, for the default route, and
 * `resolver`, a bridge, for the route to the node's resolver.
 */
function exitNetworks(
  locals: Locals,
  sandbox: SandboxRecord,
): { exit?: AttachmentRecord; resolver?: AttachmentRecord } {
  const own = sandbox.attachments.filter((on) => locals.has(on.networkId));
  const exit = exitOf(locals, own);
  // The node, and so its resolver, cannot be reached through a macvlan device.
  const bridges = own.filter((on) => locals.get(on.networkId)?.driver === 'bridge');
  const resolver = exit && bridges.includes(exit) ? exit : bridges[0];
  return { ...(exit === undefined ? {} : { exit }), ...(resolver === undefined ? {} : { resolver }) };
}

function exitOf(locals: Locals, attachments: readonly AttachmentRecord[]): AttachmentRecord | undefined {
  return attachments.find((on) => on.gateway !== '' && locals.get(on.networkId)?.internal === false);
}

/** Returns the local networks of a container's default routes. */
export function exitLocals(
  locals: Locals,
  attachments: readonly AttachmentRecord[],
): Readonly<Record<'ipv4' | 'ipv6', LocalNetwork | undefined>> {
  const networkOf = (on: AttachmentRecord | undefined) => on && locals.get(on.networkId);
  return { ipv4: networkOf(exitOf(locals, attachments)), ipv6: networkOf(exitOf6(locals, attachments)) };
}

/** Returns the default route for IPv6, through the first network with IPv6 that is not internal. */
function defaultRouteItems6(locals: Locals, { attachments }: SandboxRecord): Item[] {
  const exit = exitOf6(locals, attachments);
  return exit?.ipv6 ? [route6('default', deviceOf(exit), exit.ipv6.gateway)] : [];
}

function exitOf6(locals: Locals, attachments: readonly AttachmentRecord[]): AttachmentRecord | undefined {
  return attachments.find((on) => on.ipv6?.gateway && locals.get(on.networkId)?.internal === false);
}

/**
 * Returns the container's IPv6 address to which published ports lead; undefined unless its IPv6 default route is on a
 * bridge.
 */
export function publishedAddress6(
  locals: Locals,
  attachments: readonly AttachmentRecord[],
): string | undefined {
  const exit = exitOf6(locals, attachments);
  if (exit?.ipv6 === undefined || locals.get(exit.networkId)?.driver !== 'bridge') return undefined;
  return withoutPrefixLength(exit.ipv6.address);
}

/** Plans the link with the container's mesh addresses: `gw0`, or a link on which it only answers HTTP routes. */
function addMeshLink(add: Add, context: PlanContext, locals: Locals, sandbox: SandboxRecord): void {
  const { mesh } = context;
  const first = meshAddressOf(mesh, sandbox);
  if (mesh === undefined || first === undefined) return;
  const id = sandbox.containerId;
  const isGateway = !isForRoutesOnly(sandbox);
  const isDefault = isGateway && !leavesByBridge(locals, sandbox);
  const ends = isGateway
    ? { device: gatewayLink(id), inner: 'gw0' }
    : { device: routeLink(id), inner: ROUTE_DEVICE };
  add(NODE_NAMESPACE, meshLinkOutside(context, mesh, sandbox, { ...ends, exit: first }));
  add(id, { items: isGateway ? gatewayInside(mesh, first, isDefault) : routeLinkInside(mesh, first) });
  add(id, { items: loweredMtu(mesh, ends.inner, mesh.mtu) });
  if (!isDefault && sandbox.routedService !== undefined)
    add(id, { items: answerRoute(mesh, first, ends.inner) });
  const { narrowListeners: listeners } = sandbox;
  if (listeners !== undefined)
    add(id, {
      base: listenersTable(blockOf(first), listeners),
      items: isDefault ? [] : listenerRules(listeners, ANSWER_TABLE),
    });
  // Without this, the container could reach services of the node at link-local addresses.
  if (sandbox.attachments.some((on) => on.ipv6 !== undefined))
    add(id, { items: [deviceSetting(ends.inner, 'disable_ipv6', 1, 'ipv6')] });
}

/** The device gets no address, so that a program that looks for its own address still finds that of its network. */
function routeLinkInside(mesh: MeshContext, first: string): Item[] {
  return [
    linkUp(ROUTE_DEVICE),
    route({ local: true, to: blockOf(first), device: ROUTE_DEVICE }),
    neighbour(ROUTE_DEVICE, mesh.address, GATEWAY_MAC),
  ];
}

/** Sends packets from the mesh addresses through their link, in a container whose default route uses another device. */
function answerRoute(mesh: MeshContext, first: string, device: string): Item[] {
  return [
    route({ to: 'default', via: mesh.address, device, onlink: true, table: String(ANSWER_TABLE) }),
    policyRule({
      priority: ANSWER_TABLE,
      from: blockOf(first),
      action: { kind: 'lookup', table: ANSWER_TABLE },
    }),
  ];
}

function meshLinkOutside(
  context: PlanContext,
  mesh: MeshContext,
  sandbox: SandboxRecord,
  { device, inner, exit }: Readonly<Record<'device' | 'inner' | 'exit', string>>,
): Partial<FragmentPart> {
  const group = context.names.insideGroup;
  const items = [
    link({
      name: device,
      fixed: 'veth',
      create: addLink({
        name: inner,
        mac: macOf(exit),
        mtu: mesh.mtu,
        driver: {
          kind: 'veth',
          peer: { name: device, netns: context.ownNetns, mac: GATEWAY_MAC, mtu: mesh.mtu, group },
        },
      }),
      createIn: sandbox.containerId,
      inner,
      goesWithPeer: true,
      mtu: mesh.mtu,
      group,
    }),
    ...routingSettings(device, 'strict'),
    neighbour(device, exit, macOf(exit)),
    // By the source, a task's node recognizes the connections of HAProxy.
    route({ to: blockOf(exit), via: exit, device, onlink: true, source: mesh.address }),
  ];
  if (!isInternalOnly(sandbox)) return { items, elements: [] };
  const isIsolated = sandbox.attachments.every((on) => on.overlay?.labels?.[ISOLATED_LABEL]);
  const ofNode = isIsolated ? [{ set: 'dns_only', key: `"${device}"` }] : [];
  return { items, elements: [{ set: 'inside', key: blockOf(exit) }, ...ofNode] };
}

/** Whether the container is only on internal overlay networks. */
function isInternalOnly(sandbox: SandboxRecord): boolean {
  const overlays = sandbox.attachments.flatMap((on) => on.overlay ?? []);
  return overlays.length > 0 && overlays.every((network) => network.internal);
}

/** Returns the block of a container's mesh addresses, as CIDR. */
export function blockOf(exit: string): string {
  return `${exit}/${32 - Math.log2(MESH_BUCKETS)}`;
}

function gatewayInside(mesh: MeshContext, exit: string, isDefault: boolean): Item[] {
  return [
    linkUp('gw0'),
    address('gw0', `${exit}/32`),
    route({ local: true, to: blockOf(exit), device: 'gw0' }),
    route({ to: mesh.address, device: 'gw0' }),
    neighbour('gw0', mesh.address, GATEWAY_MAC),
    ...(isDefault ? [route({ to: 'default', via: mesh.address, device: 'gw0', source: exit })] : []),
    ...resolverItems('gw0', exit, GATEWAY_MAC),
  ];
}

/** Routes 127.0.0.11 to the node; all other loopback addresses stay in the container. */
function resolverItems(device: string, source: string, gatewayMac: string): Item[] {
  return [
    route({ to: RESOLVER_ADDRESS, device, source, table: 'local' }),
    neighbour(device, RESOLVER_ADDRESS, gatewayMac),
    deviceSetting(device, 'route_localnet', 1),
  ];
}

function addOverlay(
  add: Add,
  context: PlanContext,
  id: string,
  router: RouterContext,
  on: AttachmentRecord,
): void {
  const device = deviceOf(on);
  const outer = outerVethName(id, on.number);
  const ip = withoutPrefixLength(on.address);
  const ip6 = on.ipv6 && router.subnet6 ? withoutPrefixLength(on.ipv6.address) : undefined;
  const namespace = routerNamespace(router.id);
  add(namespace, {
    items: [
      link({
        name: outer,
        fixed: 'veth',
        create: addLink({
          name: device,
          mac: on.mac,
          mtu: router.mtu,
          driver: {
            kind: 'veth',
            peer: {
              name: outer,
              netns: `${context.netnsDir}/${namespace}`,
              mac: GATEWAY_MAC,
              mtu: router.mtu,
            },
          },
        }),
        createIn: id,
        inner: device,
        goesWithPeer: true,
        mtu: router.mtu,
      }),
      route({ to: ip, device: outer }),
      neighbour(outer, ip, on.mac),
      ...(ip6 === undefined ? [] : [route({ to: ip6, device: outer }), neighbour(outer, ip6, on.mac)]),
    ],
    elements: [
      { set: 'self', key: `${ip} . ${ip}` },
      ...(ip6 === undefined ? [] : [{ set: 'self', key: `${ip6} . ${ip6}`, family: 'ip6' } as const]),
    ],
  });
  add(id, {
    items: [
      linkUp(device),
      ...loweredMtu(context.mesh ?? {}, device, router.mtu),
      address(device, on.address, true),
      route({ to: router.gateway, device }),
      neighbour(device, router.gateway, GATEWAY_MAC),
      route({ to: formatSubnet(subnetOf(router.subnet)), via: router.gateway, device, source: ip }),
      ...(on.ipv6 === undefined ? [] : overlayItems6(device, on.ipv6.address)),
    ],
  });
}

/** The gateway's link-local address, which is the same on every network. */
const GATEWAY6 = 'fe80::1';

/** The IPv6 address of a container on an overlay network, and its route to the network's subnet through the router. */
function overlayItems6(device: string, cidr: string): Item[] {
  return [
    address6(device, cidr, true),
    neighbour(device, GATEWAY6, GATEWAY_MAC),
    route6(formatSubnet(subnet6Of(cidr)), device, GATEWAY6),
  ];
}

function addBridge(
  add: Add,
  context: PlanContext,
  id: string,
  network: LocalNetwork,
  on: AttachmentRecord,
  resolver: boolean,
): void {
  const device = deviceOf(on);
  const outer = outerVethName(id, on.number);
  const ip = withoutPrefixLength(on.address);
  const mtu = bridgeMtu(network);
  const bridge = bridgeDevice(context.names, network);
  add(NODE_NAMESPACE, {
    items: [
      link({
        name: outer,
        fixed: 'veth',
        create: addLink({
          name: device,
          mac: on.mac,
          mtu,
          driver: { kind: 'veth', peer: { name: outer, netns: context.ownNetns, mtu } },
        }),
        createIn: id,
        inner: device,
        mtu,
        master: bridge,
      }),
      neighbour(bridge, ip, on.mac),
      // Without an address the bridge has no route to its subnet, and the resolver's answers need one.
      ...(resolver && bridgeCidr(network) === undefined ? [route({ to: ip, device: bridge })] : []),
      ...(network.apart ? [isolatedPort(outer)] : []),
    ],
  });
  add(id, {
    items: [
      linkUp(device),
      ...addressesOf(device, on),
      // A local route makes the address usable as a source, although no interface shows it.
      ...(resolver && on.withoutIpv4 ? [route({ local: true, to: ip, device })] : []),
      ...(resolver ? resolverItems(device, ip, bridgeMac(network)) : []),
    ],
  });
}

/** Plans the container's published ports: those of `docker run -p` and those published in host mode. */
function portsPart(
  { mesh, translates }: PlanContext,
  locals: Locals,
  sandbox: SandboxRecord,
  exit: string | undefined,
): Partial<FragmentPart> {
  const { exit: leads } = exitNetworks(locals, sandbox);
  const bridged = leads && locals.get(leads.networkId)?.driver === 'bridge' ? leads : undefined;
  const address6 = publishedAddress6(locals, sandbox.attachments);
  const target4Of = (port: PortBinding): string | undefined => {
    if (mesh !== undefined && exit !== undefined && !leavesByBridge(locals, sandbox))
      return meshTarget(mesh, port.protocol, exit);
    return bridged === undefined ? undefined : withoutPrefixLength(bridged.address);
  };
  const targetOf = (port: PortBinding): string | undefined => {
    const target = target4Of(port);
    if (!isIpv6(port.hostIp)) return target;
    if (address6 !== undefined) return address6;
    return translates && target !== undefined ? translated(target) : undefined;
  };
  const rows = sandbox.ports.flatMap((port, i) => {
    const target = targetOf(port);
    if (target === undefined || port.hostPort === 0) return [];
    const name = `c_${sandbox.containerId.slice(0, 12)}_${i}`;
    const to = { addresses: [target], port: { protocol: port.protocol, targetPort: port.containerPort } };
    const chain = { name, to, ...familyOf(port) };
    return [{ chain, element: { ...elementOf(port, name), ...familyOf(port) } }];
  });
  const elements = [...rows.map((row) => row.element), ...directElements(locals, sandbox)];
  return { chains: rows.map((row) => row.chain), elements };
}

/** Opens the published container ports at the container's own addresses, on bridges in the gateway mode `routed`. */
function directElements(locals: Locals, { attachments, ports }: SandboxRecord): SetElement[] {
  const keysOf = (cidr: string, isV6: boolean): string[] => {
    const own = ports.filter(({ hostIp }) => isIpv6(hostIp) === isV6);
    return [
      ...new Set(
        own.map((port) => `${withoutPrefixLength(cidr)} . ${portKey(port.protocol, port.containerPort)}`),
      ),
    ];
  };
  return attachments.flatMap(({ networkId, address: cidr, withoutIpv4, ipv6 }): SetElement[] => {
    const { gatewayMode, gatewayMode6, internal } = locals.get(networkId) ?? {};
    if (internal) return [];
    const keys = gatewayMode === 'routed' && !withoutIpv4 ? keysOf(cidr, false) : [];
    const keys6 = gatewayMode6 === 'routed' && ipv6 ? keysOf(ipv6.address, true) : [];
    return [
      ...keys.map((key) => ({ set: 'direct', key })),
      ...keys6.map((key) => ({ set: 'direct', key, family: 'ip6' }) as const),
    ];
  });
}

function elementOf(port: PortBinding, chain: string): SetElement {
  const key = portKey(port.protocol, port.hostPort);
  const value = `goto ${chain}`;
  if (isUnspecifiedAddress(port.hostIp)) return { set: 'ports', key, value };
  return { set: 'ports_ip', key: `${port.hostIp} . ${key}`, value };
}

function familyOf({ hostIp }: PortBinding): Pick<Chain, 'family'> {
  return isIpv6(hostIp) ? { family: 'ip6' } : {};
}

/** Whether a port is published at every address of one family of the node. */
export function isUnspecifiedAddress(hostIp: string): boolean {
  return hostIp === '' || hostIp === '0.0.0.0' || hostIp === UNSPECIFIED_IPV6;
}
