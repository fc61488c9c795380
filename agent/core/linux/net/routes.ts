import { maybeReadText } from '../files/maybe-read.ts';

/**
 * Returns the IPv4 subnets (CIDR) of this machine's routes, except the default route. Routes of disconnected devices
 * are included.
 */
export function routedSubnets(): string[] {
  return parseRoutes(maybeReadText('/proc/self/net/route') ?? '');
}

/** Parses /proc/net/route. Its columns have addresses in hexadecimal, in the machine's byte order. */
export function parseRoutes(text: string): string[] {
  const rows = text
    .trim()
    .split('\n')
    .slice(1)
    .map((line) => line.split(/\s+/));
  return rows
    .map(([, destination = '', , , , , , mask = '']) => `${dotted(destination)}/${prefixOf(mask)}`)
    .filter((subnet) => subnet !== '0.0.0.0/0');
}

function dotted(hex: string): string {
  return [...Buffer.from(hex, 'hex').reverse()].join('.');
}

function prefixOf(hex: string): number {
  return Number.parseInt(hex, 16).toString(2).replaceAll('0', '').length;
}
