import { isIP } from 'node:net';
import { invalid, messageOf } from '#proto/base/errors.ts';
import {
  firstFreeSubnet,
  isIpv6,
  parseSubnet,
  parseSubnet6,
  type Subnet,
  subnetOf,
  withoutPrefixLength,
} from '#proto/base/ip.ts';
import { checkLogOptions, LOG_DRIVERS } from '#proto/logs/options.ts';
import { seccompProfile } from '#proto/types/container-rules.ts';
import type { ContainerDefaults } from './containers/container-defaults.ts';
import type { HostConfig } from './containers/container-types.ts';
import type { IdMaps } from './linux/security/id-map.ts';
import type { KeptLogLimits } from './logs/kept/limits.ts';
import { checkBridgeOptions, type DriverOptions } from './networks/network-options.ts';
import { checkedPool } from './networks/network-pools.ts';
import type { PoolRecord } from './networks/network-record.ts';

export interface EngineOpts {
  /** Folder for persistent data: state, volumes, container files. The path must not contain colons or commas. */
  readonly dataRoot: string;
  /** Folder for data that lasts until reboot; should be a short path on a tmpfs. Each engine needs its own two roots. */
  readonly execRoot: string;
  /** The engine's control groups are below /shoal/<instance>, within the configured parent group. */
  readonly instance: string;
  readonly defaults?: EngineDefaults;
  /** Maps the users and groups of containers to host ids; absent for no mapping. The maps of a data root never change. */
  readonly idMaps?: IdMaps;
  /** True if the engine is opened only to stop or remove containers; restart policies are then not applied. */
  readonly isShuttingDown?: boolean;
  /** Folders with the sockets and spec files of volume plugins; by default none. */
  readonly pluginFolders?: readonly string[];
  /** Folders with the files of the Container Device Interface; by default none. */
  readonly cdiFolders?: readonly string[];
  /** By default those of `keptLogLimits`. */
  readonly keptLogs?: KeptLogLimits;
  /** By default that of systemd. */
  readonly journalSocket?: string;
  readonly crun?: string;
  readonly conmon?: string;
  /** Number of shell processes in the pool that launches conmon and crun. */
  readonly spawnWorkers?: number;
  /** An operation on a file system that does not answer fails after this time. */
  readonly fileSilenceMsMax?: number;
}

/** Engine-wide defaults for settings that a container or a network leaves out. */
export interface EngineDefaults {
  readonly logDriver?: string;
  readonly logOpts?: Readonly<Record<string, string>>;
  /** Whether `json-file` logs without `max-size` get `LOG_LIMIT`. The engine sets this for a data root that was created with it. */
  readonly limitsLogs?: boolean;
  /** Nameservers for containers. */
  readonly dns?: readonly string[];
  /** Resolver options and search domains for containers. */
  readonly dnsOptions?: readonly string[];
  readonly dnsSearch?: readonly string[];
  /** Address for `host-gateway` in extra hosts; default: the host's address on the network `bridge`. */
  readonly hostGateway?: string;
  readonly container?: ContainerDefaults;
  /** Parent of the engine's control group. */
  readonly cgroupParent?: string;
  /** Address pools for networks without a subnet; `size` is the prefix length of each subnet. */
  readonly addressPools?: readonly { readonly base: string; readonly size: number }[];
  /** Driver options of new networks, by driver. */
  readonly networkOptions?: Readonly<Record<string, DriverOptions>>;
  /** Settings of the default network `bridge`. */
  readonly bridge?: BridgeAddresses & {
    readonly name?: string;
    /** Present if the network has IPv6. */
    readonly ipv6?: BridgeAddresses;
    /** Driver options, named as in `docker network create --opt`. */
    readonly options?: DriverOptions;
  };
  /** MTU of the network `bridge`. */
  readonly mtu?: number;
}

/** The addresses of the network `bridge` in one family. */
export interface BridgeAddresses {
  /** The bridge's own address with the prefix length of its subnet. */
  readonly cidr?: string;
  /** Part of the subnet from which containers get their addresses. */
  readonly range?: string;
}

