import { isIpv4 } from '#proto/base/ip.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import { meshNodeAddress, meshSubnet, vtepMac } from '#proto/types/mesh.ts';
import type { MeshContext, PlanContext } from './context.ts';
import { type Fragment, type FragmentPart, fragmentPart, NODE_NAMESPACE } from './fragment.ts';
import {
  addLink,
  address,
  forwarding,
  type Item,
  link,
  neighbour,
  policyRule,
  route,
  routingSettings,
} from './items.ts';
import { resetChains } from './lost/resets.ts';
import { type InstanceNames, routerNamespace } from './names.ts';
import { hex } from './network-command.ts';
import { answersOnly, ingressMarkChain, ingressOutputChain, refuseUnassigned } from './published/ingress.ts';
import { proxiedChain } from './published/proxied.ts';
import { HALF_CLOSED_SETTING, shortEntryChains, timeoutsOf } from './published/timeouts.ts';
import { bridgeTable, reachChains } from './reach/rules.ts';
import { repeatedChain } from './repeated-chain.ts';
import { bridgeRulesBase, nodeRulesBase } from './rules/base.ts';
import { resetShut } from './shut.ts';
import type { Family } from './table.ts';
import { SEGMENT_BYTES_MAX, translated, translatorItems } from './translator.ts';
import {
  acceptTunnel,
  encryptedChains,
  encryptedTargetOf,
  vxlanTargetOf,
  wireguardChains,
} from './wireguard/device.ts';

/** The bits of a mark that identify the instance; the other bits are a node's mesh index. */
const MARK_MASK = 0xfffff000;
const MESH_VNI = 4096;
/** Name of the device in every router namespace that leads to other nodes. */
export const ROUTER_DEVICE = 'vx0';

/** Plans the fixed parts of the node's nftables tables. */
export function nodeFragment(context: PlanContext): Fragment {
  const settings = context.lacks.includes('timeouts') ? HALF_CLOSED_SETTING : {};
  return new Map([[NODE_NAMESPACE, fragmentPart({ ...nodeTables(context), settings })]]);
}

export function nodeTables(
  context: PlanContext,
): Pick<FragmentPart, 'base6' | 'bridgeBase'> & { readonly base: string } {
  const base =
    nodeTable(context) +
    reachChains(context, 'ip') +
    nodeRulesBase(context, 'ip') +
    encryptedChains(context) +
    wireguardChains(context) +
    allowedPortsChain(context) +
    ingressMarkChain(context) +
    ingressOutputChain(context) +
    shortEntryChains(context, 'ip') +
    resetChains(context);
  const isolatesIpv6 = (context.apart.ipv6 || context.hasRules) && !context.lacks.includes('ipv6');
  const ofBridges = context.lacks.includes('bridge')
    ? {}
    : { bridgeBase: bridgeTable(context) + bridgeRulesBase(context) };
  if (!context.ipv6 && !isolatesIpv6) return { base, ...ofBridges };
  return {
    base,
    ...ofBridges,
    base6:
      nodeTable6(context) +
      reachChains(context, 'ip6') +
      nodeRulesBase(context, 'ip6') +
      ingressMarkChain(context) +
      shortEntryChains(context, 'ip6') +
      resetChains(context),
  };
}

/** Returns the chain that marks connections to the allowed ports. Shoal's rules in other firewalls accept the mark. */
function allowedPortsChain({ names, allowedPorts }: PlanContext): string {
  if (allowedPorts.length === 0) return '';
  const rules = allowedPorts
    .map((text) => text.split('/'))
    .map(([port, protocol]) => `${protocol} dport ${port} ct state new ct mark set ${names.markBase}`);
  return `
  chain allowed_in { type filter hook input priority mangle; policy accept;
    ${rules.join('\n    ')}
  }`;
}

/** Plans the device through which published ports reach tasks on other nodes. */
export function meshFragment(context: PlanContext): Fragment {
  const items = context.mesh === undefined ? [] : meshItems(context, context.mesh);
  return new Map([[NODE_NAMESPACE, fragmentPart({ items })]]);
}

