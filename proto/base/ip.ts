import { Address6 } from 'ip-address';
import { invalid } from './errors.ts';

/*
 * IP addresses and subnets. An IPv4 address is a `number`, an IPv6 address a `bigint`. The IP library is used only for IPv6:
 * it is several times slower than this file's IPv4 code, and a manager handles the address of every task.
 */

/** Both ends are included. */
export interface Subnet<Address extends number | bigint = number> {
  readonly first: Address;
  readonly last: Address;
  /** Prefix length. */
  readonly bits: number;
}

type AnySubnet = Subnet<number | bigint>;

/** No leading zeros: `nft` would read such a number as octal. */
const BYTE = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const IPV4 = new RegExp(`^${BYTE}\\.${BYTE}\\.${BYTE}\\.${BYTE}$`);
const CIDR = /^([^/]+)\/(\d{1,3})$/;

export function isIpv4(text: string): boolean {
  return IPV4.test(text);
}

/** Tells the family of an address or CIDR; does not validate it. */
export function isIpv6(address: string): boolean {
  return address.includes(':');
}

/** Parses an IPv4 address; undefined for any other text. */
export function parseAddress(text: string): number | undefined {
  const bytes = IPV4.exec(text)?.slice(1);
  return bytes?.reduce((sum, byte) => sum * 256 + Number(byte), 0);
}

/** Parses an IPv6 address without a zone; undefined for any other text. */
export function parseAddress6(text: string): bigint | undefined {
  return /[/%]/.test(text) || !Address6.isValid(text) ? undefined : new Address6(text).bigInt();
}

/** Parses an IPv4 address with or without a prefix length; undefined for any other text. */
export function parseCidrAddress(text: string): number | undefined {
  return parseAddress(withoutPrefixLength(text));
}

/** Like `parseAddress`, but throws INVALID_ARGUMENT. */
export function addressNumber(text: string): number {
  const address = parseAddress(text);
  if (address === undefined) throw invalid(`invalid IPv4 address: ${text}`);
  return address;
}

/** IPv6 addresses get their shortest notation, which the kernel uses too. */
export function formatAddress(address: number | bigint): string {
  if (typeof address === 'bigint') return Address6.fromBigInt(address).correctForm();
  return `${address >>> 24}.${(address >>> 16) & 255}.${(address >>> 8) & 255}.${address & 255}`;
}

export function withoutPrefixLength(cidr: string): string {
  const slash = cidr.indexOf('/');
  return slash < 0 ? cidr : cidr.slice(0, slash);
}

/** Returns a valid IPv4 or IPv6 address in network byte order. */
export function ipBytes(address: string): Buffer {
  if (!isIpv6(address)) return Buffer.from(address.split('.').map(Number));
  return Buffer.from(new Address6(address).bigInt().toString(16).padStart(32, '0'), 'hex');
}

/** Returns a locally administered MAC address that ends with an IPv4 address. The default prefix is Docker's. */
export function macOf(address: string, prefix = '02:42'): string {
  const bytes = address.split('.').map((byte) => Number(byte).toString(16).padStart(2, '0'));
  return [prefix, ...bytes].join(':');
}

/** Parses an IPv4 CIDR such as `10.0.1.0/24` and ignores its host bits; undefined for any other text. */
export function parseSubnet(cidr: string): Subnet | undefined {
  const [, text = '', length] = CIDR.exec(cidr) ?? [];
  const [address, bits] = [parseAddress(text), Number(length)];
  return address === undefined || bits > 32 ? undefined : subnetAround(address, bits);
}

/** Parses an IPv6 CIDR such as `fd00:1::/64` and ignores its host bits; undefined for any other text. */
export function parseSubnet6(cidr: string): Subnet<bigint> | undefined {
  const [, text, length] = CIDR.exec(cidr) ?? [];
  const [address, bits] = [text === undefined ? undefined : parseAddress6(text), Number(length)];
  if (address === undefined || bits > 128) return undefined;
  const hostMask = (1n << BigInt(128 - bits)) - 1n;
  return { first: address & ~hostMask, last: address | hostMask, bits };
}

/** Like `parseSubnet`, but throws INVALID_ARGUMENT. */
export function subnetOf(cidr: string): Subnet {
  const subnet = parseSubnet(cidr);
  if (subnet === undefined) throw invalid(`invalid CIDR address: ${cidr}`);
  return subnet;
}

/** Like `parseSubnet6`, but throws INVALID_ARGUMENT, also if the subnet is too small for a gateway and a container. */
export function subnet6Of(cidr: string): Subnet<bigint> {
  const subnet = parseSubnet6(cidr);
  if (subnet === undefined || subnet.bits > 126) throw invalid(`invalid CIDR address: ${cidr}`);
  return subnet;
}

/** Parses the IPv4 CIDRs in a list and skips all other items. */
export function parseSubnets(cidrs: readonly string[]): Subnet[] {
  return cidrs.flatMap((cidr) => parseSubnet(cidr) ?? []);
}

export function formatSubnet({ first, bits }: Omit<AnySubnet, 'last'>): string {
  return `${formatAddress(first)}/${bits}`;
}

export function overlaps<S extends AnySubnet>(a: S, b: S): boolean {
  return a.first <= b.last && b.first <= a.last;
}

/** Whether the subnet contains the address; false if their IP families differ. */
export function containsAddress({ first, last }: AnySubnet, address: number | bigint): boolean {
  return typeof first === typeof address && first <= address && address <= last;
}

export function containsSubnet(outer: Subnet, inner: Subnet): boolean {
  return outer.first <= inner.first && inner.last <= outer.last;
}

/** Returns the first subnet with this prefix length in a pool that overlaps none of `taken`; undefined if there is none. */
export function firstFreeSubnet(pool: Subnet, bits: number, taken: readonly Subnet[]): Subnet | undefined {
  if (bits < pool.bits) return undefined;
  for (let next = pool.first; next <= pool.last;) {
    const candidate = subnetAround(next, bits);
    const ends = taken.filter((other) => overlaps(candidate, other)).map(({ last }) => last);
    if (ends.length === 0) return candidate;
    next = Math.max(candidate.last, ...ends) + 1;
  }
  return undefined;
}

function subnetAround(address: number, bits: number): Subnet {
  const size = 2 ** (32 - bits);
  const first = address - (address % size);
  return { first, last: first + size - 1, bits };
}

/** RFC 1918, carrier NAT (also Tailscale), loopback, link-local, and the range for benchmarks. */
const NOT_PUBLIC = parseSubnets([
  '10.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '198.18.0.0/15',
]);

/** "This network", loopback, link-local, multicast and broadcast. */
const SPECIAL = parseSubnets([
  '0.0.0.0/8',
  '127.0.0.0/8',
  '169.254.0.0/16',
  '224.0.0.0/4',
  '255.255.255.255/32',
]);

/** Returns a range in a subnet whose addresses no container can have. */
export function specialRangeIn(subnet: Subnet): Subnet | undefined {
  return SPECIAL.find((range) => overlaps(range, subnet));
}

/** Returns the range of an IPv4 address that is not public. */
export function privateRangeOf(address: number): Subnet | undefined {
  return NOT_PUBLIC.find((subnet) => containsAddress(subnet, address));
}
