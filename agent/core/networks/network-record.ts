import { BRIDGE_OPTIONS, bridgeSettings, type DriverOptions } from './network-options.ts';
import type { AddressPool, LocalNetwork } from './node-network.ts';

/** A subnet of a network as the client sent it. */
export interface IpamConfig {
  readonly Subnet?: string;
  readonly IPRange?: string;
  readonly Gateway?: string;
  readonly AuxiliaryAddresses?: Readonly<Record<string, string>> | null;
}

/** An IPv4 or IPv6 subnet of a network. */
export interface PoolRecord {
  readonly subnet: string;
  readonly gateway?: string;
  readonly ipRange?: string;
  readonly auxiliary?: Readonly<Record<string, string>>;
}

/** The stored record of a local network. The fields of `PoolRecord` describe its IPv4 subnet, if it has one. */
export interface NetworkRecord extends Partial<PoolRecord> {
  readonly id: string;
  readonly name: string;
  readonly driver: 'bridge' | 'macvlan' | 'host' | 'null';
  readonly createdAt: string;
  readonly internal: boolean;
  readonly attachable: boolean;
  readonly ipv6?: PoolRecord;
  /** Further subnets of a macvlan network, of both families. */
  readonly morePools?: readonly PoolRecord[];
  readonly ipamOptions?: Readonly<Record<string, string>> | null;
  /** The subnets as sent, for clients that compare them with their request. Absent in records of older releases. */
  readonly ipamConfigs?: readonly IpamConfig[];
  readonly options: DriverOptions;
  readonly labels: Readonly<Record<string, string>>;
  /** Present if the network only holds settings for other networks (`--config-only`): the families that those get. */
  readonly configOnly?: { readonly ipv4: boolean; readonly ipv6: boolean };
  /** Name of the network from which the settings were taken (`--config-from`). */
  readonly configFrom?: string;
  /** The network is this node's instance of the cluster's network with the same id, and is shown only as that one. */
  readonly ofCluster?: true;
}

/** The fields of POST /networks/create that apply to a local network. The engine chooses missing subnets and gateways. */
export interface NetworkRequest
  extends Omit<NetworkRecord, 'id' | 'createdAt' | 'driver' | 'ipv6' | 'ofCluster'> {
  /** Id of the cluster's network of which this is an instance. */
  readonly clusterId?: string;
  readonly driver: string;
  readonly withoutIpv4?: true;
  readonly ipv6?: Partial<PoolRecord>;
}

/** Whether containers get an interface on the network; false for `host`, `none` and configurations. */
export function hasInterfaces({ driver }: Pick<NetworkRecord, 'driver'>): boolean {
  return driver === 'bridge' || driver === 'macvlan';
}

/** Returns the subnets of a network, IPv4 first. */
export function poolRecordsOf(record: NetworkRecord): PoolRecord[] {
  const { subnet, ipv6, morePools = [] } = record;
  return [...(subnet === undefined ? [] : [{ ...record, subnet }]), ...(ipv6 ? [ipv6] : []), ...morePools];
}

/** Converts a stored network to the settings of the data plane. */
export function localNetwork(record: NetworkRecord): LocalNetwork {
  const { id, name, driver, internal, subnet, ipv6, morePools, options } = record;
  const { parent = '', macvlan_mode: mode } = options;
  const mtu = Number(options[BRIDGE_OPTIONS.mtu]);
  return {
    ...{ id, name, driver, internal },
    ...(subnet !== undefined && addressPool({ ...record, subnet })),
    ...(ipv6 && { ipv6: addressPool(ipv6) }),
    ...(morePools && { morePools: morePools.map(addressPool) }),
    ...(driver === 'macvlan' ? { macvlan: { parent, mode: mode || 'bridge' } } : bridgeSettings(options)),
    ...(mtu > 0 && { mtu }),
  };
}

function addressPool({ subnet, gateway, ipRange, auxiliary }: PoolRecord): AddressPool {
  return {
    subnet,
    ...(gateway !== undefined && { gateway }),
    ...(ipRange !== undefined && { ipRange }),
    ...(auxiliary && { reserved: Object.values(auxiliary) }),
  };
}
