import { readFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import type { MachineLoad } from '#proto/types/load.ts';
import type { NodeMemory } from './cgroups/cgroup-memory.ts';
import { machineBusy, readInterfaceStats, trafficOf } from './net/net-stats.ts';

/** Like `MachineLoad`, with counts since the boot in place of rates. */
export interface MachineUsage extends Omit<MachineLoad, 'nanoCpus'> {
  readonly cpuNs: number;
}

/**
 * Returns what the whole machine uses. The disk is that of `folder`. Traffic is that of `devices` and of those with a default
 * route: bridges and tunnels would count packets again.
 */
export async function readMachineUsage(
  folder: string,
  devices: readonly string[],
  memory: NodeMemory,
): Promise<MachineUsage> {
  const { blocks, bfree, bavail, bsize } = await statfs(folder);
  const defaults = readFileSync('/proc/self/net/route', 'latin1').matchAll(
    /^(\S+)\t0{8}\t(?:\S+\t){5}0{8}\t/gm,
  );
  const counted = new Set([...devices, ...Array.from(defaults, ([, device]) => device)]);
  const interfaces = Object.entries(readInterfaceStats(process.pid)).filter(([name]) => counted.has(name));
  const { busyNs, cpus } = machineBusy();
  return {
    ...{ cpuNs: busyNs, cpus },
    ...{ memoryBytes: memory.usedBytes, memoryTotalBytes: memory.totalBytes },
    // As in the percentage of `df`, the blocks that are reserved for root do not count.
    ...{ diskBytes: (blocks - bfree) * bsize, diskTotalBytes: (blocks - bfree + bavail) * bsize },
    ...(interfaces.length > 0 && { traffic: trafficOf(interfaces.map(([, stats]) => stats)) }),
  };
}