export function translatorFragment(context: PlanContext): Fragment {
  const items = context.translates ? translatorItems(context) : [];
  return new Map([[NODE_NAMESPACE, fragmentPart({ items })]]);
}

function meshItems({ names }: PlanContext, mesh: MeshContext): Item[] {
  const device = names.meshDevice;
  const first = names.rulePriority;
  return [
    link({
      name: device,
      fixed: `vxlan ${MESH_VNI} ${mesh.source} ${mesh.port}`,
      create: addLink({
        name: device,
        mac: mesh.mac,
        mtu: mesh.mtu,
        group: names.meshGroup,
        driver: { kind: 'vxlan', id: MESH_VNI, port: mesh.port, local: mesh.source },
      }),
      mtu: mesh.mtu,
      group: names.meshGroup,
    }),
    address(device, `${mesh.address}/32`),
    ...routingSettings(device, 'loose'),
    // The proxy's packets need a route before DNAT applies. It always exists, because open connections may still use it.
    route({ to: names.balancedSubnet, device }),
    // Without this route, packets for a container that has ended would leave by the default route.
    route({ to: meshSubnet(mesh.pool, mesh.index), device, source: mesh.address }),
    // Packets without a mark of this instance skip the rules for peers.
    policyRule({
      priority: first,
      mark: { value: names.markBase, mask: MARK_MASK, not: true },
      action: { kind: 'goto', priority: first + 2 },
    }),
    policyRule({ priority: first + 2, action: { kind: 'nop' } }),
  ];
}

/** Plans the path to another node: for published ports, and in the router of each local overlay network. */
export function peerFragment(context: PlanContext, peer: NetworkPeer): Fragment {
  const { mesh } = context;
  if (mesh === undefined || context.peers[peer.nodeId] === undefined) return new Map();
  const mac = vtepMac(peer.dataPathAddr);
  const parts = Object.values(context.routers).map((router) => {
    const target = router.isEncrypted ? encryptedTargetOf(mesh, peer) : vxlanTargetOf(mesh, peer);
    const items = [
      ...(target === undefined ? [] : [forwarding(ROUTER_DEVICE, mac, target)]),
      neighbour(ROUTER_DEVICE, nextHop(peer.meshIndex), mac),
      ...(router.subnet6 === undefined ? [] : [neighbour(ROUTER_DEVICE, nextHop6(peer.meshIndex), mac)]),
    ];
    return [routerNamespace(router.id), fragmentPart({ items })] as const;
  });
  return new Map([[NODE_NAMESPACE, meshPeerPart(context, mesh, peer, mac)], ...parts]);
}

function meshPeerPart({ names }: PlanContext, mesh: MeshContext, peer: NetworkPeer, mac: string) {
  const device = names.meshDevice;
  const via = meshNodeAddress(mesh.pool, peer.meshIndex);
  const mark = names.markBase + peer.meshIndex;
  return fragmentPart({
    items: [
      forwarding(device, mac, vxlanTargetOf(mesh, peer)),
      neighbour(device, via, mac),
      route({ to: meshSubnet(mesh.pool, peer.meshIndex), via, device, onlink: true, source: mesh.address }),
      route({ to: 'default', via, device, onlink: true, table: String(mark) }),
      policyRule({
        priority: names.rulePriority + 1,
        mark: { value: mark },
        action: { kind: 'lookup', table: mark },
      }),
    ],
    elements: [
      { set: 'macmark', key: mac, value: hex(mark) },
      { set: 'maczone', key: mac, value: String(peer.meshIndex) },
    ],
  });
}

/**
 * Plans the nftables set of all nodes' addresses. Only these addresses may send VXLAN packets, and connections from them to
 * published ports need source NAT.
 */
export function addressesFragment(
  own: readonly string[],
  local: string | undefined,
  peers: Iterable<NetworkPeer>,
): Fragment {
  const all = new Set([...own, ...(local === undefined ? [] : [local])]);
  for (const peer of peers) {
    for (const ip of [peer.dataPathAddr, ...peer.addresses]) if (isIpv4(ip)) all.add(ip);
  }
  const elements = [...all].sort().map((key) => ({ set: 'nodeips', key }));
  return new Map([[NODE_NAMESPACE, fragmentPart({ elements })]]);
}

