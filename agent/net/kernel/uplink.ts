import type { NetCommands } from '../net-machine.ts';
import { type LinkRow, rows } from '../plan/kernel.ts';

/** Stands for the internet (RFC 5737). The kernel is only asked for the route; no packet is sent. */
const OUTSIDE = '192.0.2.1';
const ETHERNET_MTU = 1_500;
/** The kernel turns IPv6 off on a device with less. */
const IPV6_MTU_MIN = 1_280;

interface RouteRow {
  readonly dev?: string;
  readonly metrics?: readonly { readonly mtu?: number }[];
}

/** Returns the MTU for a bridge if that of the route to the internet is below Ethernet's; undefined otherwise, and without a route. */
export async function smallUplinkMtu({ query }: Pick<NetCommands, 'query'>): Promise<number | undefined> {
  const ask = (...words: string[]): Promise<string> =>
    query(undefined, ['ip', '-j', ...words]).catch(() => '');
  const [route] = rows<RouteRow>(await ask('route', 'get', OUTSIDE));
  if (route?.dev === undefined) return undefined;
  const limits = [...rows<LinkRow>(await ask('link', 'show', 'dev', route.dev)), ...(route.metrics ?? [])];
  const least = Math.min(...limits.flatMap(({ mtu }) => mtu ?? []));
  return least < ETHERNET_MTU ? Math.max(least, IPV6_MTU_MIN) : undefined;
}
