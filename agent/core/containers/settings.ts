import { resolve } from 'node:path';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { HealthConfig } from '#proto/image/health-config.ts';
import { checkLogOptions } from '#proto/logs/options.ts';
import { checkSecurityOption, checkShmSize, checkUmask } from '#proto/types/container-rules.ts';
import { REACH_SETTINGS } from '#proto/types/settings/reach-table.ts';
import { type EngineDefaults, logConfigOf } from '../defaults.ts';
import type { ContainerConfig } from '../image/container-config.ts';
import type { Machine } from '../linux/machine.ts';
import { signalNumber } from '../linux/processes/signals.ts';
import { requestedCapabilities } from '../oci/capabilities.ts';
import { MASKED_PATHS, READONLY_PATHS } from '../oci/config.ts';
import { missingLimitWarnings, withoutMissingLimits } from '../oci/missing-limits.ts';
import { NO_SECCOMP, refuseNamedSeccomp } from '../oci/security.ts';
import { checkModes } from './conflicts.ts';
import { withContainerDefaults } from './container-defaults.ts';
import type { HostConfig } from './container-types.ts';

/*
 * Completes and checks the settings of a new container: the user's settings override the image's, and both override
 * Docker's defaults.
 */

const MIB = 1024 * 1024;
const CPU_PERIOD_MIN_US = 1_000;
const CPU_PERIOD_MAX_US = 1_000_000;
export const WEIGHT_DISCARDED =
  'Your kernel does not support Block I/O weight or the cgroup is not mounted. Weight discarded.';
export const SWAP_DISCARDED =
  'Your kernel does not support swap limit capabilities or the cgroup is not mounted. Memory limited without swap.';
const SWAPPINESS_DISCARDED =
  'Your kernel does not support memory swappiness capabilities or the cgroup is not mounted. Memory swappiness discarded.';
const NO_OOM_KILLER =
  'OOM killer is disabled for the container, but no memory limit is set, this can result in the system running out of resources.';
/** The runtime name that Docker clients know and send; crun runs the containers of all listed names. */
const DEFAULT_RUNTIME = 'runc';
const RUNTIMES = ['', 'crun', DEFAULT_RUNTIME, 'io.containerd.runc.v2'];

/**
 * Merges the user's configuration with the image's. Environment and maps are combined; other lists of the user
 * replace those of the image. An entrypoint of one empty string removes the image's entrypoint and command.
 */
export function mergedConfig(user: ContainerConfig, image: Partial<ContainerConfig>): ContainerConfig {
  const ownEntrypoint = (user.Entrypoint ?? []).length > 0;
  const entrypoint = user.Entrypoint ?? image.Entrypoint ?? null;
  // An image must not grant itself the node's credentials.
  const { [REACH_SETTINGS.reachesMetadata.label]: _, ...imageLabels } = image.Labels ?? {};
  return {
    ...user,
    User: user.User || image.User || '',
    Env: mergedEnv(user.Env ?? [], image.Env ?? []),
    Cmd: ownEntrypoint || (user.Cmd ?? []).length > 0 ? (user.Cmd ?? null) : (image.Cmd ?? null),
    Entrypoint: entrypoint?.length === 1 && entrypoint[0] === '' ? null : entrypoint,
    WorkingDir: user.WorkingDir ? resolve('/', user.WorkingDir) : (image.WorkingDir ?? ''),
    Labels: { ...imageLabels, ...user.Labels },
    Volumes: joined(image.Volumes, user.Volumes),
    ...optional('ExposedPorts', joined(image.ExposedPorts, user.ExposedPorts)),
    ...optional('StopSignal', user.StopSignal || image.StopSignal),
    ...optional('StopTimeout', user.StopTimeout ?? image.StopTimeout),
    ...optional('Healthcheck', mergedHealth(user.Healthcheck, image.Healthcheck)),
    ...optional('Shell', user.Shell ?? image.Shell),
  };
}

/** Leaves the field out if it is empty, as Docker does. */
function optional<K extends keyof ContainerConfig>(
  key: K,
  value: ContainerConfig[K] | null | undefined,
): Partial<ContainerConfig> {
  return value === undefined || value === null || value === '' ? {} : { [key]: value };
}

