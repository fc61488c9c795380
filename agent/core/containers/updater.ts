import { ShoalError } from '#proto/base/errors.ts';
import type { CoreModules } from '../core-modules.ts';
import { changeLimits, type LimitChanges } from '../linux/cgroups/cgroup-update.ts';
import type { Machine } from '../linux/machine.ts';
import { missingLimitWarnings, withoutMissingLimits } from '../oci/missing-limits.ts';
import { cpuBandwidth } from '../oci/resources.ts';
import type { Container } from './container.ts';
import { emitContainer } from './container-events.ts';
import type { HostConfig } from './container-types.ts';
import { checkPolicy, checkResources, SWAP_DISCARDED, WEIGHT_DISCARDED } from './settings.ts';
import type { Starter } from './starter.ts';

/** The settings that `docker update` can change. As in Docker, other fields of a request have no effect. */
const CHANGEABLE = [
  'RestartPolicy',
  'Memory',
  'MemorySwap',
  'MemoryReservation',
  'NanoCpus',
  'CpuShares',
  'CpuPeriod',
  'CpuQuota',
  'CpuRealtimePeriod',
  'CpuRealtimeRuntime',
  'CpusetCpus',
  'CpusetMems',
  'PidsLimit',
  'BlkioWeight',
] as const;

export type HostConfigChanges = Pick<HostConfig, (typeof CHANGEABLE)[number]>;

/** Changes limits and restart policies of containers, running or not. */
export class Updater {
  readonly #core: Pick<CoreModules, 'containers' | 'events' | 'machine'>;
  readonly #starter: Pick<Starter, 'cgroup'>;

  constructor(
    core: Pick<CoreModules, 'containers' | 'events' | 'machine'>,
    modules: { starter: Pick<Starter, 'cgroup'> },
  ) {
    this.#core = core;
    this.#starter = modules.starter;
  }

  /** Applies the changes. Returns warnings about settings that this machine does not support. */
  async update(idOrName: string, requested: HostConfigChanges): Promise<string[]> {
    const container = this.#core.containers.find(idOrName);
    const { machine } = this.#core;
    const changes = withoutUnset(withoutMissingLimits(requested, machine), machine);
    await container.lock.run(async () => {
      const before = container.spec.hostConfig;
      const hostConfig: HostConfig = { ...before, ...changes };
      this.#check(container, hostConfig, changes);
      if (container.hasProcess)
        changeLimits(this.#starter.cgroup(container.spec), limitsOf(changes, machine));
      container.updateSpec({ hostConfig });
      emitContainer(this.#core.events, container, 'update');
    });
    return [
      ...missingLimitWarnings(requested, machine),
      ...(changes.MemorySwap && !machine.swapLimit ? [SWAP_DISCARDED] : []),
      ...(requested.BlkioWeight && !machine.blockWeight ? [WEIGHT_DISCARDED] : []),
    ];
  }

  #check(
    { id, spec: { hostConfig: before } }: Container,
    after: HostConfig,
    changes: HostConfigChanges,
  ): void {
    if (changes.RestartPolicy) {
      if (before.AutoRemove && changes.RestartPolicy.Name !== 'no')
        throw cannotUpdate(
          id,
          'Restart policy cannot be updated because AutoRemove is enabled for the container',
        );
      checkPolicy(after);
    }
    const { Memory: memory = 0, MemorySwap: swap } = changes;
    const oldSwap = before.MemorySwap ?? 0;
    if (memory > 0 && swap === undefined && oldSwap > 0 && memory > oldSwap)
      throw cannotUpdate(
        id,
        'Memory limit should be smaller than already set memoryswap limit, update the memoryswap at the same time',
      );
    const conflict = bandwidthConflict(before, changes);
    if (conflict) throw cannotUpdate(id, conflict);
    checkResources(after, this.#core.machine);
  }
}

/**
 * A CPU limit is stored either as NanoCpus or as period and quota. Returns an error message if the update mixes
 * both.
 */
function bandwidthConflict(before: HostConfig, changes: HostConfigChanges): string | undefined {
  const conflictText = (what: string, other: string): string =>
    `Conflicting options: ${what} cannot be updated as ${other} has already been set`;
  if (changes.NanoCpus && before.CpuPeriod) return conflictText('Nano CPUs', 'CPU Period');
  if (changes.NanoCpus && before.CpuQuota) return conflictText('Nano CPUs', 'CPU Quota');
  if (changes.CpuPeriod && before.NanoCpus) return conflictText('CPU Period', 'NanoCPUs');
  if (changes.CpuQuota && before.NanoCpus) return conflictText('CPU Quota', 'NanoCPUs');
  return undefined;
}

function cannotUpdate(id: string, why: string): ShoalError {
  return new ShoalError('CONFLICT', `Cannot update container ${id}: ${why}`);
}

/** Removes unset fields: clients send all of them, with 0 and '' for no change. A `PidsLimit` of 0 removes the limit. */
function withoutUnset(
  requested: HostConfigChanges,
  { blockWeight }: Pick<Machine, 'blockWeight'>,
): HostConfigChanges {
  const entries = CHANGEABLE.map((key) => [key, requested[key]] as const).filter(([key, value]) => {
    if (key === 'PidsLimit') return typeof value === 'number';
    if (key === 'BlkioWeight' && !blockWeight) return false;
    if (key === 'RestartPolicy') return Boolean((value as HostConfig['RestartPolicy'])?.Name);
    return value !== undefined && value !== null && value !== 0 && value !== '';
  });
  const changes: HostConfigChanges = Object.fromEntries(entries);
  return (changes.PidsLimit ?? 0) < 0 ? { ...changes, PidsLimit: 0 } : changes;
}

function limitsOf(changes: HostConfigChanges, { swapLimit }: Pick<Machine, 'swapLimit'>): LimitChanges {
  const { quota, period } = cpuBandwidth(changes);
  const cpuQuota = changes.CpuQuota && changes.CpuQuota < 0 ? -1 : quota;
  return {
    ...(changes.Memory === undefined ? {} : { memory: changes.Memory }),
    ...(changes.MemorySwap === undefined || !swapLimit ? {} : { memorySwap: changes.MemorySwap }),
    ...(changes.MemoryReservation === undefined ? {} : { memoryReservation: changes.MemoryReservation }),
    ...(changes.CpuShares === undefined ? {} : { cpuShares: changes.CpuShares }),
    ...(cpuQuota === undefined ? {} : { cpuQuotaUs: cpuQuota }),
    ...(period === undefined ? {} : { cpuPeriodUs: period }),
    ...(changes.CpuRealtimePeriod ? { realtimePeriodUs: changes.CpuRealtimePeriod } : {}),
    ...(changes.CpuRealtimeRuntime ? { realtimeRuntimeUs: changes.CpuRealtimeRuntime } : {}),
    ...(changes.CpusetCpus === undefined ? {} : { cpusetCpus: changes.CpusetCpus }),
    ...(changes.CpusetMems === undefined ? {} : { cpusetMems: changes.CpusetMems }),
    ...(typeof changes.PidsLimit === 'number' ? { pids: changes.PidsLimit || -1 } : {}),
    ...(changes.BlkioWeight ? { blockWeight: changes.BlkioWeight } : {}),
  };
}
