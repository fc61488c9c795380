import type { FeatureName } from '../state/kernel-features.ts';
import type { Family } from '../table.ts';

/* How long the kernel remembers the task of a TCP connection on which no packet passes. */

/**
 * Seconds for a connection of which one side has closed its half, for example after its request. The kernel's default of
 * 60 loses every slower answer.
 */
const HALF_CLOSED_S = 3_600;

/** The same for all connections of a namespace. */
export const HALF_CLOSED_SETTING = { 'net/netfilter/nf_conntrack_tcp_timeout_close_wait': HALF_CLOSED_S };

/** A new connection from the client port of a reset one goes to the same task until that is forgotten (`close`). */
const POLICY = `time_wait: 10, close: 1, close_wait: ${HALF_CLOSED_S}, established: 86400`;

/** The parts of a table that give connections to published ports these times. The machine's own connections keep theirs. */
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
