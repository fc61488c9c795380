import { Address6 } from 'ip-address';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { ipv6NumberOf, ipv6SubnetOf, PREFIX_BITS_MAX_IPV6 } from '#proto/types/dual-stack.ts';
import type { Network } from '#proto/types/objects.ts';
import type { IpamConfig, NetworkSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';
import { formatAddress, parseAddress, parseSubnet } from './subnet.ts';

/* IPv6 subnets of overlay networks, and the addresses in them, which follow from the IPv4 addresses. */

interface Subnet6 {
  readonly first: bigint;
  readonly last: bigint;
  readonly prefixBits: number;
}

function parseSubnet6(text: string): Subnet6 | undefined {
  if (!text.includes('/') || !Address6.isValid(text)) return undefined;
  const subnet = new Address6(text);
  return {
    first: subnet.startAddress().bigInt(),
    last: subnet.endAddress().bigInt(),
    prefixBits: subnet.subnetMask,
  };
}

function format(address: bigint): string {
  return Address6.fromBigInt(address).correctForm();
}

function isIpv6({ subnet = '' }: IpamConfig): boolean {
  return subnet.includes(':');
}

/** Returns an IPv4 address of a network, and its IPv6 address if the network has IPv6. All have a prefix length. */
export function withIpv6(network: Network | undefined, cidr: string): string[] {
  const subnet6 = parseSubnet6((network && ipv6SubnetOf(network)) ?? '');
  const subnet4 = network?.ipam?.find((config) => !isIpv6(config))?.subnet ?? '';
  const first4 = parseSubnet(subnet4)?.first;
  const address = parseAddress(cidr);
  if (subnet6 === undefined || first4 === undefined || address === undefined) return [cidr];
  return [cidr, `${format(ipv6NumberOf(address, { first4, first6: subnet6.first }))}/${subnet6.prefixBits}`];
}

/**
 * Returns the IPv4 address that belongs to an IPv6 address of the network. Throws INVALID_ARGUMENT if there is none.
 */
export function ipv4AddressFor(network: Network, address: string): string {
  const subnet6 = parseSubnet6(ipv6SubnetOf(network) ?? '');
  const subnet4 = parseSubnet(network.ipam?.find((config) => !isIpv6(config))?.subnet ?? '');
  const value = Address6.isValid(address) ? new Address6(address).bigInt() : -1n;
  if (subnet6 === undefined || subnet4 === undefined || value < subnet6.first || value > subnet6.last)
    throw invalid(`no configured subnet contains IP address ${address}`);
  const number = value - subnet6.first;
  const count = subnet4.last - subnet4.first;
  if (number <= 0n || number >= BigInt(count))
    throw invalid(
      `IP address ${address} has no counterpart: IPv6 and IPv4 addresses of network ${network.spec.name} have the same ` +
        `number in their subnets, so choose one from ${format(subnet6.first + 2n)} to ${format(subnet6.first + BigInt(count - 1))}`,
    );
  return formatAddress(subnet4.first + Number(number));
}

/** Returns the IPv6 subnet and gateway for a new network: the requested subnet, or one that follows from its id. */
export function allocateIpv6({ id, spec }: Pick<Network, 'id' | 'spec'>, gatewayNumber: number): IpamConfig {
  const requested = parseSubnet6(spec.ipam?.configs?.find(isIpv6)?.subnet ?? '');
  const { first, prefixBits } = requested ?? uniqueLocalSubnet(id);
  return { subnet: `${format(first)}/${prefixBits}`, gateway: format(first + BigInt(gatewayNumber)) };
}

/** Returns a subnet for local use with 56 bits from the network's id, which is random (RFC 4193). */
function uniqueLocalSubnet(id: string): Pick<Subnet6, 'first' | 'prefixBits'> {
  let bits = 0n;
  for (const char of id) bits = BigInt.asUintN(56, bits * 37n + BigInt(char.charCodeAt(0)));
  return { first: ((0xfdn << 56n) | bits) << 64n, prefixBits: 64 };
}

/**
 * Checks the IPv6 settings of a new overlay network. Throws INVALID_ARGUMENT for invalid or overlapping subnets, and
 * NOT_IMPLEMENTED for addresses that do not follow from the IPv4 addresses.
 */
export function checkIpv6(view: StoreView, spec: NetworkSpec, gatewayNumber: number): void {
  if (!spec.ipv6) return;
  const [config, ...others] = (spec.ipam?.configs ?? []).filter(isIpv6);
  if (spec.ingress) throw notYet(spec, 'IPv6 on the ingress network');
  if (others.length > 0) throw notYet(spec, 'more than one IPv6 subnet');
  if (config?.subnet === undefined) return;
  const subnet = parseSubnet6(config.subnet);
  if (subnet === undefined) throw invalid(`ipam configuration: invalid subnet ${config.subnet}`);
  if (subnet.prefixBits > PREFIX_BITS_MAX_IPV6)
    throw invalid(
      `ipam configuration: subnet ${config.subnet} is too small, at most /${PREFIX_BITS_MAX_IPV6} is expected`,
    );
  if (config.range !== undefined) throw notYet(spec, 'an IPv6 address range');
  if (Object.keys(config.auxiliary ?? {}).length > 0) throw notYet(spec, 'reserved IPv6 addresses');
  const gateway = format(subnet.first + BigInt(gatewayNumber));
  if (config.gateway !== undefined && !Address6.isValid(config.gateway))
    throw invalid(`ipam configuration: invalid gateway ${config.gateway}`);
  if (config.gateway !== undefined && new Address6(config.gateway).correctForm() !== gateway)
    throw notYet(spec, `an IPv6 gateway other than ${gateway}, which has the number of the IPv4 gateway,`);
  for (const network of view.networks.all()) {
    const other = parseSubnet6(ipv6SubnetOf(network) ?? '');
    if (other !== undefined && subnet.first <= other.last && other.first <= subnet.last)
      throw invalid(
        `invalid pool request: Pool overlaps with other one on this address space: ${config.subnet} and that of ` +
          `network '${network.spec.name}' (${network.id})`,
      );
  }
}

function notYet({ name }: NetworkSpec, what: string): ShoalError {
  return new ShoalError('NOT_IMPLEMENTED', `network ${name}: ${what} is not supported yet`);
}
