import { isIpv6, macOf, subnetOf, withoutPrefixLength } from '#proto/base/ip.ts';
import { subnetsOverlap } from '../core/networks/network-pools.ts';
import {
  type IpamConfig,
  type NetworkRecord,
  type PoolRecord,
  poolRecordsOf,
} from '../core/networks/network-record.ts';
import type { Engine } from '../core/open-engine.ts';
import { derivedId } from './containers/container-views.ts';

/** A network in the response of GET /networks. */
export interface NetworkView {
  readonly Name: string;
  readonly Id: string;
  readonly Created: string;
  readonly Scope: 'local' | 'swarm' | 'global';
  readonly Driver: string;
  readonly EnableIPv4?: boolean;
  readonly EnableIPv6: boolean;
  readonly IPAM: {
    readonly Driver: string;
    readonly Options: Readonly<Record<string, string>> | null;
    readonly Config: readonly IpamConfig[] | null;
  };
  readonly Internal: boolean;
  readonly Attachable: boolean;
  readonly Ingress: boolean;
  readonly ConfigFrom: { readonly Network: string };
  readonly ConfigOnly: boolean;
  readonly Containers: Readonly<Record<string, unknown>> | null;
  readonly Options: Readonly<Record<string, string>> | null;
  readonly Labels: Readonly<Record<string, string>> | null;
}

/** Options that Docker shows for its default bridge. */
const DEFAULT_BRIDGE = {
  'com.docker.network.bridge.default_bridge': 'true',
  'com.docker.network.bridge.enable_icc': 'true',
  'com.docker.network.bridge.enable_ip_masquerade': 'true',
  'com.docker.network.bridge.host_binding_ipv4': '0.0.0.0',
};

/** Returns the API view of a local network. `members` adds its containers, as in GET /networks/{id}. */
export function localNetworkView(engine: Engine, record: NetworkRecord, members: boolean): NetworkView {
  return {
    Name: record.name,
    Id: record.id,
    Created: record.createdAt,
    Scope: 'local',
    Driver: record.driver,
    EnableIPv4: record.configOnly?.ipv4 ?? (record.subnet !== undefined || record.ipv6 === undefined),
    EnableIPv6: record.configOnly?.ipv6 ?? record.ipv6 !== undefined,
    IPAM: { Driver: 'default', Options: record.ipamOptions ?? null, Config: ipamConfig(record) },
    Internal: record.internal,
    Attachable: record.attachable,
    Ingress: false,
    ConfigFrom: { Network: record.configFrom ?? '' },
    ConfigOnly: record.configOnly !== undefined,
    Containers: members ? networkContainersView(engine, record.id) : {},
    Options:
      record.name === 'bridge' && record.driver === 'bridge'
        ? {
            ...DEFAULT_BRIDGE,
            'com.docker.network.driver.mtu': String(engine.modules.net.mtuOfLocal?.(record.id) ?? 1_500),
            ...record.options,
          }
        : record.options,
    Labels: record.labels,
  };
}

/**
 * Returns `IPAM.Config`: the subnets as the client sent them, with empty fields filled in, plus any subnet that the engine
 * allocated itself.
 */
function ipamConfig(record: NetworkRecord): readonly IpamConfig[] | null {
  const { ipamConfigs = [], configOnly } = record;
  const pools = poolRecordsOf(record);
  if (pools.length === 0) return configOnly ? ipamConfigs.map(withoutEmpty) : null;
  const isOf = ({ Subnet }: IpamConfig, { subnet }: PoolRecord): boolean =>
    Subnet ? isIpv6(Subnet) === isIpv6(subnet) && subnetsOverlap(Subnet, subnet) : !isIpv6(subnet);
  const sent = ipamConfigs.map((config) => {
    const own = pools.find((pool) => isOf(config, pool));
    return { ...(own && poolView(own)), ...withoutEmpty(config) };
  });
  const unsent = pools.filter((pool) => !ipamConfigs.some((config) => isOf(config, pool)));
  const { before = [], after = [] } = Object.groupBy(unsent, ({ subnet }) =>
    isIpv6(subnet) ? 'after' : 'before',
  );
  return [...before.map(poolView), ...sent, ...after.map(poolView)];
}

function poolView({ subnet, gateway, ipRange, auxiliary }: PoolRecord): IpamConfig {
  return {
    Subnet: subnet,
    ...(ipRange !== undefined && { IPRange: ipRange }),
    ...(gateway !== undefined && { Gateway: gateway }),
    ...(auxiliary && { AuxiliaryAddresses: auxiliary }),
  };
}

function withoutEmpty(config: IpamConfig): IpamConfig {
  return Object.fromEntries(Object.entries(config).filter(([, value]) => value !== '' && value !== null));
}

/** Returns the containers on a network, by id. */
function networkContainersView({ membership }: Engine, networkId: string): Record<string, unknown> {
  return Object.fromEntries(
    membership.members(networkId).map(({ container, attachment }) => [
      container.id,
      {
        Name: container.name,
        EndpointID: derivedId(container.id, networkId),
        MacAddress: attachment.mac,
        IPv4Address: attachment.address,
        IPv6Address: attachment.ipv6?.address ?? '',
      },
    ]),
  );
}

/** Returns the name that Docker gives to the endpoint of an overlay network's load balancer. */
export function balancerName({ Name }: Pick<NetworkView, 'Name'>): string {
  return `${Name}-endpoint`;
}

/**
 * Returns this node's containers on a cluster network. As in Docker, an overlay network with containers also lists its load
 * balancer: here the node's router, which has the gateway's address.
 */
export function clusterContainersView(engine: Engine, network: NetworkView): Record<string, unknown> {
  const containers = networkContainersView(engine, network.Id);
  if (Object.keys(containers).length === 0 || network.Driver !== 'overlay') return containers;
  const { Subnet, Gateway = '' } = network.IPAM.Config?.find((config) => !isIpv6(config.Subnet ?? '')) ?? {};
  if (!Subnet || !Gateway) return containers;
  const address = withoutPrefixLength(Gateway);
  const balancer = {
    Name: balancerName(network),
    EndpointID: derivedId('balancer', network.Id),
    MacAddress: macOf(address),
    IPv4Address: `${address}/${subnetOf(Subnet).bits}`,
    IPv6Address: '',
  };
  return { ...containers, [`lb-${network.Name}`]: balancer };
}
