import type { TaskLoad } from '#proto/types/load.ts';
import type { TaskKey, TaskUsage } from '../exec/executor.ts';

const MS_PER_SECOND = 1_000;

/** Converts the cumulative usage counters of tasks to rates per second. */
export class LoadMeter {
  #before: ReadonlyMap<TaskKey, TaskUsage> = new Map();
  #beforeMs = 0;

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
}

function loadBetween(before: TaskUsage | undefined, now: TaskUsage, seconds: number): TaskLoad[] {
  if (before === undefined || now.cpuNs < before.cpuNs || seconds <= 0) return [];
  const { taskId, memoryBytes, connections } = now;
  const nanoCpus = Math.round((now.cpuNs - before.cpuNs) / seconds);
  const load = { taskId, nanoCpus, memoryBytes };
  if (connections === undefined || before.connections === undefined) return [load];
  const connectionsPerSecond = Math.max(0, connections.accepted - before.connections.accepted) / seconds;
  return [{ ...load, connectionsPerSecond, connections }];
}