function joined<T>(
  image: Readonly<Record<string, T>> | null | undefined,
  user: Readonly<Record<string, T>> | null | undefined,
): Record<string, T> | null {
  const both = { ...image, ...user };
  return Object.keys(both).length > 0 ? both : null;
}

/** Keeps entries without `=`: they remove the variable, even if the image sets it. */
function mergedEnv(user: readonly string[], image: readonly string[]): string[] {
  const own = new Set(user.map((entry) => entry.split('=', 1)[0]));
  return [...user, ...image.filter((entry) => !own.has(entry.split('=', 1)[0]))];
}

function mergedHealth(
  user: HealthConfig | null | undefined,
  image: HealthConfig | null | undefined,
): HealthConfig | null {
  if (!user) return image ?? null;
  const entries = Object.entries(user).filter(
    ([, value]) => value !== 0 && value !== null && (value as []).length !== 0,
  );
  return { ...image, ...Object.fromEntries(entries) };
}

/** Returns the command line: entrypoint followed by command. */
export function commandLine(config: ContainerConfig): { path: string; args: string[] } {
  const [path, ...args] = [...(config.Entrypoint ?? []), ...(config.Cmd ?? [])];
  if (path === undefined) throw invalid('no command specified');
  return { path, args };
}

/** Fills in Docker's defaults, which `docker inspect` shows. */
export function completedHostConfig(
  given: HostConfig,
  machine: Machine,
  defaults?: EngineDefaults,
): HostConfig {
  const config = withoutMissingLimits(withContainerDefaults(given, defaults?.container), machine);
  const privileged = config.Privileged ?? false;
  const mode = config.NetworkMode ?? '';
  // With version 1, programs in a privileged container expect the host's control groups.
  const cgroupns = privileged && machine.cgroupVersion === 1 ? given.CgroupnsMode : config.CgroupnsMode;
  const systemPaths = (usual: readonly string[]): readonly string[] | null => {
    if (privileged) return null;
    return isUnconfined(config, 'systempaths') ? [] : usual;
  };
  return {
    ...config,
    NetworkMode: mode === '' || mode === 'default' ? 'bridge' : mode,
    RestartPolicy: {
      Name: config.RestartPolicy?.Name || 'no',
      MaximumRetryCount: config.RestartPolicy?.MaximumRetryCount ?? 0,
    },
    LogConfig: logConfigOf(config.LogConfig, defaults),
    ShmSize: config.ShmSize || 64 * MIB,
    IpcMode: config.IpcMode || 'private',
    CgroupnsMode: cgroupns || (machine.cgroupVersion === 2 ? 'private' : 'host'),
    MaskedPaths: config.MaskedPaths ?? systemPaths(MASKED_PATHS),
    ReadonlyPaths: config.ReadonlyPaths ?? systemPaths(READONLY_PATHS),
    MemorySwap: config.Memory && !config.MemorySwap ? config.Memory * 2 : (config.MemorySwap ?? 0),
    PidsLimit: config.PidsLimit && config.PidsLimit > 0 ? config.PidsLimit : null,
    CgroupParent: config.CgroupParent ?? '',
    Runtime: config.Runtime || DEFAULT_RUNTIME,
    ContainerIDFile: config.ContainerIDFile ?? '',
  };
}

/** Returns true for options such as `--security-opt seccomp=unconfined`. */
function isUnconfined(config: HostConfig, what: string): boolean {
  return (config.SecurityOpt ?? []).some(
    (option) => option === `${what}=unconfined` || option === `${what}:unconfined`,
  );
}

