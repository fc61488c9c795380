import type { ContainerSpec } from '../containers/record.ts';
import { parseResolvConf, setsNdots } from './resolv-conf.ts';

/*
 * Renders the files that Docker writes for a container: /etc/hosts, /etc/hostname, /etc/resolv.conf.
 */

export interface NetworkFacts {
  /** True if the container uses the host's network namespace. */
  readonly host: boolean;
  /** Addresses of the container, without prefix lengths. */
  readonly addresses: readonly string[];
  /** The addresses that replace `host-gateway` in extra hosts. */
  readonly hostGateways?: readonly string[];
  /** The containers that this one links to. */
  readonly links?: readonly LinkedHost[];
  /** Address of Shoal's DNS server for this container, if it has one. */
  readonly nameserver?: string;
  /**
   * Address at which a container on the default bridge reaches the node's DNS forwarder. Used only if the container
   * cannot reach the host's nameservers itself.
   */
  readonly forwarder?: string;
}

/** The /etc/hosts entry of a linked container. */
export interface LinkedHost {
  readonly address: string;
  readonly names: readonly string[];
}

const LOCALHOST = [
  '127.0.0.1\tlocalhost',
  '::1\tlocalhost ip6-localhost ip6-loopback',
  'fe00::\tip6-localnet',
  'ff00::\tip6-mcastprefix',
  'ff02::1\tip6-allnodes',
  'ff02::2\tip6-allrouters',
];

/** `machineFile`: content of the host's /etc/hosts, which containers in the host's network namespace share. */
export function hostsFile(spec: ContainerSpec, network: NetworkFacts, machineFile: string): string {
  const { Hostname = '', Domainname = '' } = spec.config;
  const [short = '', ...domain] = (Domainname ? `${Hostname}.${Domainname}` : Hostname).split('.');
  const names = domain.length > 0 ? `${[short, ...domain].join('.')} ${short}` : short;
  const extra = (spec.hostConfig.ExtraHosts ?? []).flatMap((entry) => extraHost(entry, network.hostGateways));
  const base = network.host ? [machineFile.trimEnd()] : LOCALHOST;
  const own = network.addresses.map((address) => `${address}\t${names}`);
  const links = (network.links ?? []).map(({ address, names: of }) => `${address}\t${of.join(' ')}`);
  return `${[...base, ...extra, ...links, ...own].join('\n')}\n`;
}

/** Parses `name:address` or `name=address`; the address may be `host-gateway`. */
function extraHost(entry: string, hostGateways: readonly string[] = ['127.0.0.1']): string[] {
  const at = entry.search(/[:=]/);
  const address = entry.slice(at + 1).replace(/^\[|\]$/g, '');
  return (address === HOST_GATEWAY ? hostGateways : [address]).map(
    (each) => `${each}\t${entry.slice(0, at)}`,
  );
}

const HOST_GATEWAY = 'host-gateway';

/** Returns true if an extra host uses `host-gateway`: the default bridge must exist then. */
export function usesHostGateway({ ExtraHosts }: ContainerSpec['hostConfig']): boolean {
  return (ExtraHosts ?? []).some((entry) => /[:=]host-gateway$/.test(entry));
}

/** Docker's default for a host without nameservers. */
const PUBLIC_SERVERS = ['8.8.8.8', '8.8.4.4'];

/** `machineFile`: content of the resolv.conf that lists the host's own nameservers. */
export function resolvFile(
  { hostConfig }: Pick<ContainerSpec, 'hostConfig'>,
  network: NetworkFacts,
  machineFile: string,
): string {
  const [dns, domains, own] = [hostConfig.Dns, hostConfig.DnsSearch, hostConfig.DnsOptions].map(
    (given) => given ?? [],
  ) as [readonly string[], readonly string[], readonly string[]];
  if (network.host && dns.length + domains.length + own.length === 0) return machineFile;
  const machine = parseResolvConf(machineFile);
  const servers = network.nameserver ? [network.nameserver] : serversOf(dns, machine.nameservers, network);
  const search = domains.length > 0 ? domains.filter((name) => name !== '.') : machine.search;
  const wanted = own.length > 0 ? own : machine.options;
  const options = network.nameserver && !setsNdots(wanted) ? [...wanted, 'ndots:0'] : wanted;
  const lines = [
    ...servers.map((server) => `nameserver ${server}`),
    ...(search.length > 0 ? [`search ${search.join(' ')}`] : []),
    ...(options.length > 0 ? [`options ${options.join(' ')}`] : []),
  ];
  return `${lines.join('\n')}\n`;
}

function serversOf(
  requested: readonly string[],
  machine: readonly string[],
  { host, addresses, forwarder }: NetworkFacts,
): readonly string[] {
  if (requested.length > 0) return requested;
  if (host) return machine;
  const hasIpv6 = addresses.some((address) => address.includes(':'));
  const reachable = machine.filter((server) => isReachable(server, hasIpv6));
  if (reachable.length > 0) return reachable;
  return forwarder !== undefined && machine.length > 0 ? [forwarder] : PUBLIC_SERVERS;
}

/** Loopback and zoned addresses work only on the host itself; other IPv6 addresses need a container with IPv6. */
function isReachable(server: string, hasIpv6: boolean): boolean {
  if (!server.includes(':')) return !server.startsWith('127.');
  return hasIpv6 && server !== '::1' && !server.includes('%');
}
