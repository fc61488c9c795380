import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';

/** The key of a slot within its service: the slot number for replicated services, the node for global ones. */
export type SlotKey = number | NodeId;

/** The slot key of a task. Tasks of global services have slot 0 and always a node. */
export function slotKeyOf(task: { readonly slot: number; readonly nodeId?: NodeId | undefined }): SlotKey {
  return task.slot === 0 && task.nodeId !== undefined ? task.nodeId : task.slot;
}

/** Orders the tasks of a slot from oldest to newest. */
export function compareAge(a: Task, b: Task): number {
  return (
    a.specVersion - b.specVersion ||
    a.createdAtMs - b.createdAtMs ||
    (a.attempt ?? 0) - (b.attempt ?? 0) ||
    (a.id < b.id ? -1 : 1)
  );
}

/** Whether a task has ended, or was asked to stop before it was assigned to a node and therefore never runs. */
export function isDead({ status, desired }: Pick<Task, 'status' | 'desired'>): boolean {
  return isOver({ state: status.state, desired });
}

/** Like `isDead`, from the two states alone. */
export function isOver({ state, desired }: { state: TaskState; desired: Task['desired'] }): boolean {
  return isTerminal(state) || (isAskedToStop({ desired }) && state < TaskState.Assigned);
}

/** Whether a task should run and has not ended. */
export function isActive(task: Task): boolean {
  return !isAskedToStop(task) && !isTerminal(task.status.state);
}

/**
 * When a task ended, by the clock of the managers. The clock of a node may be wrong, so its time is limited to the
 * period between the creation of the task and its last update in the store.
 */
export function endedAtMs(task: Task): number {
  return between(task.createdAtMs, task.status.atMs, task.updatedAtMs);
}

/** When a task started to run, by the clock of the managers; undefined if it never ran. */
export function runningSinceMs(task: Task): number | undefined {
  const startedAtMs = task.status.startedAtMs;
  if (startedAtMs !== undefined) return between(task.createdAtMs, startedAtMs, task.updatedAtMs);
  return task.status.state === TaskState.Running ? endedAtMs(task) : undefined;
}

/**
 * From when a running task counts as watched for failures: when the managers have stored its state. Its node's time would
 * shorten the watch if that clock is behind.
 */
export function watchedSinceMs(task: Task): number {
  return task.updatedAtMs;
}

/** Clamps a node's time. If the node's clock is far behind, returns `high`, so that no restart delay is shortened. */
function between(low: number, value: number, high: number): number {
  if (value < low - LIMITS.clockStepMsMin) return Math.max(low, high);
  return Math.max(low, Math.min(value, high));
}
