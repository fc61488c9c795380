import { invalid, ShoalError } from '#proto/base/errors.ts';
import { formatSubnet, isIpv6, overlaps, parseSubnet, parseSubnet6, subnet6Of } from '#proto/base/ip.ts';
import { addressText, familyOf, isIn, maybeNumber, rangeOf } from './address-pools.ts';
import { bridgeSettings } from './network-options.ts';
import type { NetworkRecord, NetworkRequest, PoolRecord } from './network-record.ts';

export interface PoolFacts {
  /** The subnets of the other networks. */
  readonly taken: readonly string[];
  /** Return a subnet for a request that names none. */
  readonly freeSubnet: () => string;
  readonly freeSubnet6: () => string;
}

type Pools = Partial<PoolRecord> & Pick<NetworkRecord, 'ipv6' | 'morePools'>;

/** Returns the subnets and gateways of a new network. Errors have Docker's texts. */
export function choosePools(request: NetworkRequest, facts: PoolFacts): Pools {
  const { withoutIpv4, ipv6, morePools = [], driver, options } = request;
  if (withoutIpv4 && ipv6 === undefined) throw invalid('IPv4 or IPv6 must be enabled');
  if (morePools.length > 0 && driver === 'bridge')
    throw new ShoalError('FORBIDDEN', "bridge driver doesn't support multiple subnets");
  const { unaddressed, gatewayMode6 } = driver === 'bridge' ? bridgeSettings(options) : {};
  const taken = [...facts.taken];
  const take = (pool: PoolRecord, needsGateway: boolean): PoolRecord => {
    const chosen = checkedPool(pool, needsGateway);
    refuseOverlap(chosen.subnet, taken);
    taken.push(chosen.subnet);
    return chosen;
  };
  return {
    ...(!withoutIpv4 && take({ ...request, subnet: request.subnet ?? facts.freeSubnet() }, !unaddressed)),
    ...(ipv6 && {
      ipv6: take({ ...ipv6, subnet: ipv6.subnet ?? facts.freeSubnet6() }, gatewayMode6 !== 'isolated'),
    }),
    ...(morePools.length > 0 && { morePools: morePools.map((pool) => take(pool, true)) }),
  };
}

/**
 * Returns a pool in canonical notation; the default gateway is the first address after the subnet's own. Throws
 * INVALID_ARGUMENT unless the gateway, the range and the reserved addresses lie within the subnet.
 */
export function checkedPool(pool: PoolRecord, needsGateway = true): PoolRecord {
  const { ipRange, auxiliary } = pool;
  const parsed = isIpv6(pool.subnet) ? subnet6Of(pool.subnet) : parseSubnet(pool.subnet);
  if (parsed === undefined) throw invalid(`invalid subnet ${pool.subnet}: expected a CIDR`);
  const subnet = formatSubnet(parsed);
  if (ipRange !== undefined && !isWithin(ipRange, subnet))
    throw invalid(`no matching subnet for range ${ipRange}`);
  for (const address of Object.values(auxiliary ?? {})) addressIn(subnet, address, 'aux-address');
  const usual = needsGateway ? addressText(rangeOf(subnet).first + 1n, familyOf(subnet)) : undefined;
  const gateway = pool.gateway ?? usual;
  return {
    subnet,
    ...(gateway !== undefined && { gateway: addressIn(subnet, gateway, 'gateway') }),
    ...(ipRange !== undefined && { ipRange }),
    ...(auxiliary && { auxiliary }),
  };
}

/** Whether `inner` is a valid CIDR within the valid CIDR `outer`. */
export function isWithin(inner: string, outer: string): boolean {
  if ((isIpv6(outer) ? parseSubnet6(inner) : parseSubnet(inner)) === undefined) return false;
  const { first, last } = rangeOf(inner);
  return isIn(rangeOf(outer), first) && isIn(rangeOf(outer), last);
}

export function subnetsOverlap(a: string, b: string): boolean {
  return isIpv6(a) === isIpv6(b) && overlaps(rangeOf(a), rangeOf(b));
}

function refuseOverlap(subnet: string, taken: readonly string[]): void {
  if (taken.some((other) => subnetsOverlap(subnet, other)))
    throw new ShoalError(
      'FORBIDDEN',
      'invalid pool request: Pool overlaps with other one on this address space',
    );
}

function addressIn(subnet: string, address: string, what: string): string {
  const number = maybeNumber(address, familyOf(subnet));
  if (number === undefined || !isIn(rangeOf(subnet), number))
    throw invalid(`no matching subnet for ${what} ${address}`);
  return addressText(number, familyOf(subnet));
}