/** Throws INVALID_ARGUMENT for defaults that could never work, before any state is opened. */
export function checkDefaults(defaults: EngineDefaults): void {
  checkLogDefaults(defaults);
  checkResolverDefaults(defaults);
  checkNetworkDefaults(defaults);
  for (const limit of defaults.container?.ulimits ?? []) checkUlimit(limit);
  if (defaults.container?.seccomp !== undefined) seccompProfile(defaults.container.seccomp);
}

function checkLogDefaults({ logDriver = 'json-file', logOpts = {} }: EngineDefaults): void {
  if (!LOG_DRIVERS.includes(logDriver))
    throw invalid(
      `logger: no log driver named '${logDriver}' is registered: log-driver must be one of ${LOG_DRIVERS.join(', ')}`,
    );
  try {
    checkLogOptions({ LogConfig: { Type: logDriver, Config: logOpts } });
  } catch (error) {
    throw invalid(`log-opts: ${messageOf(error)}`);
  }
}

function checkResolverDefaults({
  dns = [],
  dnsSearch = [],
  dnsOptions = [],
  hostGateway,
}: EngineDefaults): void {
  for (const server of dns)
    if (isIP(server) === 0)
      throw invalid(`dns: invalid nameserver ${server}: an IPv4 or IPv6 address is expected`);
  for (const word of [...dnsSearch, ...dnsOptions])
    if (/[\r\n]/.test(word))
      throw invalid(`dns-search or dns-opts: found ${JSON.stringify(word)}, expected no line break`);
  if (hostGateway !== undefined && isIP(hostGateway) === 0)
    throw invalid(`invalid host-gateway-ip ${hostGateway}: an IPv4 or IPv6 address is expected`);
}

/** The minimum MTU of IPv4 (RFC 791), and the maximum size of an IPv4 packet. */
const [MTU_MIN, MTU_MAX] = [68, 65_535];

function checkNetworkDefaults({ bridge = {}, addressPools = [], mtu, networkOptions }: EngineDefaults): void {
  checkBridgeOptions(networkOptions?.['bridge'] ?? {}, true);
  checkBridgeDefaults(bridge);
  if (mtu !== undefined && (mtu < MTU_MIN || mtu > MTU_MAX))
    throw invalid(`mtu: found ${mtu}, expected ${MTU_MIN} to ${MTU_MAX}`);
  for (const { base, size } of addressPools) {
    const pool = parseSubnet(base);
    if (pool === undefined || size < pool.bits || size > 30)
      throw invalid(`invalid default address pool ${base} in subnets of /${size}`);
  }
}

function checkBridgeDefaults({
  name,
  ipv6 = {},
  options = {},
  ...ipv4
}: NonNullable<EngineDefaults['bridge']>): void {
  if (name !== undefined && !/^[^\s/:]{1,15}$/.test(name))
    throw invalid(`bridge: found "${name}", expected the name of a device, of at most 15 characters`);
  checkBridgeOptions(options);
  checkBridgeAddresses(ipv4, 'IPv4');
  checkBridgeAddresses(ipv6, 'IPv6');
}

function checkBridgeAddresses(addresses: BridgeAddresses, family: 'IPv4' | 'IPv6'): void {
  const given = addresses.cidr ?? addresses.range;
  if (given === undefined) return;
  if (isIpv6(configuredPool(addresses).subnet) !== (family === 'IPv6'))
    throw invalid(`invalid address of the bridge ${given}: expected ${family}`);
}

/** The limits of setrlimit(2). */
const ULIMITS =
  'as core cpu data fsize locks memlock msgqueue nice nofile nproc rss rtprio rttime sigpending stack'.split(
    ' ',
  );

/** A negative value means no limit. */
function checkUlimit({ Name, Soft, Hard }: NonNullable<HostConfig['Ulimits']>[number]): void {
  if (!ULIMITS.includes(Name.toLowerCase()))
    throw invalid(`default-ulimits: found "${Name}", expected one of ${ULIMITS.join(', ')}`);
  if (Hard >= 0 && (Soft < 0 || Soft > Hard))
    throw invalid(`default-ulimits: the soft limit ${Soft} of ${Name} is above its hard limit ${Hard}`);
}

