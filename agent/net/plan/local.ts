import { ShoalError } from '#proto/base/errors.ts';
import { addressNumber, formatSubnet, isIpv6, macOf, subnet6Of, subnetOf } from '#proto/base/ip.ts';
import type { GatewayMode, LocalNetwork } from '../../core/networks/node-network.ts';
import type { PlanContext } from './context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from './fragment.ts';
import {
  addLink,
  address,
  address6,
  addressesOf,
  deviceSetting,
  type Item,
  link,
  loopback6,
  routingSettings,
  setLink,
} from './items.ts';
import { hash, type InstanceNames, macOfId, outerVethName } from './names.ts';
import { type AttachmentRecord, deviceOf } from './sandbox-record.ts';
import { type KernelFeature, missingText } from './state/kernel-features.ts';
import type { Family, SetElement } from './table.ts';

const BRIDGE_MTU = 1_500;

/** Returns the name of a network's bridge device. */
export function bridgeDevice(names: InstanceNames, network: LocalNetwork): string {
  if (network.bridgeName !== undefined) return network.bridgeName;
  return network.name === 'bridge' ? names.defaultBridge : `br-${network.id.slice(0, 12)}`;
}

interface BridgeFacts {
  readonly names: InstanceNames;
  readonly others: Iterable<LocalNetwork>;
  readonly missing: readonly KernelFeature[];
}

/** Throws if the network's bridge would take the device of another network, or needs a table that the kernel cannot load. */
export function checkBridge(network: LocalNetwork, { names, others, missing }: BridgeFacts): void {
  const device = bridgeDevice(names, network);
  const holder = [...others].find(
    (other) => other.id !== network.id && other.driver === 'bridge' && bridgeDevice(names, other) === device,
  );
  const isReserved = [names.meshDevice, names.translator.ipv4, names.translator.ipv6].includes(device);
  if (holder !== undefined || isReserved)
    throw new ShoalError(
      'FORBIDDEN',
      `network ${network.name}: the device ${device} belongs to ${holder ? `network ${holder.name}` : 'Shoal'}: choose another name for the bridge`,
    );
  const ipv6 = missing.filter(({ name }) => name === 'ipv6');
  if (network.ipv6 !== undefined && ipv6.length > 0)
    throw new ShoalError('UNAVAILABLE', `network ${network.name} has IPv6, but ${missingText(ipv6)}`);
}

export function bridgeMtu(network: LocalNetwork): number {
  return network.mtu ?? BRIDGE_MTU;
}

/** Whether a local bridge network has IPv6, so that the node needs an IPv6 table and forwarding. */
export function hasIpv6(networks: Iterable<LocalNetwork>): boolean {
  for (const network of networks) if (network.driver === 'bridge' && network.ipv6 !== undefined) return true;
  return false;
}

export function bridgeMac({ id, gateway, unaddressed }: LocalNetwork): string {
  return gateway === undefined || unaddressed ? macOfId(id) : macOf(gateway);
}

/** Returns the IPv4 address of a network's bridge as CIDR; undefined if it has none. */
export function bridgeCidr({ subnet, gateway, unaddressed }: LocalNetwork): string | undefined {
  if (subnet === undefined || gateway === undefined || unaddressed) return undefined;
  return `${gateway}/${subnetOf(subnet).bits}`;
}

/** Plans a local bridge network. Only its own containers can reach each other on the bridge. */
export function localFragment(context: PlanContext, network: LocalNetwork): Fragment {
  if (network.driver !== 'bridge') return new Map();
  const device = bridgeDevice(context.names, network);
  const mtu = bridgeMtu(network);
  const cidr = bridgeCidr(network);
  const group = context.names.insideGroup;
  const items = [
    link({
      name: device,
      fixed: 'bridge',
      create: addLink({ name: device, mac: bridgeMac(network), mtu, group, driver: { kind: 'bridge' } }),
      mtu,
      group,
    }),
    ...(cidr === undefined ? [] : [address(device, cidr)]),
    ...routingSettings(device, 'strict'),
    ...ipv6Items(device, network),
  ];
  const name = `"${device}"`;
  const elements = [...ipv4Elements(name, network), ...ipv6Elements(name, network)];
  return new Map([[NODE_NAMESPACE, fragmentPart({ items, elements })]]);
}

