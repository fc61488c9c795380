import { ShoalError } from '#proto/base/errors.ts';
import { addressNumber, formatSubnet, macOf, subnet6Of, subnetOf } from '#proto/base/ip.ts';
import type { LocalNetwork } from '../node-network.ts';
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
import { type InstanceNames, outerVethName } from './names.ts';
import type { AttachmentRecord } from './sandbox-record.ts';
import { type KernelFeature, missingText } from './state/kernel-features.ts';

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

/** Plans a local bridge network. Only its own containers can reach each other on the bridge. */
export function localFragment(context: PlanContext, network: LocalNetwork): Fragment {
  if (network.driver !== 'bridge' || network.subnet === undefined || network.gateway === undefined)
    return new Map();
  const device = bridgeDevice(context.names, network);
  const mtu = bridgeMtu(network);
  const subnet = subnetOf(network.subnet);
  const group = context.names.insideGroup;
  const items = [
    link({
      name: device,
      fixed: 'bridge',
      create: addLink({ name: device, mac: macOf(network.gateway), mtu, group, driver: { kind: 'bridge' } }),
      mtu,
      group,
    }),
    address(device, `${network.gateway}/${subnet.bits}`),
    ...routingSettings(device, 'strict'),
    ...(network.ipv6 ? ipv6Items(device, network.gateway, network.ipv6) : []),
  ];
  const elements = [
    // Needed if the packet filter also handles bridged frames (bridge-nf-call-iptables).
    { set: 'bridges', key: `"${device}" . "${device}"` },
    ...(network.routed ? [{ set: 'routed', key: `"${device}"` }] : []),
    ...(network.internal ? [{ set: 'inside', key: formatSubnet(subnet) }] : []),
  ];
  return new Map([[NODE_NAMESPACE, fragmentPart({ items, elements })]]);
}

function ipv6Items(
  device: string,
  gateway4: string,
  { subnet, gateway }: NonNullable<LocalNetwork['ipv6']>,
): Item[] {
  return [
    deviceSetting(device, 'disable_ipv6', 0, 'ipv6'),
    deviceSetting(device, 'accept_ra', 0, 'ipv6'),
    address6(device, `${gateway}/${subnet6Of(subnet).bits}`),
    // The metric must differ between bridges, and the gateway's address does.
    loopback6(device, addressNumber(gateway4)),
  ];
}

/** Modes of macvlan, which determine whether containers on one parent device reach each other. */
export const MACVLAN_MODES = ['bridge', 'private', 'vepa', 'passthru'];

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
  const device = `eth${on.number}`;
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
