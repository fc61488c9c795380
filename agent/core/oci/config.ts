import { securitySwitch } from '#proto/types/container-rules.ts';
import type { HostConfig } from '../containers/container-types.ts';
import type { ContainerConfig } from '../image/container-config.ts';
import type { Machine } from '../linux/machine.ts';
import { type IdMaps, type IdRange, idCount } from '../linux/security/id-map.ts';
import { requestedCapabilities } from './capabilities.ts';
import { boundDevice, devicesOf } from './devices.ts';
import { defaultMounts, replacesDev, sortedMounts } from './mounts.ts';
import { resourcesOf, rlimitsOf } from './resources.ts';
import type { OciConfig, OciIdMapping, OciMount, OciNamespace, OciProcess } from './types.ts';
import type { ResolvedUser } from './user.ts';

const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

export const MASKED_PATHS = [
  '/proc/asound',
  '/proc/acpi',
  '/proc/interrupts',
  '/proc/kcore',
  '/proc/keys',
  '/proc/latency_stats',
  '/proc/timer_list',
  '/proc/timer_stats',
  '/proc/sched_debug',
  '/proc/scsi',
  '/sys/firmware',
  '/sys/devices/virtual/powercap',
];

export const READONLY_PATHS = ['/proc/bus', '/proc/fs', '/proc/irq', '/proc/sys', '/proc/sysrq-trigger'];

/** The namespaces of a container: a new one (`own`), the host's, or the one at a path. */
export interface Namespaces {
  readonly network: 'own' | 'host' | { readonly path: string };
  readonly pid: 'own' | 'host' | { readonly path: string };
  readonly ipc: 'own' | 'host' | { readonly path: string };
  readonly uts: 'own' | 'host';
  readonly cgroup: 'own' | 'host';
  readonly user?: 'host' | { readonly path: string };
}

/** All inputs of a container's OCI configuration. */
export interface ContainerPlan {
  readonly config: ContainerConfig;
  readonly hostConfig: HostConfig;
  readonly args: readonly string[];
  readonly hostname: string;
  readonly user: ResolvedUser;
  readonly namespaces: Namespaces;
  /** Mounts in addition to those of every container; they include /dev/shm. */
  readonly mounts: readonly OciMount[];
  readonly cgroupsPath: string;
  /** Id maps of the container's user namespace. */
  readonly idMaps?: IdMaps;
  /** Compiled seccomp filter in base64; absent for an unconfined container. */
  readonly seccomp?: string;
  /** Absent: the container keeps the daemon's profile, which is usually none. */
  readonly apparmorProfile?: string;
  readonly rootfsPropagation?: string;
  readonly machine: Pick<
    Machine,
    'capabilities' | 'hardLimits' | 'swapLimit' | 'blockWeight' | 'cgroupVersion' | 'missingLimits'
  >;
}

/** Returns the OCI configuration that crun reads. The root file system is the folder `rootfs` in the bundle. */
export function ociConfig(plan: ContainerPlan): OciConfig {
  const { config, hostConfig, namespaces } = plan;
  const { nodes, rules } = devicesOf(hostConfig);
  const bound = plan.idMaps === undefined ? [] : nodes.map(boundDevice);
  const ownUts = namespaces.uts === 'own';
  return {
    ociVersion: '1.0.2',
    process: initProcess(plan),
    root: { path: 'rootfs', readonly: hostConfig.ReadonlyRootfs ?? false },
    ...(ownUts ? { hostname: plan.hostname } : {}),
    ...(ownUts && config.Domainname ? { domainname: config.Domainname } : {}),
    mounts: sortedMounts([...systemMounts(plan), ...bound, ...plan.mounts]),
    linux: {
      cgroupsPath: plan.cgroupsPath,
      resources: resourcesOf(hostConfig, rules, plan.machine),
      devices: bound.length > 0 ? [] : nodes.map(({ node }) => node),
      namespaces: namespaceList(namespaces),
      ...idMappings(plan.idMaps),
      maskedPaths: hostConfig.MaskedPaths ?? [],
      readonlyPaths: hostConfig.ReadonlyPaths ?? [],
      sysctl: sysctls(plan),
      ...(plan.rootfsPropagation ? { rootfsPropagation: plan.rootfsPropagation } : {}),
    },
    annotations: {
      ...hostConfig.Annotations,
      ...(plan.seccomp === undefined ? {} : { 'run.oci.seccomp_bpf_data': plan.seccomp }),
    },
  };
}

function systemMounts({ hostConfig, mounts }: ContainerPlan): OciMount[] {
  const usual = defaultMounts({
    privileged: hostConfig.Privileged ?? false,
    writableCgroups: securitySwitch(hostConfig.SecurityOpt, 'writable-cgroups'),
  });
  return replacesDev(mounts) ? usual.filter(({ destination }) => !destination.startsWith('/dev/')) : usual;
}

