import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import { parseBoolean } from '#proto/base/text.ts';
import type { DriverOptions } from './network-options.ts';
import type { IpamConfig, NetworkRecord, NetworkRequest, PoolRecord } from './network-record.ts';

/** The body of POST /networks/create. */
export interface CreateNetworkBody {
  readonly Name?: string;
  readonly Driver?: string;
  readonly Scope?: string;
  readonly Internal?: boolean;
  readonly Attachable?: boolean;
  readonly Ingress?: boolean;
  readonly EnableIPv4?: boolean | null;
  readonly EnableIPv6?: boolean | null;
  readonly ConfigOnly?: boolean;
  readonly ConfigFrom?: { readonly Network?: string } | null;
  readonly IPAM?: {
    readonly Driver?: string;
    readonly Options?: Readonly<Record<string, string>> | null;
    readonly Config?: readonly IpamConfig[] | null;
  } | null;
  readonly Options?: DriverOptions | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
}

export interface RequestFacts {
  /** The daemon's `default-network-opts`, by driver. */
  readonly defaultOptions: Readonly<Record<string, DriverOptions>> | undefined;
  readonly networks: readonly NetworkRecord[];
}

const ENABLE = { ipv4: 'com.docker.network.enable_ipv4', ipv6: 'com.docker.network.enable_ipv6' } as const;

/** Returns the request for a local network, completed from its configuration network or the daemon's default options. */
export function localRequest(given: CreateNetworkBody, facts: RequestFacts): NetworkRequest {
  checkRole(given);
  const driver = given.Driver || 'bridge';
  const configFrom = given.ConfigFrom?.Network;
  const body = configFrom
    ? withConfiguration(given, configFrom, facts.networks)
    : { ...given, Options: { ...facts.defaultOptions?.[driver], ...given.Options } };
  const { options, ...families } = familiesOf(body);
  const configs = body.IPAM?.Config ?? [];
  return {
    ...{ name: body.Name ?? '', driver, options, labels: body.Labels ?? {} },
    ...{ internal: body.Internal ?? false, attachable: body.Attachable ?? false },
    ipamOptions: body.IPAM?.Options ?? null,
    ...(configs.length > 0 && { ipamConfigs: configs }),
    ...(configFrom ? { configFrom } : {}),
    ...(body.ConfigOnly ? { configOnly: families } : requestedPools(configs, families)),
  };
}

function checkRole({
  ConfigOnly,
  ConfigFrom,
  Ingress,
  Internal,
  Attachable,
  IPAM,
  Scope,
}: CreateNetworkBody): void {
  if (IPAM?.Driver && IPAM.Driver !== 'default')
    throw new ShoalError('NOT_IMPLEMENTED', `the address driver ${IPAM.Driver}: not supported`);
  if (ConfigOnly && ConfigFrom?.Network)
    throw forbidden('a configuration network cannot depend on another configuration network');
  if (ConfigOnly && (Ingress || Internal || Attachable || Scope))
    throw forbidden(
      'configuration network can only contain network specific fields. Network operator fields like [ ingress | internal | attachable | scope ] are not supported.',
    );
  if (Ingress) throw forbidden('Ingress network can only be global scope network');
}

function withConfiguration(
  body: CreateNetworkBody,
  name: string,
  networks: readonly NetworkRecord[],
): CreateNetworkBody {
  const config = networks.find((network) => network.name === name);
  if (config?.configOnly === undefined)
    throw new ShoalError('NOT_FOUND', `configuration network "${name}" does not exist`);
  const { EnableIPv4, EnableIPv6, IPAM, Options, Labels } = body;
  const hasOwn = [IPAM?.Config, IPAM?.Options, Options, Labels].some(
    (given) => Object.keys(given ?? {}).length > 0,
  );
  if (hasOwn || EnableIPv4 === false || EnableIPv6)
    throw forbidden(
      'user specified configurations are not supported if the network depends on a configuration network',
    );
  return {
    ...body,
    ...{ EnableIPv4: config.configOnly.ipv4, EnableIPv6: config.configOnly.ipv6 },
    ...{ Options: config.options, Labels: config.labels },
    IPAM: { Options: config.ipamOptions ?? null, Config: config.ipamConfigs ?? null },
  };
}

interface Families {
  readonly ipv4: boolean;
  readonly ipv6: boolean;
}

/** Returns the enabled families. A field of the request wins over the driver option, which is then left out. */
function familiesOf({
  EnableIPv4,
  EnableIPv6,
  Options,
}: CreateNetworkBody): Families & { readonly options: DriverOptions } {
  const fields: Record<string, boolean | null | undefined> = {
    [ENABLE.ipv4]: EnableIPv4,
    [ENABLE.ipv6]: EnableIPv6,
  };
  const options = Object.fromEntries(
    Object.entries(Options ?? {}).filter(([name]) => typeof fields[name] !== 'boolean'),
  );
  return {
    ipv4: EnableIPv4 ?? optionalSwitch(options, ENABLE.ipv4) ?? true,
    ipv6: EnableIPv6 ?? optionalSwitch(options, ENABLE.ipv6) ?? false,
    options,
  };
}

function optionalSwitch(options: DriverOptions, name: string): boolean | undefined {
  const value = parseBoolean(options[name]);
  if (value === undefined && name in options) throw invalid(`driver-opt "${name}" is not a valid bool`);
  return value;
}

/** As in Docker, subnets of a family that is not enabled are not used. */
function requestedPools(configs: readonly IpamConfig[], { ipv4, ipv6 }: Families): Partial<NetworkRequest> {
  const pools = configs.map(poolOf);
  const [first, ...more] = ipv4 ? pools.filter(({ subnet = '' }) => !isIpv6(subnet)) : [];
  const [first6 = {}, ...more6] = ipv6 ? pools.filter(({ subnet = '' }) => isIpv6(subnet)) : [];
  const morePools = [...more, ...more6].map(({ subnet = '', ...pool }) => ({ ...pool, subnet }));
  return {
    ...(ipv4 ? first : { withoutIpv4: true }),
    ...(ipv6 && { ipv6: first6 }),
    ...(morePools.length > 0 && { morePools }),
  };
}

function poolOf({ Subnet, Gateway, IPRange, AuxiliaryAddresses }: IpamConfig): Partial<PoolRecord> {
  return {
    ...(Subnet ? { subnet: Subnet } : {}),
    ...(Gateway ? { gateway: Gateway } : {}),
    ...(IPRange ? { ipRange: IPRange } : {}),
    ...(AuxiliaryAddresses && { auxiliary: AuxiliaryAddresses }),
  };
}

function forbidden(message: string): ShoalError {
  return new ShoalError('FORBIDDEN', message);
}
