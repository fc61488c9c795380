import {
  addressNumber,
  formatAddress,
  isIpv6,
  parseAddress,
  parseAddress6,
  parseSubnet6,
  type Subnet,
  subnetOf,
  withoutPrefixLength,
} from '#proto/base/ip.ts';
import type { AddressPool, LocalNetwork } from './node-network.ts';

/* Arithmetic on the subnets of local networks. Addresses of both families are `bigint` here. */

export type Family = 'IPv4' | 'IPv6';

/** A /31 has no network and no broadcast address (RFC 3021). */
const POINT_TO_POINT_BITS = 31;

/** Returns a network's subnets of one family, in the order in which they are used. */
export function poolsOf(network: LocalNetwork, family: Family): AddressPool[] {
  const { subnet, ipv6, morePools = [] } = network;
  const all = [
    ...(subnet === undefined ? [] : [{ ...network, subnet }]),
    ...(ipv6 ? [ipv6] : []),
    ...morePools,
  ];
  return all.filter((pool) => familyOf(pool.subnet) === family);
}

export function familyOf(cidr: string): Family {
  return isIpv6(cidr) ? 'IPv6' : 'IPv4';
}

export function addressText(number: bigint, family: Family): string {
  return formatAddress(family === 'IPv6' ? number : Number(number));
}

/** Parses an address of one family; undefined for any other text. */
export function maybeNumber(address: string, family: Family): bigint | undefined {
  const number = family === 'IPv6' ? parseAddress6(address) : parseAddress(address);
  return number === undefined ? undefined : BigInt(number);
}

/** Returns the number of a valid address, with or without a prefix length. */
function numberOf(address: string): bigint {
  const ip = withoutPrefixLength(address);
  return (isIpv6(ip) ? parseAddress6(ip) : undefined) ?? BigInt(addressNumber(ip));
}

/** Returns the ends of a valid CIDR of either family. */
export function rangeOf(cidr: string): Subnet<bigint> {
  const { first, last, bits } = (isIpv6(cidr) ? parseSubnet6(cidr) : undefined) ?? subnetOf(cidr);
  return { first: BigInt(first), last: BigInt(last), bits };
}

/** Returns the ends of a subnet that no container can have: its network address and, with IPv4, its broadcast address. */
export function unusableEnds(cidr: string): bigint[] {
  const { first, last, bits } = rangeOf(cidr);
  if (isIpv6(cidr)) return [first];
  return bits >= POINT_TO_POINT_BITS ? [] : [first, last];
}

/** Returns the addresses of a pool that are not free, given the addresses of its containers. */
export function takenIn(
  { subnet, gateway, reserved = [] }: AddressPool,
  used: readonly string[],
): Set<bigint> {
  const all = [...(gateway ? [gateway] : []), ...reserved, ...used];
  const own = all.filter((address) => isIpv6(address) === isIpv6(subnet)).map(numberOf);
  const range = rangeOf(subnet);
  return new Set([...unusableEnds(subnet), ...own.filter((number) => isIn(range, number))]);
}

export function isIn({ first, last }: Subnet<bigint>, number: bigint): boolean {
  return first <= number && number <= last;
}
