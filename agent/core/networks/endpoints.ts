import { codeOf, ShoalError } from '#proto/base/errors.ts';
import type { EndpointConfig } from '../containers/container-types.ts';
import type { ContainerSpec, EndpointRecord } from '../containers/record.ts';
import type { AttachableNetworks, ClusterAttachment, ClusterNetworkRequest } from '../engine.ts';
import { interfaceSettings } from './endpoint-options.ts';
import { linkNames } from './links.ts';
import type { NetworkRecord } from './network-record.ts';
import type { LocalNetworks } from './networks.ts';
import type { AttachmentRequest } from './node-network.ts';

type Networks = Pick<LocalNetworks, 'find'>;

/**
 * Returns the endpoint of a new container, keyed by the network's name. As with Docker, the network may be missing
 * until the container starts; the endpoint has no network id until then. Only a task finds this node's instance of a
 * cluster network: for other containers, the managers decide.
 */
export function endpointOn(
  network: string,
  config: EndpointConfig | null,
  networks: Networks,
  isTask = false,
): [name: string, endpoint: EndpointRecord] {
  try {
    const found = networks.find(network);
    refuseConfiguration(found);
    if (isTask || !found.ofCluster) return [found.name, { networkId: found.id, config }];
  } catch (error) {
    if (codeOf(error) !== 'NOT_FOUND') throw error;
  }
  return [network, { networkId: '', config }];
}

/** Throws FORBIDDEN for a network that only holds settings for other networks. */
export function refuseConfiguration({ configOnly }: NetworkRecord): void {
  if (configOnly) throw new ShoalError('FORBIDDEN', 'cannot create endpoint on configuration-only network');
}

/** Returns the parts of the request to join a network that do not depend on the kind of network. */
export function attachmentSettings(
  config: EndpointConfig | null | undefined,
): Omit<AttachmentRequest, 'networkId'> {
  return {
    aliases: config?.Aliases ?? [],
    links: linkNames(config?.Links),
    ...interfaceSettings(config ?? {}),
  };
}

/** The networks of a starting container. */
export interface ResolvedEndpoints {
  readonly endpoints: ContainerSpec['endpoints'];
  /** Its addresses on the networks that belong to the cluster. */
  readonly attachments: readonly ClusterAttachment[];
}

/**
 * Looks up a container's networks by name again, because a network may have been created or replaced since the last start.
 * `attach` is called for each network that is not local.
 */
export async function resolveEndpoints(
  spec: Pick<ContainerSpec, 'id' | 'name' | 'config' | 'endpoints' | 'extras' | 'helper'>,
  networks: Networks,
  attach: AttachableNetworks['attach'],
): Promise<ResolvedEndpoints> {
  const endpoints: [string, EndpointRecord][] = [];
  const attachments: ClusterAttachment[] = [];
  for (const [network, { config }] of Object.entries(spec.endpoints)) {
    const [name, endpoint] = endpointOn(network, config, networks, spec.extras !== undefined);
    if (endpoint.networkId !== '') {
      endpoints.push([name, endpoint]);
      continue;
    }
    const attachment = await attach(clusterRequest(spec, network, config));
    attachments.push(attachment);
    const { networkName, networkId } = attachment;
    endpoints.push([networkName, { networkId, config, ofCluster: true }]);
  }
  return { endpoints: Object.fromEntries(endpoints), attachments };
}

/**
 * Returns the request to attach to a cluster network. It carries only one address, because on an overlay network the IPv4
 * and IPv6 addresses determine each other.
 */
export function clusterRequest(
  spec: Pick<ContainerSpec, 'id' | 'name' | 'config' | 'helper'>,
  network: string,
  config: EndpointConfig | null,
): ClusterNetworkRequest {
  const { IPv4Address, IPv6Address } = config?.IPAMConfig ?? {};
  const address = IPv4Address || IPv6Address;
  return {
    network,
    containerId: spec.id,
    names: dnsNames(spec),
    aliases: config?.Aliases ?? [],
    ...(address ? { address } : {}),
    ...(spec.helper?.followedVolume && { followedVolume: spec.helper.followedVolume }),
  };
}

/** Returns a container's DNS names on all of its networks: name, short id and hostname. */
export function dnsNames({ id, name, config }: Pick<ContainerSpec, 'id' | 'name' | 'config'>): string[] {
  return [...new Set([name, id.slice(0, 12), config.Hostname ?? ''])].filter((each) => each !== '');
}

/** Returns the IPv6 address that a container requests on a network of the cluster. */
export function requestedAddress6(
  config: EndpointConfig | null | undefined,
): Pick<RequestedAddresses, 'address6'> {
  const address6 = config?.IPAMConfig?.IPv6Address;
  return address6 ? { address6 } : {};
}

export interface RequestedAddresses {
  readonly address?: string;
  readonly address6?: string;
  readonly linkLocal?: readonly string[];
}

/**
 * Returns the addresses that a container requests on a network. If the network has an IPv6 subnet but IPv6 is disabled,
 * a requested IPv6 address is ignored, as in Docker.
 */
export function requestedAddresses(
  { ipv6, ipamConfigs = [] }: Pick<NetworkRecord, 'ipv6' | 'ipamConfigs'>,
  config: EndpointConfig | null,
): RequestedAddresses {
  const { IPv4Address, IPv6Address, LinkLocalIPs } = config?.IPAMConfig ?? {};
  const isOff = ipv6 === undefined && ipamConfigs.some(({ Subnet = '' }) => Subnet.includes(':'));
  return {
    ...(IPv4Address ? { address: IPv4Address } : {}),
    ...(IPv6Address && !isOff ? { address6: IPv6Address } : {}),
    ...(LinkLocalIPs?.length ? { linkLocal: LinkLocalIPs } : {}),
  };
}

/**
 * Returns the requested MAC address of a container on one of its networks. As with Docker, `Config.MacAddress`
 * applies to the first network.
 */
export function requestedMacAddress(
  { config, endpoints }: Pick<ContainerSpec, 'config' | 'endpoints'>,
  network: string,
): string | undefined {
  const [first] = Object.keys(endpoints);
  return endpoints[network]?.config?.MacAddress || (network === first && config.MacAddress) || undefined;
}
