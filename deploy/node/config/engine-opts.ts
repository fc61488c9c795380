import { readFileSync } from 'node:fs';
import type { ContainerDefaults } from '#agent/core/containers/container-defaults.ts';
import type { BridgeAddresses, EngineDefaults } from '#agent/core/defaults.ts';
import { type KeptLogLimits, keptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { BRIDGE_OPTIONS } from '#agent/core/networks/network-options.ts';
import { parseDurationOrDays } from '#proto/base/duration.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { decodeText } from '#proto/base/text.ts';
import { bytesOf } from './sizes.ts';

const KEPT_AGE_MS_MIN = 60_000;

/** Settings by their keys in daemon.json, with the types that `SETTINGS` declares. */
interface Values {
  readonly bridge?: string;
  readonly bip?: string;
  readonly 'fixed-cidr'?: string;
  readonly ipv6?: boolean;
  readonly bip6?: string;
  readonly 'fixed-cidr-v6'?: string;
  readonly icc?: boolean;
  readonly 'ip-masq'?: boolean;
  readonly ip?: string;
  readonly dns?: readonly string[];
  readonly 'dns-opts'?: readonly string[];
  readonly 'dns-search'?: readonly string[];
  readonly 'host-gateway-ip'?: string;
  readonly 'log-driver'?: string;
  readonly 'log-opts'?: Readonly<Record<string, unknown>>;
  readonly 'kept-logs'?: {
    readonly maxAge?: string;
    readonly maxSize?: string | number;
    readonly maxServiceSize?: string | number;
  };
  readonly 'default-ulimits'?: Readonly<Record<string, { readonly Soft: number; readonly Hard: number }>>;
  readonly 'default-shm-size'?: string | number;
  readonly 'default-ipc-mode'?: string;
  readonly 'default-cgroupns-mode'?: string;
  readonly init?: boolean;
  readonly 'no-new-privileges'?: boolean;
  readonly 'seccomp-profile'?: string;
  readonly 'default-apparmor'?: boolean;
}

/** Returns the settings of the default network `bridge`; undefined if none is given. */
export function bridgeSettingsOf(given: Readonly<Record<string, unknown>>): EngineDefaults['bridge'] {
  const values = given as Values;
  const options = {
    ...(values.icc === false ? { [BRIDGE_OPTIONS.icc]: 'false' } : {}),
    ...(values['ip-masq'] === false ? { [BRIDGE_OPTIONS.masquerade]: 'false' } : {}),
    ...(values.ip ? { [BRIDGE_OPTIONS.hostIp]: values.ip } : {}),
  };
  const bridge = {
    ...(values.bridge ? { name: values.bridge } : {}),
    ...addressesOf(values.bip, values['fixed-cidr']),
    ...(values.ipv6 && { ipv6: addressesOf(values.bip6, values['fixed-cidr-v6']) }),
    ...(Object.keys(options).length > 0 ? { options } : {}),
  };
  return Object.keys(bridge).length > 0 ? bridge : undefined;
}

function addressesOf(cidr: string | undefined, range: string | undefined): BridgeAddresses {
  return { ...(cidr ? { cidr } : {}), ...(range ? { range } : {}) };
}

type ContainerOpts = Required<
  Pick<EngineDefaults, 'dns' | 'dnsOptions' | 'dnsSearch' | 'logDriver' | 'logOpts'>
> &
  Pick<EngineDefaults, 'hostGateway'> & { readonly container: ContainerDefaults };

/** Returns the defaults for containers that do not set these options themselves. */
export function containerOpts(given: Readonly<Record<string, unknown>>): ContainerOpts {
  const values = given as Values;
  const { 'default-ulimits': ulimits, 'default-shm-size': shmSize, 'seccomp-profile': seccomp } = values;
  const { 'default-ipc-mode': ipcMode, 'default-cgroupns-mode': cgroupnsMode } = values;
  const logOpts = Object.entries(values['log-opts'] ?? {}).map(
    ([key, value]) => [key, String(value)] as const,
  );
  return {
    dns: values.dns ?? [],
    dnsOptions: values['dns-opts'] ?? [],
    dnsSearch: values['dns-search'] ?? [],
    ...(values['host-gateway-ip'] && { hostGateway: values['host-gateway-ip'] }),
    logDriver: values['log-driver'] || 'json-file',
    logOpts: Object.fromEntries(logOpts),
    container: {
      ...(ulimits && {
        ulimits: Object.entries(ulimits).map(([Name, { Soft, Hard }]) => ({ Name, Soft, Hard })),
      }),
      ...(shmSize && { shmBytes: bytesOf('default-shm-size', shmSize) }),
      ...(ipcMode && { ipcMode }),
      ...(cgroupnsMode && { cgroupnsMode }),
      ...(values['default-apparmor'] && { apparmor: true }),
      ...(values.init && { init: true }),
      ...(values['no-new-privileges'] && { noNewPrivileges: true }),
      ...(seccomp && seccomp !== 'builtin' && { seccomp: seccompOf(seccomp) }),
    },
  };
}

/** Throws INVALID_ARGUMENT for a malformed setting. */
export function keptLogsOf(given: Readonly<Record<string, unknown>>): KeptLogLimits {
  const { maxAge, maxSize, maxServiceSize } = (given as Values)['kept-logs'] ?? {};
  const ageMsMax = maxAge === undefined ? undefined : (parseDurationOrDays(maxAge) ?? 0);
  if (ageMsMax !== undefined && ageMsMax < KEPT_AGE_MS_MIN)
    throw invalid(
      `kept-logs.maxAge is ${JSON.stringify(maxAge)}: a time from 1m on, such as 36h or 30d, is expected`,
    );
  const bytes = (key: string, size?: string | number): number | undefined =>
    size === undefined ? undefined : bytesOf(`kept-logs.${key}`, size);
  return keptLogLimits({
    ageMsMax,
    bytesMax: bytes('maxSize', maxSize),
    serviceBytesMax: bytes('maxServiceSize', maxServiceSize),
  });
}

function seccompOf(profile: string): string {
  if (profile === 'unconfined') return profile;
  try {
    const text = decodeText(readFileSync(profile));
    return JSON.stringify(JSON.parse(text));
  } catch (error) {
    throw invalid(`seccomp-profile: opening seccomp profile (${profile}) failed: ${messageOf(error)}`);
  }
}
