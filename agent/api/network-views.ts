import type { IpamConfig, NetworkRecord } from '../core/networks/network-record.ts';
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
  readonly IPAM: unknown;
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
  'com.docker.network.driver.mtu': '1500',
};

/** Returns the API view of a local network. `members` adds its containers, as in GET /networks/{id}. */
export function localNetworkView(engine: Engine, record: NetworkRecord, members: boolean): NetworkView {
  return {
    Name: record.name,
    Id: record.id,
    Created: record.createdAt,
    Scope: 'local',
    Driver: record.driver,
    EnableIPv4: true,
    EnableIPv6: record.ipv6 !== undefined,
    IPAM: { Driver: 'default', Options: record.ipamOptions ?? null, Config: ipamConfig(record) },
    Internal: record.internal,
    Attachable: record.attachable,
    Ingress: false,
    ConfigFrom: { Network: '' },
    ConfigOnly: false,
    Containers: members ? networkContainersView(engine, record.id) : {},
    Options: record.name === 'bridge' ? { ...DEFAULT_BRIDGE, ...record.options } : record.options,
    Labels: record.labels,
  };
}

/**
 * Returns `IPAM.Config`: the subnets as the client sent them, with empty fields filled in, plus any subnet that the engine
 * allocated itself.
 */
function ipamConfig(record: NetworkRecord): readonly IpamConfig[] | null {
  const { subnet, gateway = '', ipRange, auxiliary, ipv6, ipamConfigs = [] } = record;
  if (subnet === undefined) return null;
  const chosen = [
    {
      Subnet: subnet,
      ...(ipRange === undefined ? {} : { IPRange: ipRange }),
      Gateway: gateway,
      ...(auxiliary === undefined ? {} : { AuxiliaryAddresses: auxiliary }),
    },
    ...(ipv6 ? [{ Subnet: ipv6.subnet, Gateway: ipv6.gateway }] : []),
  ];
  const sent = ipamConfigs.map((config) => {
    const own = chosen.find((one) => isIpv6Config(one) === isIpv6Config(config));
    return { ...own, ...withoutEmpty(config) };
  });
  const unsent = chosen.filter((one) => !sent.some((config) => isIpv6Config(config) === isIpv6Config(one)));
  const [ipv6Only = [], ipv4Only = []] = [true, false].map((is) =>
    unsent.filter((one) => isIpv6Config(one) === is),
  );
  return [...ipv4Only, ...sent, ...ipv6Only];
}

function isIpv6Config({ Subnet = '' }: IpamConfig): boolean {
  return Subnet.includes(':');
}

function withoutEmpty(config: IpamConfig): IpamConfig {
  return Object.fromEntries(Object.entries(config).filter(([, value]) => value !== '' && value !== null));
}

/** Returns the containers on a network, by id. */
export function networkContainersView({ membership }: Engine, networkId: string): Record<string, unknown> {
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