function ipv6Items(device: string, { id, gateway: gateway4, ipv6, gatewayMode6 }: LocalNetwork): Item[] {
  if (ipv6 === undefined) return [];
  if (ipv6.gateway === undefined || gatewayMode6 === 'isolated')
    return [deviceSetting(device, 'disable_ipv6', 1, 'ipv6')];
  return [
    deviceSetting(device, 'disable_ipv6', 0, 'ipv6'),
    deviceSetting(device, 'accept_ra', 0, 'ipv6'),
    address6(device, `${ipv6.gateway}/${subnet6Of(ipv6.subnet).bits}`),
    // The metric must differ between bridges, and the gateway's address does.
    loopback6(device, gateway4 === undefined ? hash(id) : addressNumber(gateway4)),
  ];
}

function ipv4Elements(name: string, network: LocalNetwork): SetElement[] {
  const { subnet, internal, gatewayMode } = network;
  return [
    ...gatewayElements(name, network, 'ip', gatewayMode),
    ...(internal && subnet !== undefined ? [{ set: 'inside', key: formatSubnet(subnetOf(subnet)) }] : []),
    ...(subnet === undefined || gatewayMode === 'isolated' ? [{ set: 'dns_only', key: name }] : []),
  ];
}

function ipv6Elements(name: string, network: LocalNetwork): SetElement[] {
  if (network.ipv6 === undefined) return [];
  const elements = [
    ...gatewayElements(name, network, 'ip6', network.gatewayMode6),
    ...(network.internal ? [{ set: 'inside', key: name }] : []),
  ];
  return elements.map((element) => ({ ...element, family: 'ip6' }));
}

/** Returns the bridge's entries in the sets that both tables of the node have. */
function gatewayElements(
  name: string,
  network: LocalNetwork,
  family: Family,
  mode: GatewayMode | undefined,
): SetElement[] {
  const source = network.sourceAddresses?.find((ip) => isIpv6(ip) === (family === 'ip6'));
  const gateway = family === 'ip' ? bridgeCidr(network) && network.gateway : network.ipv6?.gateway;
  const opened = network.internal ? undefined : mode;
  return [
    // Needed if the packet filter also handles bridged frames (bridge-nf-call-iptables).
    { set: 'bridges', key: `${name} . ${name}` },
    ...(gateway ? [{ set: 'gateways', key: gateway }] : []),
    ...(network.routed || mode === 'routed' ? [{ set: 'routed', key: name }] : []),
    ...(opened === 'routed' ? [{ set: 'pingable', key: name }] : []),
    ...(opened === 'nat-unprotected' ? [{ set: 'unprotected', key: name }] : []),
    ...(source === undefined ? [] : [{ set: 'sources', key: name, value: source }]),
  ];
}

/**
 * Plans a container's macvlan device on a device of the node. The container appears as another machine in the outside
 * network; it cannot reach the node itself.
 */
export function macvlanItems(
  network: LocalNetwork,
  on: AttachmentRecord,
  { netns, containerId }: { readonly netns: string; readonly containerId: string },
): Item[] {
  // Some kernels (Debian's 6.1) refuse a name that exists in the node's namespace, even if the device is created in
  // another one. So the device gets a temporary name first.
  const passing = outerVethName(containerId, on.number);
  const device = deviceOf(on);
  const { parent = '', mode = 'bridge' } = network.macvlan ?? {};
  const mtu = network.mtu === undefined ? {} : { mtu: network.mtu };
  return [
    { key: `name ${device}`, value: '', set: setLink({ name: passing, newName: device }), device },
    link({
      name: device,
      fixed: `macvlan ${parent} ${mode}`,
      create: addLink({ name: passing, mac: on.mac, netns, driver: { kind: 'macvlan', parent, mode } }),
      ...mtu,
    }),
    ...addressesOf(device, on),
  ];
}