/** Returns the link-local address that stands for a node in the routers of overlay networks. */
export function nextHop(meshIndex: number): string {
  return `169.254.${meshIndex >> 8}.${meshIndex & 255}`;
}

/** Like `nextHop`, for IPv6. */
export function nextHop6(meshIndex: number): string {
  return `fe80::5a:${meshIndex.toString(16)}`;
}

/**
 * Dispatches connections to published ports. They are published only at the node's own addresses, never at the loopback
 * addresses of resolvers (127.0.0.11, 127.0.0.53).
 */
const PUBLISHED = `ip daddr 127.0.0.11 return
    fib daddr type local ip daddr . meta l4proto . th dport vmap @ports_ip
    ip daddr 127.0.0.0/8 ip daddr != 127.0.0.1 return
    fib daddr type local meta l4proto . th dport vmap @ports`;

/**
 * A neighbour can send packets for 127.0.0.1 to this node. The kernel drops them when it routes them, which is after DNAT
 * would have replaced that address. The node's own connections are translated in the hook `output`.
 */
const LOOPBACK_FROM_OUTSIDE = 'ip daddr 127.0.0.0/8 return';

/**
 * Blocks forwarding between non-Shoal devices, which was off until Shoal enabled it. The low byte of the interface group
 * identifies the devices of all Shoal instances. Frames within a bridge are accepted: they pass this chain if
 * `bridge-nf-call-iptables` is on, and virtual machines need them.
 */
const OTHERS_APART = ['iifkind', 'oifkind']
  .map((kind) => `iifgroup & 0xff != { 77, 78 } oifgroup & 0xff != { 77, 78 } meta ${kind} != "bridge" drop`)
  .join('\n    ');

/**
 * Returns the sets that describe bridges in both tables. `routed`: their containers keep their source addresses. `sources`:
 * they get this one. Other machines may send anything to `unprotected`, ICMP to `pingable`, and connect to the ports in `direct`.
 * A container answers the node's connection from one of the `gateways` on that bridge, so it needs another source if it is
 * translated to another bridge.
 */
function bridgeSets(address: 'ipv4_addr' | 'ipv6_addr'): string {
  return `set bridges { type ifname . ifname; }
  set gateways { type ${address}; }
  set routed { type ifname; }
  set pingable { type ifname; }
  set unprotected { type ifname; }
  set direct { type ${address} . inet_proto . inet_service; }
  map sources { type ifname : ${address}; }`;
}

/** Returns the rules that give connections from containers to the outside their source address. */
function outgoingNat({ insideGroup: inside, meshGroup: outer }: InstanceNames): string {
  return `iifname @routed return
    iifgroup ${inside} oifgroup != { ${inside}, ${outer} } snat to iifname map @sources
    iifgroup ${inside} oifgroup != { ${inside}, ${outer} } masquerade`;
}

/** The sets and maps of the node's IPv4 table, whose elements belong to other fragments. */
const SETS = `  set nodeips { type ipv4_addr; }
  set inside { type ipv4_addr; flags interval; }
  set dns_only { type ifname; }
  set shut { type ipv4_addr; }
  ${bridgeSets('ipv4_addr')}
  map ports { type inet_proto . inet_service : verdict; }
  map ports_ip { type ipv4_addr . inet_proto . inet_service : verdict; }
  map balanced { type ipv4_addr : verdict; }
  map macmark { typeof ether saddr : ct mark; }
  map maczone { typeof ether saddr : ct zone; }
`;

