import { Address6 } from 'ip-address';
import { invalid } from '#proto/base/errors.ts';
import type { NetworkInfo } from '#proto/types/assignments.ts';
import { ipv6NumberOf } from '#proto/types/dual-stack.ts';
import { addressOf, numberOf, subnetOf } from './ipv4.ts';

const BITS = 128;
/** Stands for every IPv6 address of a node. */
export const UNSPECIFIED_IPV6 = '::';

/** An IPv6 subnet: its first address as a number, and its prefix length. */
export interface Subnet6 {
  readonly first: bigint;
  readonly bits: number;
}

/** Returns an IPv6 address as a number, or undefined if it is invalid. */
export function maybeNumber6(address: string): bigint | undefined {
  return /[/%]/.test(address) || !Address6.isValid(address) ? undefined : new Address6(address).bigInt();
}

/** Whether the host address of a published port is an IPv6 address. */
export function isIpv6(hostIp: string): boolean {
  return hostIp.includes(':');
}

/** Returns the shortest notation, which the kernel uses too. */
export function address6Of(value: bigint): string {
  return Address6.fromBigInt(value).correctForm();
}

/**
 * Parses a CIDR such as `fd00:1::/64`. Any address of the subnet may stand before the prefix length. Throws
 * INVALID_ARGUMENT if the CIDR is invalid.
 */
export function subnet6Of(cidr: string): Subnet6 {
  const [address = '', length = ''] = cidr.split('/');
  const number = maybeNumber6(address);
  const bits = Number(length);
  if (number === undefined || !/^\d{1,3}$/.test(length) || bits > BITS - 2)
    throw invalid(`invalid CIDR address: ${cidr}`);
  const rest = BigInt(BITS - bits);
  return { first: (number >> rest) << rest, bits };
}

export function cidr6Of({ first, bits }: Subnet6): string {
  return `${address6Of(first)}/${bits}`;
}

export function holds6({ first, bits }: Subnet6, address: bigint): boolean {
  return address >= first && address < first + (1n << BigInt(BITS - bits));
}

export function overlaps6(a: Subnet6, b: Subnet6): boolean {
  return holds6(a, b.first) || holds6(b, a.first);
}

/** The subnets of an overlay network. */
export type DualStack = Pick<NetworkInfo, 'subnet' | 'subnet6'>;

/** Returns the IPv6 address that belongs to an IPv4 address of an overlay network; undefined without IPv6. */
export function ipv6For({ subnet, subnet6 }: DualStack, address: string): string | undefined {
  if (subnet6 === undefined) return undefined;
  const subnets = { first4: subnetOf(subnet).first, first6: subnet6Of(subnet6).first };
  return address6Of(ipv6NumberOf(numberOf(address), subnets));
}

/** Returns the IPv4 address that belongs to an IPv6 address of an overlay network; any other address unchanged. */
export function ipv4For({ subnet, subnet6 }: DualStack, address: string): string {
  const value = maybeNumber6(address);
  if (subnet6 === undefined || value === undefined) return address;
  const number = value - subnet6Of(subnet6).first;
  return number < 0n || number >= 2n ** 32n ? address : addressOf(subnetOf(subnet).first + Number(number));
}

/** Returns the IPv4 addresses and the IPv6 addresses that belong to them. */
export function bothFamilies(network: DualStack | undefined, addresses: readonly string[]): string[] {
  if (network?.subnet6 === undefined) return [...addresses];
  return [...addresses, ...addresses.flatMap((address) => ipv6For(network, address) ?? [])];
}
