import { type ProxyOpts, withoutPassword } from '#proto/http/outgoing/proxies.ts';
import { LOG_DRIVERS } from '#proto/logs/options.ts';
import { conditionText, type NodeCondition } from '#proto/types/conditions.ts';
import { LABEL_WARNINGS_MAX, labelWarnings } from '#proto/types/settings/check.ts';
import { ENGINE_VERSION } from '#proto/types/version.ts';
import { timestamp } from '../core/containers/record.ts';
import type { EngineDefaults } from '../core/defaults.ts';
import type { LimitKind } from '../core/linux/cgroups/cgroup-limits.ts';
import { hasAppArmor } from '../core/linux/security/apparmor.ts';
import { openFileCount, readSetting } from '../core/linux/settings.ts';
import { machineLimitWarnings } from '../core/oci/missing-limits.ts';
import { NO_SECCOMP } from '../core/oci/security.ts';
import type { Engine } from '../core/open-engine.ts';
import type { ListedEngine } from './containers/container-list.ts';

/** Daemon options that are used only for `docker info` and pings. */
export interface InfoOpts {
  /** Labels such as `key=value`. */
  readonly labels?: readonly string[];
  readonly registryMirrors?: readonly string[];
  /** Registries as host[:port] or CIDR. */
  readonly insecureRegistries?: readonly string[];
  readonly proxies?: ProxyOpts;
  readonly hostname?: string;
  readonly debug?: boolean;
  /** Clients that ask the daemon are told to use the classic builder. */
  readonly prefersClassicBuilder?: boolean;
  /** Warnings about the daemon's options. */
  readonly warnings?: readonly string[];
  readonly conditions?: readonly NodeCondition[];
}

function registryConfig({ registryMirrors = [], insecureRegistries = [] }: InfoOpts): object {
  const networks = insecureRegistries.filter((item) => item.includes('/'));
  const hosts = insecureRegistries.filter((item) => !item.includes('/'));
  const mirrors = registryMirrors.map((url) => (url.endsWith('/') ? url : `${url}/`));
  const own = hosts.map((Name) => [Name, { Name, Mirrors: [], Secure: false, Official: false }] as const);
  const official = { Name: 'docker.io', Mirrors: mirrors, Secure: true, Official: true };
  return {
    InsecureRegistryCIDRs: [...new Set(['::1/128', '127.0.0.0/8', ...networks])],
    IndexConfigs: { ...Object.fromEntries(own), 'docker.io': official },
    Mirrors: mirrors.length > 0 ? mirrors : null,
  };
}

/** Fields of GET /info with the same value on every machine. */
const FIXED = {
  KernelMemoryTCP: false,
  ExperimentalBuild: false,
  Runtimes: {
    crun: { path: 'crun', status: {} },
    'io.containerd.runc.v2': { path: 'crun', status: {} },
    runc: { path: 'crun', status: {} },
  },
  DefaultRuntime: 'runc',
  LiveRestoreEnabled: true,
  Isolation: '',
  InitBinary: 'docker-init',
  ContainerdCommit: { ID: '' },
  RuncCommit: { ID: '' },
  InitCommit: { ID: '' },
  FirewallBackend: { Driver: 'nftables' },
};

function devicesOf({ cdi }: Engine['modules']): Record<string, unknown> {
  const { folders, devices } = cdi.read();
  const found = [...devices.keys()].map((ID) => ({ Source: 'cdi', ID }));
  return { CDISpecDirs: folders, ...(found.length > 0 && { DiscoveredDevices: found }) };
}

function warningsOf(
  { net, machine, volumes, cdi }: Engine['modules'],
  opts: InfoOpts,
): readonly string[] | null {
  // Label warnings of volumes are reported here, because `docker volume create` cannot show warnings.
  const ofVolumes = volumes
    .list()
    .values()
    .flatMap(({ name, labels }) =>
      labelWarnings('volume', labels).map((warning) => `volume ${name}: ${warning}`),
    );
  const warnings = [
    ...(opts.conditions ?? []).map(conditionText),
    ...(opts.warnings ?? []),
    ...(net.problems?.() ?? []),
    ...machineLimitWarnings(machine),
    ...cdi.read().problems.map((problem) => `CDI: ${problem}`),
    ...(machine.seccomp ? [] : [NO_SECCOMP]),
    ...ofVolumes.take(LABEL_WARNINGS_MAX),
  ];
  return warnings.length === 0 ? null : warnings.map((warning) => `WARNING: ${warning}`);
}

