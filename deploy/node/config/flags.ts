import { existsSync } from 'node:fs';
import { homedir, hostname } from 'node:os';
import { join } from 'node:path';
import type { ContainerDefaults } from '#agent/core/containers/container-defaults.ts';
import type { EngineDefaults } from '#agent/core/defaults.ts';
import type { KeptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { invalid } from '#proto/base/errors.ts';
import type { ProxyOpts } from '#proto/http/outgoing/proxies.ts';
import { proxyUrl } from '#proto/http/outgoing/proxies.ts';
import { type BuilderSetting, buildCacheRules } from './build-cache-rules.ts';
import { type AddressPool, readCommandLine } from './command-line.ts';
import { readConfigFile } from './config-file.ts';
import { checkCleanupSetting, type DiskCleanupSetting } from './disk-cleanup.ts';
import { bridgeSettingsOf, containerOpts, keptLogsOf } from './engine-opts.ts';
import { type HostOpts, parseHost } from './hosts.ts';
import { IGNORED_SETTINGS } from './ignored-settings.ts';

/** Configuration of a daemon. Paths are absolute. */
export interface DaemonOpts extends HostOpts {
  readonly dataRoot: string;
  readonly execRoot: string;
  readonly pidFile: string;
  readonly registryMirrors: readonly string[];
  /** `host[:port]` or CIDR. */
  readonly insecureRegistries: readonly string[];
  /** Image layers transferred at the same time. */
  readonly transfers: { readonly downloadsMax?: number; readonly uploadsMax?: number };
  /** Used for registries, remote build contexts, `ADD` and imports from URLs. */
  readonly proxies: ProxyOpts;
  readonly builder: BuilderSetting;
  readonly diskCleanup: DiskCleanupSetting;
  readonly keptLogs: KeptLogLimits;
  readonly prefersClassicBuilder: boolean;
  readonly logLevel: LogLevel;
  /** `key=value` labels of this engine. */
  readonly labels: readonly string[];
  readonly addressPools: readonly AddressPool[];
  /**
   * `host:port` that serves metrics without TLS. If absent, only the API's socket serves metrics.
   */
  readonly metricsAddr?: string;
  readonly hostname: string;
  readonly executor: 'container' | 'mock';
  readonly bridge?: NonNullable<EngineDefaults['bridge']>;
  readonly mtu?: number;
  readonly allowedPorts?: readonly string[];
  readonly networkOptions?: NonNullable<EngineDefaults['networkOptions']>;
  readonly dns: readonly string[];
  readonly dnsOptions: readonly string[];
  readonly dnsSearch: readonly string[];
  /** Address for `host-gateway` in extra hosts of containers. */
  readonly hostGateway?: string;
  /** Defaults for containers that do not set these options themselves. */
  readonly container: ContainerDefaults;
  readonly logDriver: string;
  readonly logOpts: Readonly<Record<string, string>>;
  /** Parent of every control group of this daemon. */
  readonly cgroupParent?: string;
  readonly genericResources: readonly string[];
  readonly swarmDefaultAdvertiseAddr?: string;
  /** `default` or `user[:group]`: containers run with the subordinate ids of that user. */
  readonly usernsRemap?: string;
  /** Folders with the sockets and spec files of volume plugins. */
  readonly pluginFolders: readonly string[];
  /** Folders with the files of the Container Device Interface. */
  readonly cdiFolders: readonly string[];
}

/** One-off commands that `shoald` runs instead of a node. */
interface Commands {
  /** Check the configuration and exit. */
  readonly validate: boolean;
  /** Remove every container, interface and file of this daemon and exit. */
  readonly removeEverything: boolean;
  /** Stop all containers and the running daemon, and exit. */
  readonly removeNetwork: boolean;
  readonly stopContainers: boolean;
  /** Do not ask before removing. */
  readonly yes: boolean;
}

export type LogLevel = 'debug' | 'info' | 'warn' | 'error' | 'fatal';

const DEFAULTS = {
  dataRoot: '/var/lib/shoal',
  execRoot: '/run/shoal',
  pidFile: '/run/shoal.pid',
  host: 'unix:///run/shoal/docker.sock',
  pluginFolders: ['/run/docker/plugins', '/etc/docker/plugins', '/usr/lib/docker/plugins'],
  cdiFolders: ['/etc/cdi', '/var/run/cdi'],
} as const;

/** The daemon's configuration, and the settings that have no effect. */
export interface ReadOpts {
  readonly opts: DaemonOpts;
  readonly commands: Commands;
  /** Settings that have no effect here, with the reason. */
  readonly ignored: readonly { readonly setting: string; readonly because: string }[];
}

/**
 * Parses argv and the configuration file (`--config-file`, dockerd's daemon.json). A setting given in both is
 * refused, as in Docker. For --help, --version or an invalid flag, prints the answer and ends the process.
 */
export function readFlags(argv: readonly string[]): ReadOpts {
  const { settings: flags, configFile, ...commands } = readCommandLine(argv);
  const file = readConfigFile(configFile.path, !configFile.isDefault);
  const twice = Object.keys(file).filter((key) => key in flags);
  if (twice.length > 0) {
    const listed = twice.map(
      (key) => `${key}: (from flag: ${shown(flags[key])}, from file: ${shown(file[key])})`,
    );
    throw invalid(
      `unable to configure the daemon with file ${configFile.path}: the following directives are specified both as a flag and in the configuration file: ${listed.join(', ')}`,
    );
  }
  const values = { ...file, ...flags };
  return {
    opts: optsOf(values),
    commands,
    ignored: ignoredIn(values),
  };
}

function ignoredIn(values: Readonly<Record<string, unknown>>): ReadOpts['ignored'] {
  const features = Object.keys((values as Values).features ?? {}).filter((name) => name !== 'buildkit');
  return [
    ...IGNORED_SETTINGS.filter(({ key }) => key in values).map(({ key, because }) => ({
      setting: key,
      because,
    })),
    ...features.map((name) => ({ setting: `features.${name}`, because: 'this feature has no switch' })),
  ];
}

function shown(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}

/** Settings by their keys in daemon.json, with the types that `SETTINGS` declares. */
interface Values {
  readonly 'data-root'?: string;
  readonly 'exec-root'?: string;
  readonly pidfile?: string;
  readonly hosts?: readonly string[];
  readonly group?: string;
  readonly tls?: boolean;
  readonly tlsverify?: boolean;
  readonly tlscacert?: string;
  readonly tlscert?: string;
  readonly tlskey?: string;
  readonly 'metrics-addr'?: string;
  readonly 'log-level'?: LogLevel;
  readonly debug?: boolean;
  readonly labels?: readonly string[];
  readonly hostname?: string;
  readonly executor?: 'container' | 'mock';
  readonly 'node-generic-resources'?: readonly string[];
  readonly 'swarm-default-advertise-addr'?: string;
  readonly 'registry-mirrors'?: readonly string[];
  readonly 'insecure-registries'?: readonly string[];
  readonly 'max-concurrent-downloads'?: number;
  readonly 'max-concurrent-uploads'?: number;
  readonly builder?: BuilderSetting;
  readonly 'disk-cleanup'?: DiskCleanupSetting;
  readonly features?: Readonly<Record<string, string | boolean>>;
  readonly 'http-proxy'?: string;
  readonly 'https-proxy'?: string;
  readonly 'no-proxy'?: string;
  readonly 'default-address-pools'?: readonly AddressPool[];
  readonly 'default-network-opts'?: EngineDefaults['networkOptions'];
  readonly 'allowed-ports'?: readonly string[];
  readonly mtu?: number;
  readonly 'cgroup-parent'?: string;
  readonly 'userns-remap'?: string;
  readonly 'cdi-spec-dirs'?: readonly string[];
  readonly 'volume-plugin-dirs'?: readonly string[];
}

function optsOf(given: Readonly<Record<string, unknown>>): DaemonOpts {
  const values = given as Values;
  const hosts = values.hosts ?? [];
  return {
    dataRoot: values['data-root'] ?? DEFAULTS.dataRoot,
    execRoot: values['exec-root'] ?? DEFAULTS.execRoot,
    pidFile: values.pidfile ?? DEFAULTS.pidFile,
    hosts: hosts.length > 0 ? hosts.map((host) => parseHost(host, isTls(values))) : [DEFAULTS.host],
    group: values.group ?? 'docker',
    registryMirrors: values['registry-mirrors'] ?? [],
    insecureRegistries: ['127.0.0.0/8', ...(values['insecure-registries'] ?? []).map(withoutScheme)],
    transfers: {
      // 0 stands for the default, as in Docker.
      ...present('downloadsMax', values['max-concurrent-downloads'] || undefined),
      ...present('uploadsMax', values['max-concurrent-uploads'] || undefined),
    },
    proxies: proxiesOf(
      { http: values['http-proxy'], https: values['https-proxy'], no: values['no-proxy'] },
      process.env,
    ),
    builder: builderOf(values),
    diskCleanup: diskCleanupOf(values),
    keptLogs: keptLogsOf(given),
    prefersClassicBuilder: String(values.features?.['buildkit']) === 'false',
    logLevel: values.debug ? 'debug' : (values['log-level'] ?? 'info'),
    labels: values.labels ?? [],
    addressPools: values['default-address-pools'] ?? [],
    hostname: values.hostname ?? hostname(),
    executor: values.executor ?? 'container',
    genericResources: values['node-generic-resources'] ?? [],
    pluginFolders: values['volume-plugin-dirs'] ?? DEFAULTS.pluginFolders,
    cdiFolders: values['cdi-spec-dirs'] ?? DEFAULTS.cdiFolders,
    ...present('metricsAddr', values['metrics-addr']),
    ...present('networkOptions', values['default-network-opts']),
    ...present('allowedPorts', values['allowed-ports']),
    ...present('mtu', values.mtu || undefined),
    ...present('cgroupParent', values['cgroup-parent'] || undefined),
    ...present('swarmDefaultAdvertiseAddr', values['swarm-default-advertise-addr'] || undefined),
    ...present('usernsRemap', values['userns-remap'] || undefined),
    ...present('bridge', bridgeSettingsOf(given)),
    ...present('tls', tlsOf(values)),
    ...containerOpts(given),
  };
}

/** As in Docker, `http://HOST` stands for the host. */
function withoutScheme(registry: string): string {
  return registry.replace(/^https?:\/\/(.*?)\/?$/i, '$1');
}

function builderOf({ builder = {} }: Values): BuilderSetting {
  // Called only to validate the setting. The real rules are built later, when the size of the disk is known.
  buildCacheRules(builder, 0);
  return builder;
}

function diskCleanupOf({ 'disk-cleanup': setting = {} }: Values): DiskCleanupSetting {
  checkCleanupSetting(setting);
  return setting;
}

/** Returns an object with the field only if it has a value. */
function present<K extends string, V>(key: K, value: V | undefined): { readonly [key in K]?: V } {
  return (value === undefined ? {} : { [key]: value }) as { readonly [key in K]?: V };
}

/** `--tlsverify=false` still means TLS in Docker, without client certificates. */
function isTls({ tls = false, tlsverify, tlscert }: Values): boolean {
  return tls || (tlsverify ?? false) || (tlsverify === false && tlscert !== undefined);
}

function tlsOf(values: Values): DaemonOpts['tls'] {
  if (!isTls(values)) return undefined;
  const certFile = values.tlscert ?? usualFile('cert.pem');
  const keyFile = values.tlskey ?? usualFile('key.pem');
  const caFile = values.tlscacert ?? usualFile('ca.pem');
  const verify = values.tlsverify ?? false;
  if (certFile === undefined || keyFile === undefined)
    throw invalid('TLS needs a certificate and its key: give --tlscert and --tlskey');
  if (verify && caFile === undefined)
    throw invalid('--tlsverify needs the certificates that clients are signed by: give --tlscacert');
  return { certFile, keyFile, verify, ...present('caFile', caFile) };
}

/** Returns the path where Docker keeps this certificate when no flag names it. */
function usualFile(name: string): string | undefined {
  const path = join(process.env['DOCKER_CERT_PATH'] || join(homedir(), '.docker'), name);
  return existsSync(path) ? path : undefined;
}

/**
 * Returns each proxy setting from the flags or the configuration file, else from the environment: HTTP_PROXY before
 * http_proxy, as in Go. INVALID_ARGUMENT for a configured proxy that cannot be used.
 */
export function proxiesOf(given: Given, environment: NodeJS.ProcessEnv): ProxyOpts {
  for (const protocol of ['http', 'https'] as const)
    if (given[protocol]) proxyUrl(given[protocol].trim(), `${protocol}:`);
  const value = (own: string | undefined, name: string): string =>
    own || environment[name] || environment[name.toLowerCase()] || '';
  return {
    http: value(given.http, 'HTTP_PROXY'),
    https: value(given.https, 'HTTPS_PROXY'),
    no: value(given.no, 'NO_PROXY'),
  };
}

type Given = { readonly [Name in keyof ProxyOpts]: string | undefined };