/** Throws INVALID_ARGUMENT with Docker's messages for invalid settings. */
export function checkConfig(config: ContainerConfig, hostConfig: HostConfig, machine: Machine): void {
  checkBasics(config);
  checkHealth(config.Healthcheck);
  checkPolicy(hostConfig);
  checkResources(hostConfig, machine);
  requestedCapabilities(hostConfig);
  for (const option of hostConfig.SecurityOpt ?? []) checkSecurityOption(option);
  if (!machine.seccomp) refuseNamedSeccomp(hostConfig);
  if ('' in (hostConfig.Annotations ?? {}))
    throw invalid('invalid Annotations: the empty string is not permitted as an annotation key');
  checkLogOptions(hostConfig);
  checkModes(hostConfig);
  const { OomScoreAdj: score = 0, ShmSize: shm = 0 } = hostConfig;
  checkShmSize(shm);
  checkUmask(hostConfig.Umask ?? 0);
  for (const host of hostConfig.ExtraHosts ?? [])
    if (!/^[^:=]+[:=].+$/.test(host)) throw invalid(`bad format for add-host: "${host}"`);
  if (score < -1000 || score > 1000)
    throw invalid(`Invalid value ${score}, range for oom score adj is [-1000, 1000]`);
  if (hostConfig.Runtime === 'nvidia')
    throw invalid('unknown or invalid runtime name: nvidia. Omit the runtime, and request GPUs with --gpus');
  if (!RUNTIMES.includes(hostConfig.Runtime ?? ''))
    throw invalid(`unknown or invalid runtime name: ${hostConfig.Runtime}`);
}

function checkBasics(config: ContainerConfig): void {
  for (const entry of config.Env ?? [])
    if (entry === '' || entry.startsWith('=')) throw invalid(`invalid environment variable: ${entry}`);
  if (config.WorkingDir && !config.WorkingDir.startsWith('/'))
    throw invalid(`the working directory '${config.WorkingDir}' is invalid, it needs to be an absolute path`);
  if (config.StopSignal) signalNumber(config.StopSignal);
}

function checkHealth(health: HealthConfig | null | undefined): void {
  for (const name of ['Interval', 'Timeout', 'StartPeriod', 'StartInterval'] as const) {
    const value = health?.[name] ?? 0;
    if (value !== 0 && value < NS_PER_MS) throw invalid(`${name} in Healthcheck cannot be less than 1ms`);
  }
  if ((health?.Retries ?? 0) < 0) throw invalid('Retries in Healthcheck cannot be negative');
}

/** Checks a restart policy, of a new container or of `docker update`. */
export function checkPolicy({
  RestartPolicy: policy,
  AutoRemove,
}: Pick<HostConfig, 'RestartPolicy' | 'AutoRemove'>): void {
  const name = policy?.Name || 'no';
  if (!['no', 'always', 'unless-stopped', 'on-failure'].includes(name))
    throw invalid(
      `invalid restart policy: unknown policy '${name}'; use one of 'no', 'always', 'on-failure', or 'unless-stopped'`,
    );
  const retries = policy?.MaximumRetryCount ?? 0;
  if (retries < 0) throw invalid('invalid restart policy: maximum retry count cannot be negative');
  if (retries > 0 && name !== 'on-failure')
    throw invalid("invalid restart policy: maximum retry count can only be used with 'on-failure'");
  if (AutoRemove && name !== 'no') throw invalid("can't create 'AutoRemove' container with restart policy");
}

/** Throws INVALID_ARGUMENT for limits that are inconsistent or that this machine cannot provide. */
export function checkResources(config: HostConfig, machine: Machine): void {
  const { Memory: memory = 0, MemorySwap: swap = 0, NanoCpus: cpus = 0 } = config;
  if (memory !== 0 && memory < LIMITS.containerMemoryBytesMin)
    throw invalid('Minimum memory limit allowed is 6MB');
  if (memory > 0 && swap > 0 && swap < memory)
    throw invalid('Minimum memoryswap limit should be larger than memory limit, see usage');
  if (memory === 0 && swap > 0)
    throw invalid('You should always set the Memory limit when using Memoryswap limit, see usage');
  if (memory > 0 && (config.MemoryReservation ?? 0) > memory)
    throw invalid('Minimum memory limit can not be less than memory reservation limit, see usage');
  if (cpus < 0 || cpus > machine.cpus * 1e9)
    throw invalid(
      `range of CPUs is from 0.01 to ${machine.cpus}.00, as there are only ${machine.cpus} CPUs available`,
    );
  if (cpus > 0 && (config.CpuPeriod ?? 0) > 0)
    throw invalid('Conflicting options: Nano CPUs and CPU Period cannot both be set');
  if (cpus > 0 && (config.CpuQuota ?? 0) > 0)
    throw invalid('Conflicting options: Nano CPUs and CPU Quota cannot both be set');
  checkShares(config, machine);
  checkBandwidth(config);
  checkCpuset('CPUs', 'cpus', config.CpusetCpus, machine.usable.cpus);
  checkCpuset('memory nodes', 'mems', config.CpusetMems, machine.usable.mems);
  const swappiness = config.MemorySwappiness ?? -1;
  if (swappiness < -1 || swappiness > 100)
    throw invalid(`Invalid value: ${swappiness}, valid memory swappiness range is 0-100`);
}

