import { formatAddress, isIpv6, parseAddress6 } from '#proto/base/ip.ts';
import { encryptedPort } from '#proto/types/encryption.ts';
import type { PlanContext } from '../context.ts';
import type { Family, TableFamily } from '../table.ts';
import { METADATA_ADDRESSES } from './metadata.ts';

/*
 * The fixed rules that keep containers to their reach (proto/types/reach.ts); elements.ts and zones.ts fill their sets. They judge
 * every packet of a client, and not only the first, so a connection ends with its grant.
 */

const TYPES = { ip: 'ipv4_addr', ip6: 'ipv6_addr', bridge: 'ifname' } as const;

/** Returns the chain `refuse`, which lets a client fail at once. */
function refuseChain({ lacks }: PlanContext): string {
  return `chain refuse {
    ${lacks.includes('reject') ? 'drop' : 'meta l4proto tcp reject with tcp reset\n    reject'}
  }`;
}

/**
 * Returns the sets and chains of a node's table. `strangers` reach of the nodes only DNS, routes and their `granted` ports, and the
 * `closed` nothing beyond the nodes. The first chain runs before DNAT, to see the port that the client has named.
 */
export function reachChains(context: PlanContext, family: Family): string {
  const { names, mesh, openIngressPorts, metadataAddresses } = context;
  const { insideGroup: inside, meshGroup: outer } = names;
  const [type, from, to] = [TYPES[family], `${family} saddr`, `${family} daddr`];
  const metadata = addressesOf(family, [...METADATA_ADDRESSES, ...metadataAddresses]);
  const ofMesh = family === 'ip' && mesh;
  const dataPorts = ofMesh ? [mesh.port, encryptedPort(mesh.port)] : [];
  return `
  set strangers { type ${type}; flags interval; }
  set closed { type ${type}; flags interval; }
  set granted { type ${type} . inet_proto . inet_service; }
  set with_metadata { type ${type}; }
  set route_ports { type ${type} . inet_service; }
  ${zoneChains(context, family)}
  chain reach_pre { type filter hook prerouting priority mangle - 10; policy accept;
    iifgroup != ${inside} accept
    ct direction reply accept
    ${family === 'ip' ? 'ip daddr 127.0.0.11 accept' : ''}
    ${to} { ${metadata.join(', ')} } ${from} != @with_metadata jump unless_dns
    ${ofMesh ? `udp dport { ${dataPorts.join(', ')} } ip daddr @nodeips goto refuse` : ''}
    ${from} != @strangers accept
    meta l4proto ${family === 'ip' ? 'icmp' : 'icmpv6'} accept
    ${from} . meta l4proto . th dport @granted accept
    ${openIngressPorts.length > 0 ? `fib daddr type local tcp dport { ${openIngressPorts.join(', ')} } accept` : ''}
    fib daddr type { local, broadcast, multicast } goto unless_dns
    ${to} . tcp dport @route_ports accept
    ${to} @nodeips goto unless_dns
    ${ofMesh ? `ip daddr ${mesh.pool} goto refuse` : ''}
  }
  chain unless_dns {
    ${from} != @closed meta l4proto { tcp, udp } th dport 53 accept
    goto refuse
  }
  chain reach_forward { type filter hook forward priority filter - 10; policy accept;
    iifgroup != ${inside} accept
    iifname . oifname @bridges ct status & dnat == 0 goto zones
    ${from} @closed ct direction original ct status & dnat == 0 oifgroup != ${outer} ${to} != @nodeips goto refuse
  }`;
}

/** Returns the addresses of one family, each once and in its shortest form. */
export function addressesOf(family: Family, addresses: readonly string[]): string[] {
  const normal = addresses.flatMap((text) => {
    if (family === 'ip') return isIpv6(text) ? [] : text;
    const address = parseAddress6(text);
    return address === undefined ? [] : formatAddress(address);
  });
  return [...new Set(normal)];
}

/**
 * Returns the chain `zones`, which returns for a packet from or to a container that is `apart` only within its zone. nftables cannot
 * compare two lookups, so the mark carries the sender's zone. It is cleared, because it also selects routes.
 */
export function zoneChains(context: PlanContext, family: TableFamily): string {
  const type = TYPES[family];
  const [from, to] = family === 'bridge' ? ['iifname', 'oifname'] : [`${family} saddr`, `${family} daddr`];
  return `set apart { type ${type}; }
  map zone_of { type ${type} : mark; }
  set in_zone { type mark . ${type}; }
  ${family === 'bridge' ? 'chain refuse { drop; }' : refuseChain(context)}
  chain zones {
    ${from} != @apart ${to} != @apart return
    meta mark set ${from} map @zone_of meta mark . ${to} @in_zone meta mark set 0 return
    meta mark set 0 goto refuse
  }`;
}

/**
 * Returns the table for the frames of bridges, which never pass the other tables unless br_netfilter is on. Those know a container
 * by its source address, so the containers with limits (`pinned`) must use their own towards the node.
 * `input` does not end with a bare `drop`, by which `shoal cluster create` recognizes a server's firewall.
 */
export function bridgeTable(context: PlanContext): string {
  return `
  set pinned { type ifname; }
  set own_mac { type ifname . ether_addr; }
  set own_ip { type ifname . ipv4_addr; }
  set own_ip6 { type ifname . ipv6_addr; }
  ${zoneChains(context, 'bridge')}
  chain pre { type filter hook prerouting priority filter; policy accept;
    iifname @pinned iifname . ether saddr != @own_mac drop
  }
  chain input { type filter hook input priority filter; policy accept;
    iifname != @pinned accept
    ether type arp accept
    iifname . ip saddr @own_ip accept
    iifname . ip6 saddr @own_ip6 accept
    icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, mld-listener-report, mld2-listener-report } accept
    iifname @pinned drop
  }
  chain forward { type filter hook forward priority filter; policy accept;
    goto zones
  }`;
}
