import { runCommand } from '#deploy/local/lan.ts';

/** For documentation (RFC 5737, RFC 3849). */
const ADDRESSES = ['192.0.2.1', '2001:db8::1'];

/** Makes an IPv4 and an IPv6 address unreachable from a network namespace of the test, and returns both. */
export async function unreachableAddresses(namespace: string): Promise<readonly string[]> {
  for (const address of ADDRESSES)
    await runCommand(['ip', '-n', namespace, 'route', 'add', 'unreachable', address]);
  return ADDRESSES;
}
