import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  containsAddress,
  formatAddress,
  overlaps,
  parseAddress6,
  parseCidrAddress,
  parseSubnet,
  parseSubnet6,
  type Subnet,
} from '#proto/base/ip.ts';
import { ipv6NumberOf, ipv6SubnetOf, PREFIX_BITS_MAX_IPV6 } from '#proto/types/dual-stack.ts';
import type { Network } from '#proto/types/objects.ts';
import type { IpamConfig, NetworkSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';

/* IPv6 on overlay networks. An IPv6 address is derived from the IPv4 address: both have the same offset in their subnets. */

function isIpv6({ subnet = '' }: IpamConfig): boolean {
  return subnet.includes(':');
}

/** Returns the IPv4 address `cidr` and, if the network has IPv6, the matching IPv6 address. Both have a prefix length. */
export function withIpv6(network: Network | undefined, cidr: string): string[] {
  const subnet6 = parseSubnet6((network && ipv6SubnetOf(network)) ?? '');
  const subnet4 = network?.ipam?.find((config) => !isIpv6(config))?.subnet ?? '';
  const first4 = parseSubnet(subnet4)?.first;
  const address = parseCidrAddress(cidr);
  if (subnet6 === undefined || first4 === undefined || address === undefined) return [cidr];
  return [cidr, `${formatAddress(ipv6NumberOf(address, { first4, first6: subnet6.first }))}/${subnet6.bits}`];
}

/**
 * Returns the IPv4 address that belongs to an IPv6 address of the network. Throws INVALID_ARGUMENT if there is none.
 */
export function ipv4AddressFor(network: Network, address: string): string {
  const subnet6 = parseSubnet6(ipv6SubnetOf(network) ?? '');
  const subnet4 = parseSubnet(network.ipam?.find((config) => !isIpv6(config))?.subnet ?? '');
  const value = parseAddress6(address) ?? -1n;
  if (subnet6 === undefined || subnet4 === undefined || !containsAddress(subnet6, value))
    throw invalid(`no configured subnet contains IP address ${address}`);
  const number = value - subnet6.first;
  const count = subnet4.last - subnet4.first;
  if (number <= 0n || number >= BigInt(count))
    throw invalid(
      `IP address ${address} has no counterpart: IPv6 and IPv4 addresses of network ${network.spec.name} have the same ` +
        `number in their subnets, so choose one from ${formatAddress(subnet6.first + 2n)} to ${formatAddress(subnet6.first + BigInt(count - 1))}`,
    );
  return formatAddress(subnet4.first + Number(number));
}

/** Returns the IPv6 subnet and gateway of a new network. Unless requested, the subnet is derived from the network id. */
export function allocateIpv6({ id, spec }: Pick<Network, 'id' | 'spec'>, gatewayNumber: number): IpamConfig {
  const requested = parseSubnet6(spec.ipam?.configs?.find(isIpv6)?.subnet ?? '');
  const { first, bits } = requested ?? uniqueLocalSubnet(id);
  return { subnet: `${formatAddress(first)}/${bits}`, gateway: formatAddress(first + BigInt(gatewayNumber)) };
}

/** Returns a unique local /64 subnet (RFC 4193). Its 56 random bits are derived from the network id, which is random. */
function uniqueLocalSubnet(id: string): Omit<Subnet<bigint>, 'last'> {
  let bits = 0n;
  for (const char of id) bits = BigInt.asUintN(56, bits * 37n + BigInt(char.charCodeAt(0)));
  return { first: ((0xfdn << 56n) | bits) << 64n, bits: 64 };
}

/**
 * Checks the IPv6 settings of a new overlay network. Throws INVALID_ARGUMENT for invalid or overlapping subnets, and
 * NOT_IMPLEMENTED for unsupported settings, such as IPv6 addresses that are not derived from the IPv4 addresses.
 */
export function checkIpv6(view: StoreView, spec: NetworkSpec, gatewayNumber: number): void {
  if (!spec.ipv6) return;
  const [config, ...others] = (spec.ipam?.configs ?? []).filter(isIpv6);
  if (spec.ingress) throw notYet(spec, 'IPv6 on the ingress network');
  if (others.length > 0) throw notYet(spec, 'more than one IPv6 subnet');
  if (config?.subnet === undefined) return;
  const subnet = parseSubnet6(config.subnet);
  if (subnet === undefined) throw invalid(`ipam configuration: invalid subnet ${config.subnet}`);
  if (subnet.bits > PREFIX_BITS_MAX_IPV6)
    throw invalid(
      `ipam configuration: subnet ${config.subnet} is too small, the smallest is /${PREFIX_BITS_MAX_IPV6}`,
    );
  if (config.range !== undefined) throw notYet(spec, 'an IPv6 address range');
  if (Object.keys(config.auxiliary ?? {}).length > 0) throw notYet(spec, 'reserved IPv6 addresses');
  const gateway = subnet.first + BigInt(gatewayNumber);
  const requested = config.gateway === undefined ? gateway : parseAddress6(config.gateway);
  if (requested === undefined) throw invalid(`ipam configuration: invalid gateway ${config.gateway}`);
  if (requested !== gateway)
    throw notYet(
      spec,
      `an IPv6 gateway other than ${formatAddress(gateway)}, which has the number of the IPv4 gateway,`,
    );
  for (const network of view.networks.all()) {
    const other = parseSubnet6(ipv6SubnetOf(network) ?? '');
    if (other !== undefined && overlaps(subnet, other))
      throw invalid(
        `invalid pool request: Pool overlaps with other one on this address space: ${config.subnet} and that of ` +
          `network '${network.spec.name}' (${network.id})`,
      );
  }
}

function notYet({ name }: NetworkSpec, what: string): ShoalError {
  return new ShoalError('NOT_IMPLEMENTED', `network ${name}: ${what} is not supported yet`);
}