/** Returns the fixed part of the node's IPv4 table. */
function nodeTable(context: PlanContext): string {
  const { names, resolverPort, mesh, translates, lacks } = context;
  const timeouts = timeoutsOf('ip', lacks);
  const inside = names.insideGroup;
  const outer = names.meshGroup;
  // Connections from this node to a published port need the node's mesh address as source, so that answers return here.
  const sourceNat = mesh === undefined ? 'masquerade' : `snat to ${mesh.address}`;
  return `
${SETS}  ${timeouts.object}
  ${proxiedChain(names, timeouts.rule(''))}
  chain raw_pre { type filter hook prerouting priority raw; policy accept;
    ${ownSourceOnly(inside)}
    iifgroup ${inside} ip daddr 127.0.0.11 meta l4proto { tcp, udp } th dport 53 accept
    ip daddr 127.0.0.0/8 iifgroup { ${inside}, ${outer} } drop
  }
  ${lacks.includes('zones') ? '' : repeatedChain('zone_pre', 'raw', `iifgroup ${outer} ct original zone set ether saddr map @maczone`)}
  ${repeatedChain(
    'mark_pre',
    'mangle',
    answersOnly(context),
    `iifgroup ${outer} ct state new ct mark set ether saddr map @macmark`,
    `iifgroup ${inside} ct direction reply meta mark set ct mark`,
  )}
  chain mark_post { type filter hook postrouting priority mangle; policy accept;
    oifgroup ${outer} meta mark set 0
    ${timeouts.rule('ct status dnat')}
    ${timeouts.rule(`iifgroup ${outer}`)}
  }
  ${repeatedChain(
    'nat_pre',
    'dstnat',
    resolverPort === 53 ? '' : resolverElsewhere(inside, resolverPort),
    LOOPBACK_FROM_OUTSIDE,
    PUBLISHED,
  )}
  ${repeatedChain('nat_out', 'output', 'ip daddr vmap @balanced', PUBLISHED)}
  ${repeatedChain(
    'nat_post',
    'srcnat',
    `ct status dnat iifgroup ${inside} ${sourceNat}`,
    `ct status dnat oifgroup ${outer} ip saddr @nodeips ${sourceNat}`,
    `ct status dnat oifgroup ${inside} ip saddr @gateways masquerade`,
    `ct status dnat ip saddr 127.0.0.0/8 oifname != "lo" ${sourceNat}`,
    translates ? `iifname "${names.translator.ipv4}" ${sourceNat}` : '',
    outgoingNat(names),
  )}${filterChains(context)}`;
}

/**
 * Lowers the segment size of a new TCP connection to what its route carries. A container knows only the MTU of its own link,
 * and providers drop larger packets without an ICMP error.
 */
const FIT_SEGMENTS = 'tcp flags syn tcp option maxseg size set rt mtu';

/** No verdict map, which a packet can find empty while the table is replaced (repeated-chain.ts). */
const BY_STATE = `ct state established,related accept
    ct state invalid drop`;

/** Returns the chains of the node's IPv4 table that decide which packets pass. */
function filterChains(context: PlanContext): string {
  const { names, mesh, apart, translates } = context;
  const { insideGroup: inside, meshGroup: outer } = names;
  return `
  chain forward { type filter hook forward priority filter; policy accept;
    ${acceptTunnel(context)}${apart.ipv4 ? OTHERS_APART : ''}
    iifgroup != { ${inside}, ${outer} } oifgroup != { ${inside}, ${outer} } accept
    ${resetShut(context, 'ip')}
    iifname . oifname @bridges accept
    ${FIT_SEGMENTS}
    ${refuseUnassigned(context, `iifgroup ${outer}`)}
    ${BY_STATE}
    iifname @dns_only drop
    ct status dnat accept
    iifgroup ${outer} oifgroup ${inside} accept
    ${translates ? `iifname "${names.translator.ipv4}" oifgroup ${outer} accept` : ''}
    ip saddr @inside drop
    ${directAccess('ip')}
    iifgroup ${inside} oifgroup != { ${inside}, ${outer} } accept
    drop
  }
  chain output { type filter hook output priority filter; policy accept;
    ${resetShut(context, 'ip')}
  }
  chain input { type filter hook input priority filter; policy accept;
    ${acceptTunnel(context)}${mesh === undefined ? '' : `udp dport ${mesh.port} ip saddr != @nodeips drop`}
    iifgroup ${outer} ct state new drop
    iifname @dns_only ip daddr != 127.0.0.11 drop
  }`;
}

