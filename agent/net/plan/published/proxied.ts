import { formatAddress, subnetOf } from '#proto/base/ip.ts';
import type { NetworkState, ProxyVersion, ServiceInfo } from '#proto/types/assignments.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { InstanceNames } from '../names.ts';
import type { Family, SetElement } from '../table.ts';

/*
 * Published ports whose tasks get a PROXY protocol header. The node's proxy process (agent/net/proxy) accepts each
 * connection and opens a second one to the port's balanced address, for which the kernel chooses a task. Any destination
 * port works there, so with client affinity the proxy uses a hash of the client as the port.
 */

/** The configuration of the proxy process, which the daemon writes to a file. Later releases may only add fields. */
export interface ProxyConfig {
  readonly ports: readonly ProxiedPort[];
  /** Also closes the open connections. By default the process exits only after the last one has closed. */
  readonly endsConnections?: boolean;
}

export interface ProxiedPort {
  readonly publishedPort: number;
  readonly version: ProxyVersion;
  readonly balancedAddress: string;
  readonly clientAffinity: boolean;
}

/** The proxy's listening port for each published port. The two differ if another program uses the published port. */
export type ProxyListeners = Readonly<Record<number, number>>;

/** Returns the published ports that use the PROXY protocol, in ascending order. */
export function proxiedPorts(cluster: NetworkState | undefined, names: InstanceNames): ProxiedPort[] {
  const found = [...(cluster?.services.values() ?? [])].flatMap((service) => {
    const { proxyProtocol: version, clientAffinity = false, endpoint } = service;
    if (version === undefined) return [];
    return endpoint.ports
      .filter((port) => isProxied(service, port))
      .map(({ publishedPort = 0 }): ProxiedPort => {
        const balanced = balancedAddress(names, publishedPort);
        return { publishedPort, version, balancedAddress: balanced, clientAffinity };
      });
  });
  return found.sort((a, b) => a.publishedPort - b.publishedPort);
}

export function isProxied(
  service: Pick<ServiceInfo, 'proxyProtocol'> | undefined,
  { protocol, publishMode, publishedPort = 0 }: PortConfig,
): boolean {
  return (
    service?.proxyProtocol !== undefined &&
    protocol === 'tcp' &&
    publishMode === 'ingress' &&
    publishedPort > 0
  );
}

/** Returns the address that stands for the tasks behind a published port. */
function balancedAddress({ balancedSubnet }: InstanceNames, publishedPort: number): string {
  return formatAddress(subnetOf(balancedSubnet).first + publishedPort);
}

/**
 * Returns the map elements that send clients of a published port to the proxy process, and the proxy's own connections to
 * `chain`, which chooses a task. `key` is the port's key in the map `ports`.
 */
export function proxiedElements(
  names: InstanceNames,
  { key, publishedPort, chain }: Readonly<Record<'key' | 'chain', string>> & { publishedPort: number },
  { families, listener }: { readonly families: readonly Family[]; readonly listener?: number | undefined },
): SetElement[] {
  const arriving = families.flatMap((family): SetElement[] => [
    { set: 'ports', key, value: 'goto proxied', family },
    ...(listener === undefined
      ? []
      : [{ set: 'listeners', key: `${publishedPort}`, value: `${listener}`, family }]),
  ]);
  const address = balancedAddress(names, publishedPort);
  return [...arriving, { set: 'balanced', key: address, value: `goto ${chain}` }];
}

/**
 * Returns the map and chain of the node's tables that send connections to the proxy process. Without a listener the packets
 * are dropped, so that clients try again. The mark identifies the connections for other firewalls.
 */
export function proxiedChain({ markBase }: InstanceNames, timeoutRule: string): string {
  return `map listeners { type inet_service : inet_service; }
  chain proxied {
    ${timeoutRule}
    meta l4proto tcp ct mark set ${markBase} dnat to :tcp dport map @listeners
    drop
  }`;
}
