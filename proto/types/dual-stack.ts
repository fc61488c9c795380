import type { Network } from './objects.ts';

/**
 * Returns the IPv6 address that corresponds to an IPv4 address of an overlay network: both have the same offset in their
 * subnets. Managers therefore allocate only IPv4 addresses, and every node derives the IPv6 ones. All addresses are numeric.
 */
export function ipv6NumberOf(
  address: number,
  subnets: { readonly first4: number; readonly first6: bigint },
): bigint {
  return subnets.first6 + BigInt(address - subnets.first4);
}

/** Longest IPv6 prefix of an overlay network: its 32 host bits fit the offset of any IPv4 address. */
export const PREFIX_BITS_MAX_IPV6 = 96;

/** Returns the allocated IPv6 subnet of an overlay network; undefined for a network without IPv6. */
export function ipv6SubnetOf({ spec, ipam }: Pick<Network, 'spec' | 'ipam'>): string | undefined {
  return spec.ipv6 ? ipam?.find(({ subnet = '' }) => subnet.includes(':'))?.subnet : undefined;
}
