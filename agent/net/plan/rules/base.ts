import { formatAddress } from '#proto/base/ip.ts';
import { MESH_BUCKETS } from '#proto/types/mesh.ts';
import type { PlanContext } from '../context.ts';
import { refusalChains } from '../reach/refusals.ts';
import type { Family } from '../table.ts';

/*
 * The fixed part of the rules of services (proto/types/network-rules.ts). A node has it only while it knows a service with rules.
 * The maps `rules_*` lead a connection's first packet to the chains of its two ends, which return if they allow it.
 */

const TYPES = { ip: 'ipv4_addr', ip6: 'ipv6_addr' } as const;

/** Also judges a SYN that finds an entry of connection tracking, which an earlier owner of its address may have left. */
const IS_SYN = 'tcp flags & (syn | ack) == syn';

/**
 * Ends a chain that has looked into the maps. A packet finds all maps empty if their table is replaced at that moment
 * (../repeated-chain.ts). It was not judged then, so its sender must repeat it.
 */
const IF_JUDGED = `meta mark & 0 vmap @rules_loaded
    drop`;

/** `rules_peers` has the addresses of the containers that the node knows on the table's networks. */
function commonPart(family: Family): string {
  const type = TYPES[family];
  return `
  set rules_peers { type ${type}; }
  map rules_to { type ${type} : verdict; }
  map rules_from { type ${type} : verdict; }
  map rules_loaded { type mark : verdict; elements = { 0 : accept }; }
  ${refusalChains(family)}
  chain refuse_to { jump note_to; goto refuse; }
  chain refuse_from { jump note_from; goto refuse; }`;
}

/** Returns the rules that lead first packets from a router's chain `forward` to `routerRulesBase`. A hook of its own would slow every packet. */
export function routerRulesEntry({ hasRules }: PlanContext): string {
  if (!hasRules) return '';
  return `${IS_SYN} goto rules
    meta l4proto != tcp ct status & confirmed == 0 goto rules
    `;
}

/** Returns the part of a router's table. It runs after DNAT, and so sees tasks instead of virtual addresses. */
export function routerRulesBase({ hasRules }: PlanContext, family: Family): string {
  if (!hasRules) return '';
  return `${commonPart(family)}
  chain rules {
    jump zones
    ${family === 'ip6' ? 'meta iifkind "veth" fib saddr . iif oif missing drop' : ''}
    ${family} saddr vmap @rules_to
    ${family} daddr vmap @rules_from
    ${IF_JUDGED}
  }`;
}

/**
 * Returns the part of a node's table. It runs before DNAT, where a published port still has its client's address. Connections on a
 * bridge are not tracked until it has rules, so the open ones would look new.
 */
export function nodeRulesBase(context: PlanContext, family: Family): string {
  if (!context.hasRules) return '';
  const [type, inside] = [TYPES[family], `iifgroup ${context.names.insideGroup}`];
  return `${commonPart(family)}
  map rules_blocks { type ${type} : verdict; }
  map rules_links { type ifname : verdict; }
  map rules_ports { type inet_proto . inet_service : verdict; }
  map rules_ports_ip { type ${type} . inet_proto . inet_service : verdict; }
  ${family === 'ip' ? redirectedQueries(context) : ''}
  chain rules_pre { type filter hook prerouting priority mangle - 5; policy accept;
    ${IS_SYN} goto rules
    ct status confirmed accept
    ${inside} meta l4proto tcp ${family} daddr @rules_peers accept
    ct state new goto rules
  }
  chain rules_out { type filter hook output priority mangle - 5; policy accept;
    oifgroup ${context.names.insideGroup} ${family === 'ip' ? 'icmp type redirect' : 'icmpv6 type nd-redirect'} drop
    ct status & confirmed == 0 ct state new goto rules_published
  }
  chain rules {
    iif "lo" accept
    ${family === 'ip' ? `${inside} ip daddr 127.0.0.11 accept\n    ${IS_REDIRECTED} accept` : ''}
    ${inside} iifname vmap @rules_links
    ${inside} ${family} saddr vmap @rules_to
    ${family} daddr vmap @rules_from
    ${family === 'ip' ? fromOtherNodes(context) : ''}
    goto rules_published
  }
  chain rules_published {
    ${family === 'ip' ? 'ip daddr 127.0.0.0/8' : 'ip6 daddr ::1'} accept
    fib daddr type local goto rules_local
    ${IF_JUDGED}
  }
  chain rules_local {
    ${family} daddr . meta l4proto . th dport vmap @rules_ports_ip
    meta l4proto . th dport vmap @rules_ports
    ${IF_JUDGED}
  }`;
}

/** Returns the rule for the clients of published ports that another node has passed on with their own address. */
function fromOtherNodes({ names, mesh }: PlanContext): string {
  if (mesh === undefined) return '';
  const mask = formatAddress(2 ** 32 - MESH_BUCKETS);
  return `iifname "${names.meshDevice}" ip saddr != ${mesh.pool} ip daddr & ${mask} vmap @rules_blocks`;
}

const IS_REDIRECTED =
  'ip saddr @rules_resolved ip daddr != @rules_peers meta l4proto { tcp, udp } th dport 53';

/** On the default bridge, containers ask outside nameservers. Those with `allow-to` need the answers of the node's resolver. */
function redirectedQueries({ names, resolverPort }: PlanContext): string {
  return `set rules_resolved { type ipv4_addr; }
  chain rules_dns { type nat hook prerouting priority dstnat - 5; policy accept;
    iifgroup ${names.insideGroup} ${IS_REDIRECTED} dnat to 127.0.0.11:${resolverPort}
  }`;
}

/**
 * Returns the part of the table for bridges, which can neither track nor refuse connections. So frames from and to containers with
 * rules get the bridge's own MAC address, and the node routes them. The `rules_sealed` ports pass no other IP packet.
 */
export function bridgeRulesBase({ hasRules }: PlanContext): string {
  if (!hasRules) return '';
  const isDiscovery = 'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert }';
  return `
  set rules_senders { type ifname; }
  set rules_receivers { type ether_addr; }
  set rules_sealed { type ifname; }
  map rules_gateways { type ifname : ether_addr; }
  chain rules_pre { type filter hook prerouting priority filter + 10; policy accept;
    meta pkttype != other accept
    ether type != { ip, ip6 } accept
    iifname != @rules_senders ether daddr != @rules_receivers accept
    ${isDiscovery} accept
    ether daddr set iifname map @rules_gateways meta pkttype set host
  }
  chain rules_forward { type filter hook forward priority filter + 10; policy accept;
    iifname != @rules_sealed oifname != @rules_sealed accept
    ${isDiscovery} accept
    ether type != arp drop
  }`;
}
