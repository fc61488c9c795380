import { cgroupPath } from '../containers/bundle.ts';
import type { Container } from '../containers/container.ts';
import type { CoreModules } from '../core-modules.ts';
import type { ContainerCounters } from '../engine.ts';
import { Cgroup } from '../linux/cgroups/cgroup.ts';
import { type CgroupStats, readCgroupLoad, readCgroupStats } from '../linux/cgroups/cgroup-stats.ts';
import {
  type InterfaceStats,
  machineCpuNs,
  readConnections,
  readInterfaceStats,
  trafficOf,
} from '../linux/net/net-stats.ts';

/** Resource usage of a running container since its start. */
export interface ContainerUsage {
  readonly group: CgroupStats;
  readonly interfaces: Readonly<Record<string, InterfaceStats>>;
  /** CPU time of the whole machine, to which the container's is compared. */
  readonly machineCpuNs: number;
}

export function cgroupOf(
  { opts, cgroups, clock }: Pick<CoreModules, 'opts' | 'cgroups' | 'clock'>,
  { spec }: Container,
): Cgroup {
  return new Cgroup({ layout: cgroups, path: cgroupPath(opts, spec) }, { clock });
}

/** Returns undefined if the container has no process. */
export function usageOf(
  modules: Pick<CoreModules, 'opts' | 'cgroups' | 'clock'>,
  container: Container,
): ContainerUsage | undefined {
  const { init } = container.run;
  if (!container.hasProcess || init === undefined) return undefined;
  return {
    group: readCgroupStats(cgroupOf(modules, container)),
    interfaces: readInterfaceStats(init.pid),
    machineCpuNs: machineCpuNs(),
  };
}

/** Returns undefined if the container has no process. */
export function countersOf(
  modules: Pick<CoreModules, 'opts' | 'cgroups' | 'clock'>,
  container: Container,
): ContainerCounters | undefined {
  const { init } = container.run;
  if (!container.hasProcess || init === undefined) return undefined;
  const connections =
    container.spec.hostConfig.NetworkMode === 'host' ? undefined : readConnections(init.pid);
  return {
    ...readCgroupLoad(cgroupOf(modules, container)),
    ...(connections && { connections, traffic: trafficOf(Object.values(readInterfaceStats(init.pid))) }),
  };
}