function checkShares(config: HostConfig, { cgroupVersion }: Machine): void {
  const { CpuShares: shares = 0, BlkioWeight: weight = 0 } = config;
  if (shares < 0) throw invalid(`invalid CPU shares (${shares}): value must be a positive integer`);
  if (weight && (weight < 10 || weight > 1000)) throw invalid('Range of blkio weight is from 10 to 1000');
  if ((config.CpuRealtimePeriod || config.CpuRealtimeRuntime) && cgroupVersion === 2)
    throw invalid('Your kernel does not support CPU real-time scheduler: it needs cgroup v1');
}

function checkBandwidth({ CpuPeriod: period = 0, CpuQuota: quota = 0 }: HostConfig): void {
  if (period !== 0 && (period < CPU_PERIOD_MIN_US || period > CPU_PERIOD_MAX_US))
    throw invalid('CPU cfs period can not be less than 1ms (i.e. 1000) or larger than 1s (i.e. 1000000)');
  if (quota > 0 && quota < CPU_PERIOD_MIN_US)
    throw invalid('CPU cfs quota can not be less than 1ms (i.e. 1000)');
}

function checkCpuset(what: string, key: string, requested: string | undefined, usable: string): void {
  if (!requested) return;
  const numbers = parseCpuList(requested);
  if (numbers === undefined) throw invalid(`Invalid value ${requested} for cpuset ${key}`);
  const known = parseCpuList(usable) ?? new Set();
  if (![...numbers].every((number) => known.has(number)))
    throw invalid(`Requested ${what} are not available - requested ${requested}, available: ${usable}`);
}

/** Returns warnings about settings that this machine ignores. */
export function warningsOf(given: HostConfig, machine: Machine): string[] {
  const hostConfig = withoutMissingLimits(given, machine);
  const requested =
    !hostConfig.Privileged && (hostConfig.CapAdd ?? []).length > 0 ? requestedCapabilities(hostConfig) : [];
  const missing = requested.filter((name) => !machine.capabilities.has(name));
  return [
    ...(missing.length > 0
      ? [`This machine cannot give the capabilities ${missing.join(', ')}. They are left out.`]
      : []),
    ...(machine.seccomp === false && !hostConfig.Privileged ? [NO_SECCOMP] : []),
    ...missingLimitWarnings(given, machine),
    ...(hostConfig.Memory && !machine.swapLimit ? [SWAP_DISCARDED] : []),
    ...oomKillerWarnings(hostConfig, machine),
    ...((hostConfig.MemorySwappiness ?? -1) >= 0 && machine.cgroupVersion === 2
      ? [SWAPPINESS_DISCARDED]
      : []),
    ...(hasWeight(hostConfig) && !machine.blockWeight ? [WEIGHT_DISCARDED] : []),
  ];
}

function oomKillerWarnings({ OomKillDisable, Memory }: HostConfig, { cgroupVersion }: Machine): string[] {
  if (!OomKillDisable) return [];
  if (cgroupVersion === 2) return ['Your kernel does not support OomKillDisable. OomKillDisable discarded.'];
  return Memory ? [] : [NO_OOM_KILLER];
}

function hasWeight({ BlkioWeight, BlkioWeightDevice }: HostConfig): boolean {
  return (BlkioWeight ?? 0) > 0 || (BlkioWeightDevice ?? []).length > 0;
}

/** Parses a CPU list in the kernel's format, such as `0-2,4`; returns undefined for invalid text. */
export function parseCpuList(text: string): Set<number> | undefined {
  const numbers = new Set<number>();
  for (const part of text.trim().split(',')) {
    const match = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(part.trim());
    if (!match) return undefined;
    const first = Number(match[1]);
    const last = Number(match[2] ?? first);
    if (last < first) return undefined;
    for (let number = first; number <= last; number++) numbers.add(number);
  }
  return numbers;
}
