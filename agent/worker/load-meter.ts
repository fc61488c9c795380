import type { MachineLoad, TaskLoad, Traffic } from '#proto/types/load.ts';
import type { MachineUsage } from '../core/linux/machine-usage.ts';
import type { TaskKey, TaskUsage } from '../exec/executor.ts';

const MS_PER_SECOND = 1_000;

/** Converts the cumulative usage counters of tasks and of the machine to rates per second. */
export class LoadMeter {
  #before: ReadonlyMap<TaskKey, TaskUsage> = new Map();
  #beforeMs = 0;
  #machine: { readonly usage: MachineUsage; readonly atMs: number } | undefined;

  /**
   * Returns the load of each task since the previous call. A task that the previous call did not measure, or whose
   * container has restarted since, is left out until the next call.
   */
  loads(usages: readonly TaskUsage[], nowMs: number): TaskLoad[] {
    const seconds = (nowMs - this.#beforeMs) / MS_PER_SECOND;
    const loads = usages.flatMap((usage) => loadBetween(this.#before.get(usage.taskId), usage, seconds));
    this.#before = new Map(usages.map((usage) => [usage.taskId, usage]));
    this.#beforeMs = nowMs;
    return loads;
  }

  /** Returns the load of the machine since the previous call; undefined at the first. */
  machineLoad(usage: MachineUsage, nowMs: number): MachineLoad | undefined {
    const before = this.#machine;
    this.#machine = { usage, atMs: nowMs };
    if (before === undefined || nowMs <= before.atMs) return undefined;
    const seconds = (nowMs - before.atMs) / MS_PER_SECOND;
    const { cpuNs, traffic, ...levels } = usage;
    // The kernel's ticks and this clock are not read at the same moment.
    const nanoCpus = Math.min(usage.cpus * 1e9, rate(before.usage.cpuNs, cpuNs, seconds));
    return { ...levels, nanoCpus, ...trafficBetween(before.usage.traffic, traffic, seconds) };
  }
}

function loadBetween(before: TaskUsage | undefined, now: TaskUsage, seconds: number): TaskLoad[] {
  if (before === undefined || now.cpuNs < before.cpuNs || seconds <= 0) return [];
  const { taskId, memoryBytes, connections } = now;
  const nanoCpus = Math.round((now.cpuNs - before.cpuNs) / seconds);
  const load = { taskId, nanoCpus, memoryBytes, ...trafficBetween(before.traffic, now.traffic, seconds) };
  if (connections === undefined || before.connections === undefined) return [load];
  const connectionsPerSecond = Math.max(0, connections.accepted - before.connections.accepted) / seconds;
  return [{ ...load, connectionsPerSecond, connections }];
}

function trafficBetween(
  before: Traffic | undefined,
  now: Traffic | undefined,
  seconds: number,
): { traffic?: Traffic } {
  if (before === undefined || now === undefined) return {};
  const receivedBytes = rate(before.receivedBytes, now.receivedBytes, seconds);
  return { traffic: { receivedBytes, sentBytes: rate(before.sentBytes, now.sentBytes, seconds) } };
}

/** A sum falls when an interface is removed. */
function rate(before: number, now: number, seconds: number): number {
  return Math.round(Math.max(0, now - before) / seconds);
}
