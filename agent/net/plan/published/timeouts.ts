import type { FeatureName } from '../state/kernel-features.ts';
import type { Family } from '../table.ts';

/* How long the kernel remembers the task of a TCP connection on which no packet passes. */

/**
 * Seconds for a connection of which one side has closed its half, for example after its request. The kernel's default of
 * 60 loses every slower answer.
 */
const HALF_CLOSED_S = 3_600;

/** Kernel setting that applies HALF_CLOSED_S to all connections of a namespace. */
export const HALF_CLOSED_SETTING = { 'net/netfilter/nf_conntrack_tcp_timeout_close_wait': HALF_CLOSED_S };

/** Timeouts in seconds. `close` is short: until it ends, a client that reuses the port of a reset connection reaches the same task. */
const POLICY = `time_wait: 10, close: 1, close_wait: ${HALF_CLOSED_S}, established: 86400`;

/** The nftables object and rule that apply POLICY to published ports. The machine's own connections keep their timeouts. */
export interface Timeouts {
  readonly object: string;
  /** Returns the rule for new connections that match. */
  rule(match: string): string;
}

/** Returns empty parts if the kernel has no times for single connections. */
export function timeoutsOf(family: Family, lacks: readonly FeatureName[]): Timeouts {
  if (lacks.includes('timeouts')) return { object: '', rule: () => '' };
  return {
    object: `ct timeout published { protocol tcp; l3proto ${family}; policy = { ${POLICY} }; }`,
    rule: (match) => `meta l4proto tcp ct state new ${match} ct timeout set "published"`,
  };
}
