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
const POLICY = `time_wait: 10, close: 1, close_wait: ${HALF_CLOSED_S}, established: 86400`;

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
