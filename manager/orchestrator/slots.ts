import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { compareAge, isActive, isDead, type SlotKey, slotKeyOf } from '#scheduler/slots.ts';
import { restartPolicyOf } from './roles.ts';

/**
 * A slot of a service, filled by one task at a time. A replicated service has a slot per replica, a global one a slot
 * per node.
 */
export interface Slot {
  readonly key: SlotKey;
  /** The tasks of the slot, oldest first. Includes ended tasks, but not tasks marked for removal. Never empty. */
  readonly tasks: readonly Task[];
  /**
   * Started tasks on nodes that are down. In `tasks` they appear with desired state Shutdown, so that they get successors.
   * The stored desired state changes only when a successor runs, so they keep running if their node returns before that.
   */
  readonly lost?: readonly Task[];
}

/** Groups the tasks of a service, which are ordered by slot, into its slots in order. Omits tasks that are being removed. */
export function groupBySlot(tasks: readonly LazyTask[]): LazyTask[][] {
  const remaining = tasks.filter((task) => task.desired < TaskState.Remove);
  // The tasks of a global service all have slot 0.
  if (remaining[0]?.slot === 0)
    return [...Map.groupBy(remaining, slotKeyOf)]
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, group]) => group);
  const groups: LazyTask[][] = [];
  for (const task of remaining) {
    const last = groups.at(-1);
    if (last?.[0]?.slot === task.slot) last.push(task);
    else groups.push([task]);
  }
  return groups;
}

/** Decodes the tasks of one slot. */
export function decodeSlot(group: readonly LazyTask[], nodes: NodeLookup): Slot {
  const tasks = group.map(({ task }) => task).sort(compareAge);
  const key = slotKeyOf(tasks[0] as Task);
  const lost = tasks.filter((task) => (isRunning(task) || isStarting(task)) && isLost(task, nodes));
  if (lost.length === 0) return { key, tasks };
  const asStopped = (task: Task): Task =>
    lost.includes(task) ? { ...task, desired: TaskState.Shutdown } : task;
  return { key, tasks: tasks.map(asStopped), lost };
}

/** Whether a task runs and was not asked to stop. */
export function isRunning(task: Task): boolean {
  return task.status.state === TaskState.Running && !isAskedToStop(task);
}

/** Whether the process of a task has begun but is not ready, and the task was not asked to stop. */
export function isStarting(task: Task): boolean {
  return task.status.state === TaskState.Starting && !isAskedToStop(task);
}

/** Returns the name of a task in messages, such as `web.3`. */
export function taskNameOf({ spec }: Service, { slot, nodeId }: Task): string {
  return `${spec.name}.${slot || nodeId}`;
}

/** Returns the name of a node in messages; its id if it was removed. */
export function nodeNameOf(nodes: NodeLookup, id: NodeId): string {
  return nodes.get(id)?.description?.hostname || id;
}

export function newestOf(slot: Slot): Task {
  return slot.tasks.at(-1) as Task;
}

/** Returns the task that was asked to stop last, or has not been asked yet. An old task can outlast successors that failed. */
export function lastToLeave({ tasks }: Slot): Task | undefined {
  const leftAt = (task: Task): number => task.leavingVersion ?? Number.POSITIVE_INFINITY;
  const last = Math.max(...tasks.map(leftAt));
  return tasks.findLast((task) => leftAt(task) === last);
}

/** Tasks that should run and have not ended. There are several while one replaces another. */
export function activeOf(slot: Slot): readonly Task[] {
  return slot.tasks.filter(isActive);
}

/** Whether a task ended without being asked to stop. */
export function endedByItself(task: Task): boolean {
  const { state } = task.status;
  return state === TaskState.Complete || state === TaskState.Failed || state === TaskState.Rejected;
}

/** Whether a task has exited with 0, and its service does not expect it to keep running. */
export function hasSucceeded(service: Service, task: Task): boolean {
  if (task.status.state !== TaskState.Complete) return false;
  return isJob(service.spec.mode) || isDone(task) || restartPolicyOf(service).condition !== 'any';
}

/** Whether a task has exited with 0 and was meant to: that of a job, or one that `endsDone` has accepted. */
export function isDone({ status, desired }: Task): boolean {
  return status.state === TaskState.Complete && desired === TaskState.Complete;
}

/**
 * Whether a slot has no active task, and its last task did not end by itself but was shut down, for example because its node
 * was lost. Such a slot is filled at once.
 */
export function isVacant(slot: Slot): boolean {
  return activeOf(slot).length === 0 && !endedByItself(newestOf(slot));
}

/** Tasks that were asked to stop but may still run, on nodes that are not down. */
export function tasksStillStopping(tasks: readonly Task[], nodes: NodeLookup): Task[] {
  return tasks.filter((task) => isAskedToStop(task) && !isDead(task) && !isLost(task, nodes));
}

export interface NodeLookup {
  get(id: NodeId): Node | undefined;
}

/** Whether the node of a task is down or was removed, so that the state of the task is unknown. */
export function isLost(task: { readonly nodeId?: NodeId | undefined }, nodes: NodeLookup): boolean {
  return task.nodeId !== undefined && isGone(nodes.get(task.nodeId));
}

/**
 * Whether the stored state of a task may be stale: its node is lost, or has not reported to the leader, as after the restore
 * of a backup. Such a task is not shown as running, but it is replaced only once its node is down.
 */
export function isUnconfirmed(task: { readonly nodeId?: NodeId | undefined }, nodes: NodeLookup): boolean {
  return task.nodeId !== undefined && nodes.get(task.nodeId)?.status.state !== 'ready';
}

/** Whether a node is down or was removed. */
export function isGone(node: Node | undefined): boolean {
  return node === undefined || node.status.state === 'down';
}

/** Whether the allocator or the scheduler has failed to place a task. The error in its status says why. */
export function isUnplaced({ status }: Task): boolean {
  return status.state < TaskState.Assigned && status.error !== undefined;
}

/** Whether a node accepts new tasks. */
export function isAccepting(node: Node | undefined): node is Node {
  return node?.status.state === 'ready' && node.spec.availability === 'active' && !isAwayForReboot(node);
}
