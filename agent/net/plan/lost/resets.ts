import { RESET_MARK } from '#proto/types/flows.ts';
import type { PlanContext } from '../context.ts';

/** After connection tracking, and before other programs change marks. */
const PRIORITY = -190;

/**
 * Returns the chains that reset connections. The daemon's SYN-ACK (core/linux/net/tcp-reset.ts) marks its connection, whose next
 * packet gets a reset. That happens before routing, because the route to the task may be gone. No rule names a node, so nothing
 * must be undone when it returns.
 */
export function resetChains({ lacks }: PlanContext): string {
  const reset = lacks.includes('reject')
    ? ''
    : `ct mark ${RESET_MARK} tcp flags & (syn | rst) == 0 reject with tcp reset`;
  return `
  chain reset_pre { type filter hook prerouting priority ${PRIORITY}; policy accept;
    ${reset}
  }
  chain reset_out { type filter hook output priority ${PRIORITY}; policy accept;
    meta mark ${RESET_MARK} ct state invalid drop
    meta mark ${RESET_MARK} meta l4proto tcp ct mark set ${RESET_MARK} meta mark set 0
    ${reset}
  }`;
}
