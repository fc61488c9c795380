import { addressNumber, formatAddress, parseAddress6, subnet6Of, subnetOf } from '#proto/base/ip.ts';
import type { NetworkInfo } from '#proto/types/assignments.ts';
import { ipv6NumberOf } from '#proto/types/dual-stack.ts';

/** Stands for every IPv6 address of a node. */
export const UNSPECIFIED_IPV6 = '::';

/** The subnets of an overlay network. */
export type DualStack = Pick<NetworkInfo, 'subnet' | 'subnet6'>;

/** Returns the IPv6 address derived from an IPv4 address of an overlay network; undefined without IPv6. */
export function ipv6For({ subnet, subnet6 }: DualStack, address: string): string | undefined {
  if (subnet6 === undefined) return undefined;
  const subnets = { first4: subnetOf(subnet).first, first6: subnet6Of(subnet6).first };
  return formatAddress(ipv6NumberOf(addressNumber(address), subnets));
}

/** The inverse of `ipv6For`. Returns any address outside the network's IPv6 range unchanged. */
export function ipv4For({ subnet, subnet6 }: DualStack, address: string): string {
  const value = parseAddress6(address);
  if (subnet6 === undefined || value === undefined) return address;
  const number = value - subnet6Of(subnet6).first;
  return number < 0n || number >= 2n ** 32n
    ? address
    : formatAddress(subnetOf(subnet).first + Number(number));
}

/** Returns the IPv4 addresses and the IPv6 addresses derived from them. */
export function bothFamilies(network: DualStack | undefined, addresses: readonly string[]): string[] {
  if (network?.subnet6 === undefined) return [...addresses];
  return [...addresses, ...addresses.flatMap((address) => ipv6For(network, address) ?? [])];
}
