import { invalid, ShoalError } from '#proto/base/errors.ts';
import {
  containsSubnet,
  formatAddress,
  formatSubnet,
  overlaps,
  parseCidrAddress,
  parseSubnet,
  parseSubnets,
  type Subnet,
} from '#proto/base/ip.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network } from '#proto/types/objects.ts';
import type { IpamConfig, NetworkSpec } from '#proto/types/specs.ts';
import type { Controller } from '../orchestrator/controller.ts';
import { adviceForFull, isOverlay } from '../orchestrator/endpoints.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';
import { allocateIpv6, checkIpv6 } from './dual-stack.ts';
import { chooseFreeSubnet } from './pools.ts';
import { checkVxlanIds, chooseVni, requestedVxlanId } from './vxlan-ids.ts';

/** Smaller subnets have no addresses left after the gateway, a virtual IP and a task. */
const PREFIX_BITS_MAX = 29;

/**
 * Allocates a VXLAN id, a subnet and a gateway to each new overlay network. Networks with other drivers exist per node
 * and need none.
 */
export const networkAllocator: Controller = {
  name: 'networks',
  plan(view) {
    const networks = waiting(view);
    if (networks.length === 0) return { changes: [] };
    const taken = takenSubnets(view);
    const vnis = new Set([...view.networks.all()].map(({ vni }) => vni));
    const changes: Change[] = [];
    for (const network of networks) {
      const subnet = chooseSubnet(view, network.spec, taken);
      const vni = chooseVni(network.spec, vnis);
      if (subnet === undefined || vni === undefined) continue;
      taken.push({ range: subnet, of: describe(network) });
      vnis.add(vni);
      changes.push({
        kind: 'allocateNetwork',
        networkId: network.id,
        vni,
        ipam: ipamOf(network, subnet),
      });
    }
    return { changes };
  },
};

/**
 * Returns the overlay networks that have no subnet yet, oldest first. Networks that request a subnet or VXLAN id come before
 * all others, so that the requested value is not first assigned to another network.
 */
function waiting(view: StoreView): Network[] {
  const askedFor = ({ spec }: Network): number =>
    requestedSubnet(spec) === undefined && requestedVxlanId(spec) === undefined ? 1 : 0;
  return [...view.networks.all()]
    .filter((network) => isOverlay(network) && !network.pendingDelete && network.ipam === undefined)
    .sort((a, b) => askedFor(a) - askedFor(b) || a.createdAtMs - b.createdAtMs);
}

/** Returns a network with the subnet that it has, or would get now. It has none if none is free. */
export function withExpectedSubnet(view: StoreView, network: Network): Network {
  if (network.ipam !== undefined || !isOverlay(network)) return network;
  const subnet = chooseSubnet(view, network.spec, takenSubnets(view));
  return subnet === undefined ? network : { ...network, ipam: ipamOf(network, subnet) };
}

/** The allocated IPv4 subnet of a network; undefined before allocation. */
export function allocatedSubnet(network: Network): Subnet | undefined {
  const config = network.ipam?.find(isIpv4);
  return config?.subnet === undefined ? undefined : parseSubnet(config.subnet);
}

/** Whether an IPAM entry is for IPv4. */
export function isIpv4(config: IpamConfig): boolean {
  return config.subnet === undefined || parseSubnet(config.subnet) !== undefined;
}

interface Taken {
  readonly range: Subnet;
  /** The network or pool that has the range, for error messages. */
  readonly of: string;
}

function describe({ id, spec }: Network): string {
  return `network '${spec.name}' (${id})`;
}

/**
 * The ranges that a new subnet must not overlap: subnets of other networks, and the pool of the mesh addresses that
 * nodes use for published ports.
 */
function takenSubnets(view: StoreView, except?: NetworkId): Taken[] {
  const taken: Taken[] = [];
  const mesh = view.cluster && parseSubnet(view.cluster.meshPool);
  if (mesh !== undefined) taken.push({ range: mesh, of: "the nodes' mesh addresses" });
  for (const network of view.networks.all()) {
    const range = network.id === except ? undefined : allocatedSubnet(network);
    if (range !== undefined) taken.push({ range, of: describe(network) });
  }
  return taken;
}

function chooseSubnet(view: StoreView, spec: NetworkSpec, taken: readonly Taken[]): Subnet | undefined {
  const requested = requestedSubnet(spec);
  if (requested !== undefined) return isTaken(requested, taken) ? undefined : requested;
  const { addressPools = [], subnetBits = 24 } = view.cluster ?? {};
  const avoided = { taken: taken.map(({ range }) => range), routes: routesOfNodes(view) };
  return chooseFreeSubnet(parseSubnets(addressPools), subnetBits, avoided);
}