function initProcess(plan: ContainerPlan): OciProcess {
  const { config, hostConfig } = plan;
  const rlimits = rlimitsOf(hostConfig, plan.machine, { mapped: plan.idMaps !== undefined });
  const [height = 0, width = 0] = hostConfig.ConsoleSize ?? [];
  return {
    terminal: config.Tty ?? false,
    ...(config.Tty && height > 0 && width > 0 ? { consoleSize: { height, width } } : {}),
    user: ociUser(plan.user, hostConfig),
    args: plan.args,
    env: processEnv(config, plan.hostname, plan.user.home),
    cwd: config.WorkingDir || '/',
    capabilities: capabilitySets(requestedCapabilities(hostConfig), plan.user.uid, plan.machine),
    noNewPrivileges: hasNoNewPrivileges(hostConfig),
    ...(plan.apparmorProfile === undefined ? {} : { apparmorProfile: plan.apparmorProfile }),
    oomScoreAdj: oomScoreOf(plan),
    ...(rlimits.length > 0 ? { rlimits } : {}),
  };
}

/** Processes in a user namespace may not lower oom_score_adj, so `Starter` sets a negative value from outside. */
function oomScoreOf({ hostConfig: { OomScoreAdj = 0 }, idMaps }: ContainerPlan): number {
  return idMaps ? Math.max(0, OomScoreAdj) : OomScoreAdj;
}

export function ociUser(
  { uid, gid, additionalGids }: ResolvedUser,
  { Umask }: ContainerPlan['hostConfig'],
): OciProcess['user'] {
  return { uid, gid, additionalGids, ...(typeof Umask === 'number' && { umask: Umask }) };
}

/** Only root starts with effective capabilities; other users can gain those in the bounding set. */
export function capabilitySets(
  wanted: readonly string[],
  uid: number,
  machine: Pick<Machine, 'capabilities'>,
): OciProcess['capabilities'] {
  const bounding = wanted.filter((name) => machine.capabilities.has(name));
  return uid === 0 ? { bounding, effective: bounding, permitted: bounding } : { bounding };
}

export function hasNoNewPrivileges(hostConfig: HostConfig): boolean {
  return securitySwitch(hostConfig.SecurityOpt, 'no-new-privileges') ?? false;
}

/** Returns the environment of a container's processes: Docker's defaults, overridden by the image and the user. */
export function processEnv(config: ContainerConfig, hostname: string, home: string): string[] {
  const env = new Map([
    ['PATH', `PATH=${DEFAULT_PATH}`],
    ['HOSTNAME', `HOSTNAME=${hostname}`],
    ...(config.Tty ? ([['TERM', 'TERM=xterm']] as const) : []),
  ]);
  mergeEnv(env, config.Env ?? []);
  // As in runc, an empty HOME counts as absent.
  if ((env.get('HOME') ?? 'HOME=') === 'HOME=') env.set('HOME', `HOME=${home}`);
  return [...env.values()];
}

/** Sets the variables given as `NAME=value`; a name without `=` removes the variable. */
export function mergeEnv(env: Map<string, string>, list: readonly string[]): void {
  for (const entry of list) {
    const name = entry.split('=', 1)[0] ?? '';
    if (entry.includes('=')) env.set(name, entry);
    else env.delete(name);
  }
}

function namespaceList(namespaces: Namespaces): OciNamespace[] {
  const list: OciNamespace[] = [{ type: 'mount' }];
  for (const type of ['network', 'pid', 'ipc', 'uts', 'cgroup', 'user'] as const) {
    const choice = namespaces[type] ?? 'host';
    if (choice === 'own') list.push({ type });
    else if (choice !== 'host') list.push({ type, path: choice.path });
  }
  return list;
}

function idMappings(maps: IdMaps | undefined): Pick<OciConfig['linux'], 'uidMappings' | 'gidMappings'> {
  if (maps === undefined) return {};
  const mappings = (map: readonly IdRange[]): OciIdMapping[] =>
    map.map(({ inside, outside, length }) => ({ containerID: inside, hostID: outside, size: length }));
  return { uidMappings: mappings(maps.users), gidMappings: mappings(maps.groups) };
}

const GID_MAX = 2_147_483_647;

/** In its own network namespace a container may use low ports and ping without root, as with Docker. */
function sysctls(plan: ContainerPlan): Record<string, string> {
  const { network } = plan.namespaces;
  const shared = plan.hostConfig.NetworkMode?.startsWith('container:') ?? false;
  const open = network !== 'host' && !shared;
  return {
    ...(open
      ? {
          'net.ipv4.ip_unprivileged_port_start': '0',
          'net.ipv4.ping_group_range': `0 ${plan.idMaps ? idCount(plan.idMaps.groups) - 1 : GID_MAX}`,
        }
      : {}),
    ...plan.hostConfig.Sysctls,
  };
}
