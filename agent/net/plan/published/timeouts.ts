import { encryptedPort } from '#proto/types/encryption.ts';
import { HAPROXY_ID } from '#proto/types/haproxy-user.ts';
import type { PlanContext } from '../context.ts';
import type { FeatureName } from '../state/kernel-features.ts';
import type { Family } from '../table.ts';

/* Conntrack timeouts: how long the kernel remembers the task of an idle TCP connection. */

/**
 * Timeout in seconds of a half-closed connection, such as one whose client closed its side after the request. With the
 * kernel's default of 60, any slower response would be lost.
 */
const HALF_CLOSED_S = 3_600;

/** Kernel setting that applies HALF_CLOSED_S to all connections of a namespace. */
export const HALF_CLOSED_SETTING = { 'net/netfilter/nf_conntrack_tcp_timeout_close_wait': HALF_CLOSED_S };

/** In seconds. `close` is short: until it expires, a client that reuses a reset connection's port gets the same task. */
const POLICY = `time_wait: 5, close: 1, close_wait: ${HALF_CLOSED_S}, established: 86400`;

/** The nftables object and rule that apply POLICY to published ports. The machine's own connections keep their timeouts. */
export interface Timeouts {
  readonly object: string;
  /** Returns the rule for new connections that match. */
  rule(match: string): string;
}

/** Returns an empty object and empty rules if the kernel lacks per-connection timeouts. */
export function timeoutsOf(family: Family, lacks: readonly FeatureName[]): Timeouts {
  if (lacks.includes('timeouts')) return { object: '', rule: () => '' };
  return {
    object: `ct timeout published { protocol tcp; l3proto ${family}; policy = { ${POLICY} }; }`,
    rule: (match) => `meta l4proto tcp ct state new ${match} ct timeout set "published"`,
  };
}

/**
 * Returns the chains that shorten the entries which a request leaves behind. Open TCP connections keep their timeouts.
 *
 * `closed` is for connections to and from HAProxy, and for those from other nodes, which reach tasks in the host's network.
 * `vxlan_packets`: each peer has an entry for each UDP source port and direction, which would stay for 30 seconds. These packets
 * remain tracked, because other firewalls may accept them by their state.
 */
export function shortEntryChains(
  { names, mesh, openIngressPorts, lacks }: PlanContext,
  family: Family,
): string {
  if (mesh === undefined || lacks.includes('timeouts')) return '';
  const closed = (match: string): string => `ct state new meta l4proto tcp ${match} ct timeout set "closed"`;
  const vxlan = `udp dport { ${mesh.port}, ${encryptedPort(mesh.port)} } ct timeout set "vxlan_packets"`;
  const sources = [
    ...openIngressPorts.map((port) => `tcp dport ${port}`),
    ...(family === 'ip' ? ['ip saddr @nodeips', `iifname "${names.wireguardDevice}"`] : []),
  ];
  return `
  ct timeout closed { protocol tcp; l3proto ${family}; policy = { time_wait: 5, close: 1 }; }
  ct timeout vxlan_packets { protocol udp; l3proto ${family}; policy = { unreplied: 1 }; }
  chain short_in { type filter hook input priority mangle; policy accept;
    ${[vxlan, ...sources.map((source) => closed(`ct status & dnat == 0 ${source}`))].join('\n    ')}
  }
  chain short_out { type filter hook output priority filter; policy accept;
    ${vxlan}
    ${closed(`meta skuid ${HAPROXY_ID}`)}
  }`;
}
