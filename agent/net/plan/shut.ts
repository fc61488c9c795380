import { isIpv6 } from '#proto/base/ip.ts';
import type { PlanContext } from './context.ts';
import type { Family, SetElement } from './table.ts';

/*
 * Resets the balanced connections to tasks that are shut. The client gets the reset for its next packet, and answers still reach
 * it. Deleting the entries of connection tracking would leave a client that awaits an answer without any.
 */

export function resetShut({ lacks }: PlanContext, family: Family): string {
  return `${family} daddr @shut ct status dnat ${lacks.includes('reject') ? 'drop' : 'meta l4proto tcp reject with tcp reset'}`;
}

export function shutElements(addresses: readonly string[]): SetElement[] {
  return [...new Set(addresses)].map((key) => ({ set: 'shut', key, family: isIpv6(key) ? 'ip6' : 'ip' }));
}
