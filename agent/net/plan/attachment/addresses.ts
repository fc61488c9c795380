import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  formatAddress,
  macOf,
  parseAddress,
  parseAddress6,
  subnetOf,
  withoutPrefixLength,
} from '#proto/base/ip.ts';
import {
  addressText,
  type Family,
  isIn,
  maybeNumber,
  poolsOf,
  rangeOf,
  takenIn,
  unusableEnds,
} from '../../../core/networks/address-pools.ts';
import type { AddressPool, AttachmentRequest, LocalNetwork } from '../../../core/networks/node-network.ts';
import { hash, macOfId } from '../names.ts';
import type { AttachmentRecord } from '../sandbox-record.ts';

type Addresses = Pick<AttachmentRecord, 'address' | 'withoutIpv4' | 'gateway' | 'mac' | 'ipv6' | 'linkLocal'>;

/** An address as CIDR, and the gateway of its subnet. */
type Assigned = NonNullable<AttachmentRecord['ipv6']>;

/**
 * Containers on a network without IPv4 send their queries to 127.0.0.11 from an address of this range. It is link-local, and
 * below the addresses that clouds use for their own services (169.254.169.254).
 */
const QUERY_SOURCES = subnetOf('169.254.128.0/19');

/** Assigns a container's addresses on a local network. `taken` are the attachments of all containers of the node. */
export function chooseAddresses(
  containerId: string,
  wanted: AttachmentRequest,
  network: LocalNetwork,
  taken: readonly AttachmentRecord[],
): Addresses {
  const neighbours = taken.filter((on) => on.networkId === network.id);
  const ipv4 = assign(
    network,
    'IPv4',
    neighbours.map((on) => on.address),
    wanted.address,
  );
  const ipv6 = disablesIpv6(wanted)
    ? undefined
    : assign(
        network,
        'IPv6',
        neighbours.flatMap((on) => on.ipv6?.address ?? []),
        wanted.address6,
      );
  const common = { ...(ipv6 && { ipv6 }), ...linkLocalOf(wanted, ipv6 !== undefined) };
  if (ipv4 !== undefined)
    return { ...common, ...ipv4, mac: wanted.mac ?? macOf(withoutPrefixLength(ipv4.address)) };
  const seed = `${containerId} ${network.id}`;
  const address = `${querySource(seed, taken)}/32`;
  return { ...common, address, withoutIpv4: true, gateway: '', mac: wanted.mac ?? macOfId(seed) };
}

/** Whether a sysctl turns IPv6 off on the interface, which then gets no IPv6 address. */
export function disablesIpv6({ sysctls = [] }: AttachmentRequest): boolean {
  return sysctls.some(({ name, value }) => name === 'disable_ipv6' && value !== 0);
}

/** Returns the requested address, or the lowest free one; undefined if the network does not have this family. */
function assign(
  network: LocalNetwork,
  family: Family,
  used: readonly string[],
  wanted: string | undefined,
): Assigned | undefined {
  const pools = poolsOf(network, family);
  if (wanted !== undefined) return assignRequested(pools, family, used, wanted);
  if (pools.length === 0) return undefined;
  for (const pool of pools) {
    const taken = takenIn(pool, used);
    const { first, last } = rangeOf(pool.ipRange ?? pool.subnet);
    for (let number = first; number <= last; number++)
      if (!taken.has(number)) return assigned(pool, family, number);
  }
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `no available ${family} addresses on this network's address pools: ${network.name} (${network.id})`,
  );
}

function assignRequested(
  pools: readonly AddressPool[],
  family: Family,
  used: readonly string[],
  wanted: string,
): Assigned {
  const number = maybeNumber(wanted, family) ?? -1n;
  const pool = pools.find(
    ({ subnet }) => isIn(rangeOf(subnet), number) && !unusableEnds(subnet).includes(number),
  );
  if (pool === undefined) throw invalid(`no configured subnet contains IP address ${wanted}`);
  if (takenIn(pool, used).has(number)) throw new ShoalError('FORBIDDEN', 'Address already in use');
  return assigned(pool, family, number);
}

function assigned({ subnet, gateway = '' }: AddressPool, family: Family, number: bigint): Assigned {
  return { address: `${addressText(number, family)}/${rangeOf(subnet).bits}`, gateway };
}

/** The search begins at a hash, so that two daemons on one machine rarely choose the same address. */
function querySource(seed: string, taken: readonly AttachmentRecord[]): string {
  const used = new Set(taken.map((on) => on.address));
  const count = QUERY_SOURCES.last - QUERY_SOURCES.first + 1;
  const start = hash(seed);
  for (let i = 0; i < count; i++) {
    const address = formatAddress(QUERY_SOURCES.first + ((start + i) % count));
    if (!used.has(`${address}/32`)) return address;
  }
  throw new ShoalError(
    'RESOURCE_EXHAUSTED',
    `this node has ${count} interfaces on networks without IPv4, and can have no more`,
  );
}

const LINK_LOCAL_BITS = 16;
const LINK_LOCAL_BITS6 = 64;

/** Returns the link-local addresses as CIDRs. IPv6 addresses are left out on an interface without IPv6. */
function linkLocalOf(
  { linkLocal = [] }: AttachmentRequest,
  hasIpv6: boolean,
): Pick<AttachmentRecord, 'linkLocal'> {
  const applied = linkLocal.flatMap((ip) => {
    const number6 = parseAddress6(ip);
    if (number6 === undefined && parseAddress(ip) === undefined)
      throw invalid(`invalid link-local IP address: ${ip}`);
    if (number6 === undefined) return [`${ip}/${LINK_LOCAL_BITS}`];
    return hasIpv6 ? [`${formatAddress(number6)}/${LINK_LOCAL_BITS6}`] : [];
  });
  return applied.length === 0 ? {} : { linkLocal: applied };
}
