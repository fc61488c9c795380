import { withoutPrefixLength } from '#proto/base/ip.ts';
import { familyOf, isIn, maybeNumber, rangeOf, takenIn } from '../core/networks/address-pools.ts';
import { isWithin } from '../core/networks/network-pools.ts';
import type { IpamConfig } from '../core/networks/network-record.ts';
import type { NetworkView } from './network-views.ts';

/** Docker's counts are 64 bits wide, and saturate. */
const COUNT_MAX = 2n ** 64n - 1n;

/** The addresses of a network's containers. */
export interface AddressUse {
  readonly addresses: readonly string[];
  /** Further addresses in the range of each subnet, of which only the number is known. */
  readonly count: number;
}

/** Returns `Status` of GET /networks/{id}: for each subnet, how many addresses are in use and free. */
export function networkStatus(view: NetworkView, use: AddressUse): unknown {
  const isUsed = ({ Subnet }: IpamConfig): boolean =>
    Subnet !== undefined &&
    !view.ConfigOnly &&
    (familyOf(Subnet) === 'IPv6' ? view.EnableIPv6 : view.EnableIPv4 !== false);
  const subnets = (view.IPAM.Config ?? [])
    .filter(isUsed)
    .map((config) => [config.Subnet, subnetStatus(config, use)]);
  return { IPAM: subnets.length === 0 ? {} : { Subnets: Object.fromEntries(subnets) as unknown } };
}

function subnetStatus(
  { Subnet: subnet = '', Gateway, IPRange, AuxiliaryAddresses }: IpamConfig,
  use: AddressUse,
): unknown {
  // The managers, and release 0.3.0 for IPv6, store reserved addresses and ranges without a check.
  const reserved = [Gateway ?? '', ...Object.values(AuxiliaryAddresses ?? {})].filter(
    (address) => maybeNumber(withoutPrefixLength(address), familyOf(subnet)) !== undefined,
  );
  const taken = takenIn({ subnet, reserved }, use.addresses);
  const range = rangeOf(IPRange && isWithin(IPRange, subnet) ? IPRange : subnet);
  const takenInRange = [...taken].filter((number) => isIn(range, number)).length + use.count;
  return {
    IPsInUse: taken.size + use.count,
    DynamicIPsAvailable: exactCount(range.last - range.first + 1n - BigInt(takenInRange)),
  };
}

/** A count of IPv6 addresses may exceed 2^53. Rounded up to 2^64, it would be refused by Docker's client. */
function exactCount(count: bigint): unknown {
  const clamped = count < 0n ? 0n : count > COUNT_MAX ? COUNT_MAX : count;
  return (JSON as JSON & { rawJSON(text: string): unknown }).rawJSON(String(clamped));
}