/** Returns the body of GET /info without the field `Swarm`. */
export function infoView(engine: Engine, opts: InfoOpts, images: number): Record<string, unknown> {
  const { modules, id } = engine;
  const { machine } = modules;
  return {
    ID: id,
    ...containerCounts(engine),
    Images: images,
    Driver: 'overlay2',
    DriverStatus: [
      ['Backing Filesystem', 'extfs'],
      ['Supports d_type', 'true'],
      ['Native Overlay Diff', 'true'],
      ['userxattr', 'false'],
    ],
    Plugins: {
      Volume: ['local', ...modules.volumeDrivers.plugins.names()],
      Network: ['bridge', 'host', 'macvlan', 'null', 'overlay'],
      Authorization: null,
      Log: LOG_DRIVERS,
    },
    ...limits(engine),
    Debug: opts.debug ?? false,
    NFd: openFileCount(),
    // What corresponds to goroutines here: the open sockets, timers and requests of the event loop.
    NGoroutines: process.getActiveResourcesInfo().length,
    SystemTime: timestamp(modules.clock.wallMs()),
    LoggingDriver: modules.opts.defaults?.logDriver ?? 'json-file',
    CgroupDriver: 'cgroupfs',
    CgroupVersion: String(machine.cgroupVersion),
    NEventsListener: modules.events.listeners,
    KernelVersion: machine.kernel,
    OperatingSystem: machine.os,
    OSVersion: '',
    OSType: 'linux',
    Architecture: machine.architecture,
    IndexServerAddress: 'https://index.docker.io/v1/',
    RegistryConfig: registryConfig(opts),
    NCPU: machine.cpus,
    MemTotal: machine.memoryBytes,
    GenericResources: null,
    DockerRootDir: modules.opts.dataRoot,
    Name: opts.hostname ?? machine.hostname,
    Labels: opts.labels ?? [],
    ...addressPools(modules.opts.defaults),
    ServerVersion: ENGINE_VERSION,
    HttpProxy: withoutPassword(opts.proxies?.http ?? ''),
    HttpsProxy: withoutPassword(opts.proxies?.https ?? ''),
    NoProxy: opts.proxies?.no ?? '',
    ...FIXED,
    ...devicesOf(modules),
    Warnings: warningsOf(modules, opts),
    ...conditionsView(opts),
    SecurityOptions: [
      ...(modules.opts.defaults?.container?.apparmor && hasAppArmor() ? ['name=apparmor'] : []),
      ...(machine.seccomp ? [`name=seccomp,profile=${seccompName(modules.opts.defaults)}`] : []),
      ...(modules.userNamespace ? ['name=userns'] : []),
      'name=cgroupns',
    ],
  };
}

/** Returns the field `Conditions`, a Shoal extension that `shoal doctor` reads. */
function conditionsView({ conditions = [] }: InfoOpts): object {
  if (conditions.length === 0) return {};
  return { Conditions: conditions.map(({ kind, message }) => ({ Kind: kind, Message: message })) };
}

function seccompName({ container: { seccomp = 'builtin' } = {} }: EngineDefaults = {}): string {
  return ['builtin', 'unconfined'].includes(seccomp) ? seccomp : 'custom';
}

function addressPools({ addressPools: pools = [] }: EngineDefaults = {}): object {
  if (pools.length === 0) return {};
  return { DefaultAddressPools: pools.map(({ base, size }) => ({ Base: base, Size: size })) };
}

export function containerCounts({ containers }: Pick<ListedEngine, 'containers'>): Record<string, number> {
  const statuses = containers.all().map(({ run }) => run.status);
  const count = (chosen: (status: string) => boolean): number => statuses.filter(chosen).length;
  return {
    Containers: statuses.length,
    ContainersRunning: count((status) => status === 'running' || status === 'restarting'),
    ContainersPaused: count((status) => status === 'paused'),
    ContainersStopped: count((status) => !['running', 'paused', 'restarting'].includes(status)),
  };
}

function limits({ modules: { machine } }: Engine): Record<string, boolean> {
  const has = (kind: LimitKind): boolean => !machine.missingLimits?.includes(kind);
  return {
    MemoryLimit: has('memory'),
    SwapLimit: machine.swapLimit,
    CpuCfsPeriod: has('CPU time'),
    CpuCfsQuota: has('CPU time'),
    CPUShares: has('CPU shares'),
    CPUSet: has('cpuset'),
    PidsLimit: has('pids'),
    IPv4Forwarding: readSetting('net/ipv4/conf/default/forwarding') === '1',
    OomKillDisable: machine.cgroupVersion === 1 && has('memory'),
  };
}
