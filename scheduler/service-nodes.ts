import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import type { Failures } from './node-ranking.ts';
import { compareAge, endedAtMs, type SlotKey, slotKeyOf } from './slots.ts';

/** For this long, a failed task counts against its node. */
const FAILURE_MEMORY_MS = 5 * 60_000;

/** Where the tasks of a service are when a placement begins. */
export interface ServiceNodes {
  /** The node of the newest active task of each slot, if that task is assigned. */
  readonly current: readonly NodeId[];
  /** The nodes of the older active tasks of each slot, if assigned. These tasks are being replaced and stop soon. */
  readonly replaced: readonly NodeId[];
  /** The tasks that have recently failed or were rejected. */
  readonly failed: readonly LazyTask[];
}

export function serviceNodesOf(tasks: readonly LazyTask[], nowMs: number): ServiceNodes {
  const newest = new Map<SlotKey, LazyTask>();
  const older: LazyTask[] = [];
  for (const task of tasks) {
    if (isAskedToStop(task) || isTerminal(task.state)) continue;
    const other = newest.get(slotKeyOf(task));
    const isNewest = other === undefined || compareAge(other.task, task.task) < 0;
    if (isNewest) newest.set(slotKeyOf(task), task);
    if (other !== undefined) older.push(isNewest ? other : task);
  }
  const failed = tasks.filter((task) => failedRecently(task, nowMs));
  return { current: assignedNodes(newest.values()), replaced: assignedNodes(older), failed };
}

/** Counts the failed tasks of each node; undefined if there are none. */
export function countFailuresByNode(failed: readonly LazyTask[]): Failures | undefined {
  const counts = new Map<NodeId, number>();
  for (const nodeId of assignedNodes(failed)) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return counts.size === 0 ? undefined : counts;
}

function assignedNodes(tasks: Iterable<LazyTask>): NodeId[] {
  const nodeIds: NodeId[] = [];
  for (const { state, nodeId } of tasks)
    if (state >= TaskState.Assigned && nodeId !== undefined) nodeIds.push(nodeId);
  return nodeIds;
}

function failedRecently(task: LazyTask, nowMs: number): boolean {
  const failed = task.state === TaskState.Failed || task.state === TaskState.Rejected;
  return failed && endedAtMs(task.task) > nowMs - FAILURE_MEMORY_MS;
}