/** Returns each subnet to which a node has a route, with one such node. Nodes that are down count, because they may return. */
export function routesOfNodes({ nodes }: StoreView): (Subnet & { readonly hostname: string })[] {
  const hostnames = new Map<string, string>();
  for (const { description } of nodes.all()) {
    const { routedSubnets = [], hostname = '' } = description ?? {};
    for (const text of routedSubnets) if (!hostnames.has(text)) hostnames.set(text, hostname);
  }
  return [...hostnames].flatMap(([text, hostname]) =>
    parseSubnets([text]).map((route) => ({ ...route, hostname })),
  );
}

function isTaken(subnet: Subnet, taken: readonly Taken[]): boolean {
  return taken.some(({ range }) => overlaps(range, subnet));
}

export function requestedSubnet(spec: NetworkSpec): Subnet | undefined {
  const subnet = spec.ipam?.configs?.find(isIpv4)?.subnet;
  return subnet === undefined ? undefined : parseSubnet(subnet);
}

/**
 * The requested IPAM entries with the chosen subnets, IPv4 first. The default gateway is the first address of the subnet.
 */
function ipamOf({ id, spec }: Network, subnet: Subnet): IpamConfig[] {
  const requested = spec.ipam?.configs ?? [];
  const ipv4 = requested.find(isIpv4);
  const gateway = ipv4?.gateway ?? formatAddress(subnet.first + 1);
  return [
    { ...ipv4, subnet: formatSubnet(subnet), gateway },
    ...(spec.ipv6
      ? [allocateIpv6({ id, spec }, gatewayNumber(spec))]
      : requested.filter((config) => config !== ipv4)),
  ];
}

/** Returns the offset of the IPv4 gateway from the start of its subnet. */
function gatewayNumber(spec: NetworkSpec): number {
  const subnet = requestedSubnet(spec);
  const gateway = parseCidrAddress(spec.ipam?.configs?.find(isIpv4)?.gateway ?? '');
  return subnet === undefined || gateway === undefined ? 1 : gateway - subnet.first;
}

/** The error text for a task that finds no free address in the network. */
export function noFreeAddress(network: Network): string {
  const subnet = allocatedSubnet(network);
  const where = subnet === undefined ? 'its subnet' : formatSubnet(subnet);
  return `${describe(network)} has no free address in ${where}: ${adviceForFull(network)}`;
}

/** Why a network has no subnet yet; undefined if it has one or needs none. */
export function whyUnallocated(view: StoreView, network: Network): string | undefined {
  if (!isOverlay(network) || network.ipam !== undefined) return undefined;
  const requested = requestedSubnet(network.spec);
  const other = requested && takenSubnets(view, network.id).find(({ range }) => overlaps(range, requested));
  if (requested !== undefined && other !== undefined)
    return `${describe(network)} has no addresses: its subnet ${formatSubnet(requested)} overlaps that of ${other.of}`;
  return `${describe(network)} has no addresses: the cluster's address pools are exhausted`;
}

/**
 * Checks the IPAM settings and VXLAN ids of a network before it is stored. Throws INVALID_ARGUMENT for invalid or
 * overlapping values, and NOT_IMPLEMENTED for more than one IPv4 subnet.
 */
export function checkAddressing(view: StoreView, spec: NetworkSpec, id?: NetworkId): void {
  const configs = spec.ipam?.configs ?? [];
  if (configs.filter(isIpv4).length > 1)
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `network ${spec.name}: more than one IPv4 subnet is not supported`,
    );
  for (const config of configs) checkConfig(config);
  if (isOverlay({ spec })) {
    checkVxlanIds(view, spec);
    checkIpv6(view, spec, gatewayNumber(spec));
  }
  const requested = isOverlay({ spec }) ? requestedSubnet(spec) : undefined;
  const other = requested && takenSubnets(view, id).find(({ range }) => overlaps(range, requested));
  if (requested === undefined || other === undefined) return;
  throw invalid(
    `invalid pool request: Pool overlaps with other one on this address space: ${formatSubnet(requested)} and ` +
      `${formatSubnet(other.range)} of ${other.of}`,
  );
}

function checkConfig({ subnet: text, range, gateway }: IpamConfig): void {
  if (text?.includes(':')) return;
  const subnet = text === undefined ? undefined : parseSubnet(text);
  if (text !== undefined && subnet === undefined) throw invalid(`ipam configuration: invalid subnet ${text}`);
  if (subnet !== undefined && subnet.bits > PREFIX_BITS_MAX)
    throw invalid(`ipam configuration: subnet ${text} is too small, the smallest is /${PREFIX_BITS_MAX}`);
  const inner = range === undefined ? undefined : parseSubnet(range);
  if (range !== undefined && (inner === undefined || subnet === undefined || !containsSubnet(subnet, inner)))
    throw invalid(`ipam configuration: invalid range ${range}`);
  const address = gateway === undefined ? undefined : parseCidrAddress(gateway);
  if (gateway === undefined) return;
  if (address === undefined) throw invalid(`ipam configuration: invalid gateway ${gateway}`);
  if (subnet === undefined || address <= subnet.first || address >= subnet.last)
    throw invalid(`no matching subnet for gateway ${gateway}`);
}
