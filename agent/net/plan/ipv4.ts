import { invalid } from '#proto/base/errors.ts';

/** An IPv4 subnet: its first address as a number, and its prefix length. */
export interface Subnet {
  readonly first: number;
  readonly bits: number;
}

/** 224.0.0.0 */
const MULTICAST_FIRST = 0xe0000000;

/** Returns an IPv4 address as a number, or undefined if it is invalid. */
export function maybeNumber(address: string): number | undefined {
  const parts = address.split('.');
  if (parts.length !== 4 || !parts.every((part) => /^\d{1,3}$/.test(part) && Number(part) < 256))
    return undefined;
  return parts.reduce((sum, part) => sum * 256 + Number(part), 0);
}

/**
 * Whether the text is an IPv4 address in the usual form. `nft` reads numbers with a leading zero as octal ones, and asks
 * DNS for text that it cannot read.
 */
export function isAddress(text: string): boolean {
  return maybeNumber(text) !== undefined && !/(^|\.)0\d/.test(text);
}

/** Whether packets to this address go to a single machine. */
export function isMachineAddress(text: string): boolean {
  return isAddress(text) && !text.startsWith('0.') && numberOf(text) < MULTICAST_FIRST;
}

/** Returns an IPv4 address as a number. Throws INVALID_ARGUMENT if it is invalid. */
export function numberOf(address: string): number {
  const value = maybeNumber(address);
  if (value === undefined) throw invalid(`invalid IPv4 address: ${address}`);
  return value;
}

export function addressOf(value: number): string {
  return [24, 16, 8, 0].map((shift) => Math.floor(value / 2 ** shift) % 256).join('.');
}

/**
 * Parses a CIDR such as `10.0.1.0/24`. Any address of the subnet may stand before the prefix length. Throws
 * INVALID_ARGUMENT if the CIDR is invalid.
 */
export function subnetOf(cidr: string): Subnet {
  const [address = '', length = ''] = cidr.split('/');
  const bits = Number(length);
  if (!/^\d{1,2}$/.test(length) || bits > 32) throw invalid(`invalid CIDR address: ${cidr}`);
  const size = 2 ** (32 - bits);
  return { first: Math.floor(numberOf(address) / size) * size, bits };
}

export function addressCount(subnet: Subnet): number {
  return 2 ** (32 - subnet.bits);
}

export function cidrOf(subnet: Subnet): string {
  return `${addressOf(subnet.first)}/${subnet.bits}`;
}

export function overlaps(a: Subnet, b: Subnet): boolean {
  return a.first < b.first + addressCount(b) && b.first < a.first + addressCount(a);
}

/** Returns the address of a CIDR without its prefix length. */
export function withoutPrefixLength(cidr: string): string {
  return cidr.split('/')[0] as string;
}

/** Derives a locally administered MAC address from an IPv4 address, as Docker does. */
export function macOf(address: string): string {
  const bytes = address.split('.').map((part) => Number(part).toString(16).padStart(2, '0'));
  return ['02', '42', ...bytes].join(':');
}