/** Returns the rules for packets to containers' own addresses, which the gateway modes other than `nat` permit. */
function directAccess(family: Family): string {
  return `oifname @unprotected accept
    oifname @pingable meta l4proto ${family === 'ip' ? 'icmp' : 'icmpv6'} accept
    ${family} daddr . meta l4proto . th dport @direct accept`;
}

/**
 * Returns the rule that drops a container's packets if their source address is spoofed. The link's `rp_filter` is not
 * enough: the kernel uses the maximum of that and `all/rp_filter`, which Ubuntu sets to 2, the loose check.
 */
function ownSourceOnly(inside: number): string {
  return `iifgroup ${inside} meta iifkind "veth" fib saddr . iif oif missing drop`;
}

const PUBLISHED6 = `fib daddr type local ip6 daddr . meta l4proto . th dport vmap @ports_ip
    fib daddr type local meta l4proto . th dport vmap @ports`;

/**
 * Returns the fixed part of the node's IPv6 table. Containers may connect to the outside; connections to containers are
 * accepted only at published ports.
 */
function nodeTable6(context: PlanContext): string {
  const { names, apart, translates, lacks } = context;
  const timeouts = timeoutsOf('ip6', lacks);
  const inside = names.insideGroup;
  const outer = names.meshGroup;
  return `
  set nodeips { type ipv6_addr; }
  set inside { type ifname; }
  set shut { type ipv6_addr; }
  ${bridgeSets('ipv6_addr')}
  map ports { type inet_proto . inet_service : verdict; }
  map ports_ip { type ipv6_addr . inet_proto . inet_service : verdict; }
  ${timeouts.object}
  ${proxiedChain(names, timeouts.rule(''))}
  ${repeatedChain('nat_pre', 'dstnat', PUBLISHED6)}
  ${repeatedChain('nat_out', 'output', PUBLISHED6)}
  chain mark_post { type filter hook postrouting priority mangle; policy accept;
    ${translates ? translatedSegments(names) : ''}
    ${timeouts.rule('ct status dnat')}
  }
  ${repeatedChain(
    'nat_post',
    'srcnat',
    translates ? `oifname "${names.translator.ipv6}" snat to ${translated(names.translator.client)}` : '',
    `ct status dnat iifgroup ${inside} masquerade`,
    `ct status dnat oifgroup ${inside} ip6 saddr @gateways masquerade`,
    'ct status dnat ip6 saddr ::1 oifname != "lo" masquerade',
    outgoingNat(names),
  )}
  chain output { type filter hook output priority filter; policy accept;
    ${resetShut(context, 'ip6')}
  }
  chain forward { type filter hook forward priority filter; policy accept;
    ${resetShut(context, 'ip6')}
    ${apart.ipv6 ? OTHERS_APART : ''}
    iifgroup != { ${inside}, ${outer} } oifgroup != { ${inside}, ${outer} } accept
    iifname . oifname @bridges accept
    ${FIT_SEGMENTS}
    ${BY_STATE}
    ct status dnat accept
    iifname @inside drop
    ${directAccess('ip6')}
    iifgroup ${inside} oifgroup != { ${inside}, ${outer} } accept
    drop
  }`;
}

/** Limits the size of the TCP segments that containers send to translated clients. */
function translatedSegments({ translator }: InstanceNames): string {
  return `oifname "${translator.ipv6}" tcp flags syn tcp option maxseg size set ${SEGMENT_BYTES_MAX}`;
}

/** Redirects DNS queries of containers if another resolver uses port 53 of this namespace. */
function resolverElsewhere(inside: number, port: number): string {
  return ['udp', 'tcp']
    .map(
      (protocol) => `iifgroup ${inside} ip daddr 127.0.0.11 ${protocol} dport 53 dnat to 127.0.0.11:${port}`,
    )
    .join('\n    ');
}