/**
 * Returns the subnet of the network `bridge` that the daemon's options give: that of an address such as `192.168.5.1/24`,
 * which is the gateway, or else the range itself.
 */
export function configuredPool({ cidr, range }: BridgeAddresses): PoolRecord {
  const ipRange = range === undefined ? {} : { ipRange: range };
  const subnet = cidr ?? range ?? '';
  const isValid = (parseSubnet(subnet) ?? parseSubnet6(subnet)) !== undefined;
  if (cidr === undefined && !isValid) throw invalid(`no matching subnet for range ${subnet}`);
  if (cidr === undefined) return checkedPool({ subnet, ...ipRange });
  const pool = isValid ? checkedPool({ subnet, gateway: withoutPrefixLength(cidr), ...ipRange }) : undefined;
  if (pool === undefined || pool.gateway === withoutPrefixLength(pool.subnet))
    throw invalid(`invalid address of the bridge ${cidr}: ADDRESS/PREFIX is expected`);
  return pool;
}

/** Docker's pools, in its order. */
const DEFAULT_POOLS = [
  ...['172.17.0.0/16', '172.18.0.0/15', '172.20.0.0/14', '172.24.0.0/13'].map((base) => ({ base, size: 16 })),
  { base: '192.168.0.0/16', size: 20 },
];

/** Returns the first subnet of the address pools that overlaps none of `taken`; undefined if the pools are full. */
export function freePoolSubnet(
  { addressPools = [] }: EngineDefaults,
  taken: readonly Subnet[],
): Subnet | undefined {
  const pools = addressPools.length > 0 ? addressPools : DEFAULT_POOLS;
  return pools.flatMap(({ base, size }) => firstFreeSubnet(subnetOf(base), size, taken) ?? [])[0];
}

/** Returns the path of the engine's control group below the root of each hierarchy. */
export function engineGroup({ instance, defaults }: Pick<EngineOpts, 'instance' | 'defaults'>): string {
  const parent = (defaults?.cgroupParent ?? '').replace(/^\/+|\/+$/g, '');
  return `${parent === '' ? '' : `/${parent}`}/shoal/${instance}`;
}

/** Returns the nameservers of a container: its own, or else the engine's. */
export function nameserversOf(
  { Dns }: Pick<HostConfig, 'Dns'>,
  defaults: EngineDefaults = {},
): readonly string[] {
  return Dns && Dns.length > 0 ? Dns : (defaults.dns ?? []);
}

/** Returns the resolver settings of a container. Each one that the container leaves out comes from the engine. */
export function resolverOf(
  config: Pick<HostConfig, 'Dns' | 'DnsOptions' | 'DnsSearch'>,
  defaults: EngineDefaults = {},
): Required<Pick<HostConfig, 'Dns' | 'DnsOptions' | 'DnsSearch'>> {
  const { dnsOptions = [], dnsSearch = [] } = defaults;
  return {
    Dns: nameserversOf(config, defaults),
    DnsOptions: config.DnsOptions?.length ? config.DnsOptions : dnsOptions,
    DnsSearch: config.DnsSearch?.length ? config.DnsSearch : dnsSearch,
  };
}

/** The limit of Docker's driver `local`. */
const LOG_LIMIT = { 'max-size': '20m', 'max-file': '5' };

/**
 * Returns the log driver and options of a container. The engine's options apply only if the drivers are the same;
 * the container's own options override them.
 */
export function logConfigOf(
  requested: HostConfig['LogConfig'],
  { logDriver = 'json-file', logOpts = {}, limitsLogs }: EngineDefaults = {},
): { Type: string; Config: Record<string, string> } {
  const type = requested?.Type || logDriver;
  const given = { ...(type === logDriver ? logOpts : {}), ...requested?.Config };
  const needsLimit = limitsLogs && type === 'json-file' && given['max-size'] === undefined;
  return { Type: type, Config: needsLimit ? { ...LOG_LIMIT, ...given } : given };
}

/** Returns the control group path to store with a container: empty unless the daemon has a configured parent group. */
export function storedCgroupParent(opts: Pick<EngineOpts, 'instance' | 'defaults'>): string {
  return opts.defaults?.cgroupParent ? engineGroup(opts) : '';
}
