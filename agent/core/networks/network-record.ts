import { invalid, ShoalError } from '#proto/base/errors.ts';
import { containsAddress, containsSubnet, parseAddress, parseSubnet } from '#proto/base/ip.ts';
import type { LocalNetwork } from '../../net/node-network.ts';
import { MACVLAN_MODES } from '../../net/plan/local.ts';

/** A subnet of a network as the client sent it. */
export interface IpamConfig {
  readonly Subnet?: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Readonly<Record<string, string>> | null;
}

/** The stored record of a local network. */
export interface NetworkRecord {
  readonly id: string;
  readonly name: string;
  readonly driver: 'bridge' | 'macvlan' | 'host' | 'null';
  readonly createdAt: string;
  readonly internal: boolean;
  readonly attachable: boolean;
  readonly subnet?: string;
  readonly gateway?: string;
  readonly ipRange?: string;
  readonly ipv6?: { readonly subnet: string; readonly gateway: string };
  readonly auxiliary?: Readonly<Record<string, string>>;
  readonly ipamOptions?: Readonly<Record<string, string>> | null;
  /** The subnets as sent, for clients that compare them with their request. Absent in records of older releases. */
  readonly ipamConfigs?: readonly IpamConfig[];
  readonly options: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
}

/** The fields of POST /networks/create that apply to a local network. */
export type NetworkRequest = Pick<
  NetworkRecord,
  'name' | 'internal' | 'attachable' | 'options' | 'labels'
> & {
  readonly driver: string;
  readonly subnet?: string;
  readonly gateway?: string;
  readonly ipRange?: string;
  /** Missing values are chosen by the engine. */
  readonly ipv6?: { readonly subnet?: string; readonly gateway?: string };
  readonly auxiliary?: Readonly<Record<string, string>>;
  readonly ipamOptions?: Readonly<Record<string, string>> | null;
  readonly ipamConfigs?: readonly IpamConfig[];
};

export const BRIDGE_OPTIONS = {
  mtu: 'com.docker.network.driver.mtu',
  bridgeName: 'com.docker.network.bridge.name',
  icc: 'com.docker.network.bridge.enable_icc',
  masquerade: 'com.docker.network.bridge.enable_ip_masquerade',
  hostIp: 'com.docker.network.bridge.host_binding_ipv4',
} as const;
/** Throws INVALID_ARGUMENT unless the address range and the reserved addresses lie within the subnet. */
export function checkIpamRanges({
  subnet: cidr,
  ipRange,
  auxiliary,
}: Pick<NetworkRequest, 'subnet' | 'ipRange' | 'auxiliary'>): void {
  const subnet = parseSubnet(cidr ?? '');
  const range = ipRange === undefined ? undefined : parseSubnet(ipRange);
  if (ipRange !== undefined && (!subnet || !range || !containsSubnet(subnet, range)))
    throw invalid(`no matching subnet for range ${ipRange}`);
  for (const address of Object.values(auxiliary ?? {})) {
    const number = parseAddress(address);
    if (number === undefined || !subnet || !containsAddress(subnet, number))
      throw invalid(`no matching subnet for aux-address ${address}`);
  }
}

/** Throws INVALID_ARGUMENT if the options are invalid for a macvlan network. */
export function checkMacvlan({ options }: NetworkRequest): void {
  const { parent, macvlan_mode: mode = 'bridge' } = options;
  if (!parent || !/^[A-Za-z0-9_][A-Za-z0-9_.-]{0,14}$/.test(parent))
    throw invalid('a macvlan network needs a device of this machine: name it with -o parent=DEVICE');
  if (!MACVLAN_MODES.includes(mode)) throw invalid(`unknown macvlan mode: ${mode}`);
}

/** Bridge options with a boolean value. */
const SWITCHES = [BRIDGE_OPTIONS.icc, BRIDGE_OPTIONS.masquerade] as const;
/** Bridge options of which Shoal supports only the default value. */
const FIXED: Readonly<Record<string, string>> = {
  'com.docker.network.bridge.gateway_mode_ipv4': 'nat',
  'com.docker.network.bridge.gateway_mode_ipv6': 'nat',
  'com.docker.network.bridge.inhibit_ipv4': 'false',
  'com.docker.network.container_iface_prefix': 'eth',
};

/** Throws INVALID_ARGUMENT for an invalid value, NOT_IMPLEMENTED for a valid one that Shoal does not support. */
export function checkBridge({ options, ipv6 }: Pick<NetworkRequest, 'options' | 'ipv6'>): void {
  for (const name of SWITCHES)
    if (!/^(true|false|1|0)?$/.test(options[name] ?? ''))
      throw invalid(`invalid value for ${name}: ${options[name]}`);
  for (const [name, value] of Object.entries(FIXED))
    if ((options[name] ?? value) !== value)
      throw new ShoalError('NOT_IMPLEMENTED', `${name}=${options[name]}: not supported`);
  if (isOff(options[BRIDGE_OPTIONS.masquerade]) && ipv6)
    throw new ShoalError('NOT_IMPLEMENTED', 'IPv6 without masquerading: not supported');
  const hostIp = options[BRIDGE_OPTIONS.hostIp];
  if (hostIp && parseAddress(hostIp) === undefined)
    throw invalid(`invalid value for ${BRIDGE_OPTIONS.hostIp}: ${hostIp}`);
}

function isOff(value: string | undefined): boolean {
  return value === 'false' || value === '0';
}

/** Converts a stored network to the settings of the data plane. */
export function localNetwork(record: NetworkRecord): LocalNetwork {
  const mtu = Number(record.options[BRIDGE_OPTIONS.mtu]);
  const bridgeName = record.options[BRIDGE_OPTIONS.bridgeName];
  const hostIp = record.options[BRIDGE_OPTIONS.hostIp];
  return {
    id: record.id,
    name: record.name,
    driver: record.driver,
    internal: record.internal,
    ...(record.subnet === undefined ? {} : { subnet: record.subnet }),
    ...(record.gateway === undefined ? {} : { gateway: record.gateway }),
    ...(record.ipRange === undefined ? {} : { ipRange: record.ipRange }),
    ...(record.auxiliary ? { reserved: Object.values(record.auxiliary) } : {}),
    ...(record.ipv6 === undefined ? {} : { ipv6: record.ipv6 }),
    ...(record.driver === 'macvlan' ? { macvlan: macvlanOf(record.options) } : {}),
    ...(isOff(record.options[BRIDGE_OPTIONS.icc]) ? { apart: true } : {}),
    ...(isOff(record.options[BRIDGE_OPTIONS.masquerade]) ? { routed: true } : {}),
    ...(hostIp ? { hostIp } : {}),
    ...(mtu > 0 ? { mtu } : {}),
    ...(bridgeName ? { bridgeName } : {}),
  };
}

function macvlanOf({ parent = '', macvlan_mode: mode = 'bridge' }: NetworkRecord['options']): {
  parent: string;
  mode: string;
} {
  return { parent, mode };
}
