import { statSync } from 'node:fs';
import { invalid } from '#proto/base/errors.ts';
import type { HostConfig } from '../containers/container-types.ts';
import { weightOf } from '../linux/cgroups/cgroup-update.ts';
import type { Machine } from '../linux/machine.ts';
import type { DeviceNumbers } from './devices.ts';
import { deviceNumbers } from './devices.ts';
import { withoutMissingLimits } from './missing-limits.ts';
import type { OciBlockIo, OciDeviceRule, OciProcess, OciResources } from './types.ts';

const DEFAULT_PERIOD_US = 100_000;

type CpuConfig = Pick<HostConfig, 'NanoCpus' | 'CpuPeriod' | 'CpuQuota'>;

/**
 * Returns the CFS quota and period in microseconds. Without a limit `quota` is absent, because crun has no value for
 * "unlimited".
 */
export function cpuBandwidth(config: CpuConfig): { quota?: number; period?: number } {
  if (config.NanoCpus) {
    return { quota: Math.round((config.NanoCpus * DEFAULT_PERIOD_US) / 1e9), period: DEFAULT_PERIOD_US };
  }
  return {
    ...(config.CpuQuota && config.CpuQuota > 0 ? { quota: config.CpuQuota } : {}),
    ...(config.CpuPeriod ? { period: config.CpuPeriod } : {}),
  };
}

/** Returns the resource limits of a container in the format of the OCI runtime specification. */
export function resourcesOf(
  stored: HostConfig,
  devices: readonly OciDeviceRule[],
  machine: Pick<Machine, 'swapLimit' | 'blockWeight' | 'cgroupVersion' | 'missingLimits'>,
): OciResources {
  // Filter the limits again: the container may have been created under a kernel that supported more of them.
  const config = withoutMissingLimits(stored, machine);
  const memory = memoryOf(config, machine);
  const cpu = cpuOf(config);
  const blockIO = blockIoOf(config, machine.blockWeight);
  const weight = machine.cgroupVersion === 2 && config.CpuShares ? weightOf(config.CpuShares) : undefined;
  return {
    devices,
    ...(Object.keys(memory).length > 0 ? { memory } : {}),
    ...(Object.keys(cpu).length > 0 ? { cpu } : {}),
    ...(config.PidsLimit && config.PidsLimit > 0 ? { pids: { limit: config.PidsLimit } } : {}),
    ...(blockIO ? { blockIO } : {}),
    ...(weight ? { unified: { 'cpu.weight': String(weight) } } : {}),
  };
}

function memoryOf(
  config: HostConfig,
  { swapLimit, cgroupVersion }: Pick<Machine, 'swapLimit' | 'cgroupVersion'>,
): Record<string, number | boolean> {
  const swap = swapLimit && config.Memory && config.MemorySwap;
  const swappiness = config.MemorySwappiness ?? -1;
  return {
    ...(config.Memory ? { limit: config.Memory } : {}),
    ...(swap ? { swap } : {}),
    ...(config.MemoryReservation ? { reservation: config.MemoryReservation } : {}),
    // cgroup v2 supports neither option; the create request returned a warning.
    ...(swappiness >= 0 && cgroupVersion === 1 ? { swappiness } : {}),
    ...(config.OomKillDisable && cgroupVersion === 1 ? { disableOOMKiller: true } : {}),
  };
}

function cpuOf(config: HostConfig): Record<string, number | string> {
  return {
    ...cpuBandwidth(config),
    ...(config.CpuShares ? { shares: config.CpuShares } : {}),
    ...(config.CpuRealtimePeriod ? { realtimePeriod: config.CpuRealtimePeriod } : {}),
    ...(config.CpuRealtimeRuntime ? { realtimeRuntime: config.CpuRealtimeRuntime } : {}),
    ...(config.CpusetCpus ? { cpus: config.CpusetCpus } : {}),
    ...(config.CpusetMems ? { mems: config.CpusetMems } : {}),
  };
}

/**
 * Returns the process limits of a container, named as in ulimit. Raising a limit above the daemon's own needs
 * CAP_SYS_RESOURCE, which no process in a user namespace has; without it, limits are reduced to the daemon's.
 */
export function rlimitsOf(
  config: Pick<HostConfig, 'Ulimits'>,
  machine: Pick<Machine, 'capabilities' | 'hardLimits'>,
  { mapped = false } = {},
): NonNullable<OciProcess['rlimits']> {
  const mayRaise = !mapped && machine.capabilities.has('CAP_SYS_RESOURCE');
  return (config.Ulimits ?? []).map(({ Name, Soft, Hard }) => {
    const own = mayRaise ? undefined : machine.hardLimits[Name];
    const cut = (value: number): number => {
      const wanted = value < 0 ? UNLIMITED : value;
      return own === undefined ? wanted : Math.min(wanted, own);
    };
    return { type: `RLIMIT_${Name.toUpperCase()}`, soft: cut(Soft), hard: cut(Hard) };
  });
}

/** The JSON number closest to RLIM_INFINITY; it is above every limit of the kernel. */
const UNLIMITED = 2 ** 63;

const THROTTLES = {
  throttleReadBpsDevice: 'BlkioDeviceReadBps',
  throttleWriteBpsDevice: 'BlkioDeviceWriteBps',
  throttleReadIOPSDevice: 'BlkioDeviceReadIOps',
  throttleWriteIOPSDevice: 'BlkioDeviceWriteIOps',
} as const;

/**
 * Returns the block I/O limits of a container; `byWeight`: the host supports weights. Throws INVALID_ARGUMENT for a
 * path that is no block device.
 */
export function blockIoOf(config: HostConfig, byWeight: boolean): OciBlockIo | undefined {
  const throttles = Object.entries(THROTTLES).map(([name, field]) => {
    const limits = config[field] ?? [];
    return [name, limits.map(({ Path, Rate }) => ({ ...numbersOf(Path), rate: Rate }))] as const;
  });
  const weights = (config.BlkioWeightDevice ?? []).map(({ Path, Weight }) => ({
    ...numbersOf(Path),
    weight: Weight,
  }));
  const io: OciBlockIo = {
    ...(byWeight && config.BlkioWeight ? { weight: config.BlkioWeight } : {}),
    ...(byWeight && weights.length > 0 ? { weightDevice: weights } : {}),
    ...Object.fromEntries(throttles.filter(([, limits]) => limits.length > 0)),
  };
  return Object.keys(io).length > 0 ? io : undefined;
}

function numbersOf(path: string): DeviceNumbers {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw invalid(`no such device: ${path}`);
  if (!found.isBlockDevice()) throw invalid(`${path} is not a block device`);
  return deviceNumbers(found.rdev);
}
