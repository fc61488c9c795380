import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { compareAge, isActive, isDead, type SlotKey, slotKeyOf } from '#scheduler/slots.ts';

/**
 * A slot of a service, filled by one task at a time. A replicated service has a slot per replica, a global one a slot
 * per node.
 */
export interface Slot {
  readonly key: SlotKey;
  /** Tasks of the slot, oldest first, with ended ones but without those to be removed. Never empty. */
  readonly tasks: readonly Task[];
  /** The task if there is only one. Reading `tasks` decodes them: for a large service that takes longer than any decision. */
  readonly only?: LazyTask | undefined;
  /**
   * Tasks that run on nodes that are down. `tasks` has them as asked to stop, so that they are replaced. They are asked when a
   * successor runs; until then they continue if their node returns.
   */
  readonly lost?: readonly Task[];
}

/** A slot whose tasks are the items `from` to `to` of a list. */
class StoredSlot implements Slot {
  readonly key: SlotKey;
  readonly only: LazyTask | undefined;
  readonly #list: readonly LazyTask[];
  readonly #from: number;
  readonly #to: number;
  #tasks: readonly Task[] | undefined;

  constructor(key: SlotKey, list: readonly LazyTask[], from = 0, to = list.length) {
    this.key = key;
    this.only = to - from === 1 ? list[from] : undefined;
    this.#list = list;
    this.#from = from;
    this.#to = to;
  }

  get tasks(): readonly Task[] {
    this.#tasks ??= this.#list
      .slice(this.#from, this.#to)
      .map(({ task }) => task)
      .sort(compareAge);
    return this.#tasks;
  }
}

/** The slots of a service in order, from all its tasks, ordered by slot. */
export function slotsOf(tasks: readonly LazyTask[]): readonly Slot[] {
  const remaining = tasks.filter((task) => task.desired < TaskState.Remove);
  // The tasks of a global service all have slot 0.
  if (remaining[0]?.slot === 0)
    return [...Map.groupBy(remaining, slotKeyOf)]
      .map(([key, inSlot]) => new StoredSlot(key, inSlot))
      .sort((a, b) => (a.key < b.key ? -1 : 1));
  const slots: Slot[] = [];
  for (let from = 0, to = 1; from < remaining.length; from = to++) {
    const { slot } = remaining[from] as LazyTask;
    while (remaining[to]?.slot === slot) to++;
    slots.push(new StoredSlot(slot, remaining, from, to));
  }
  return slots;
}

/** Returns the slot with its running tasks on nodes that are down as `lost`. */
export function withLost(slot: Slot, nodes: NodeLookup): Slot {
  const { only } = slot;
  if (only !== undefined && (only.state !== TaskState.Running || !isLost(only, nodes))) return slot;
  const lost = slot.tasks.filter((task) => isRunning(task) && isLost(task, nodes));
  if (lost.length === 0) return slot;
  const asStopped = (task: Task): Task =>
    lost.includes(task) ? { ...task, desired: TaskState.Shutdown } : task;
  return { key: slot.key, tasks: slot.tasks.map(asStopped), lost };
}

/** Whether a task runs and was not asked to stop. */
export function isRunning(task: Task): boolean {
  return task.status.state === TaskState.Running && !isAskedToStop(task);
}

/** Returns the name of a task in messages, such as `web.3`. */
export function nameOf({ spec }: Service, { slot, nodeId }: Task): string {
  return `${spec.name}.${slot || nodeId}`;
}

export function newestOf(slot: Slot): Task {
  return slot.tasks.at(-1) as Task;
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

/**
 * Whether the last task of a slot was taken away, for example with its node, instead of ending by itself. Such a slot
 * is filled at once.
 */
export function isVacant(slot: Slot): boolean {
  const { only } = slot;
  if (only !== undefined && !isAskedToStop(only) && !isTerminal(only.state)) return false;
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
 * Whether the state of a task is only the last one known: its node is lost, or the leader has not heard from it, as after the
 * restore of a backup. Such a task is not shown as running, although it is only replaced when its node is down.
 */
export function isUnconfirmed(task: { readonly nodeId?: NodeId | undefined }, nodes: NodeLookup): boolean {
  return task.nodeId !== undefined && nodes.get(task.nodeId)?.status.state !== 'ready';
}

/** Whether a node is down or was removed. */
export function isGone(node: Node | undefined): boolean {
  return node === undefined || node.status.state === 'down';
}

/** Whether no address or no node was found for a task. The error in its status says why. */
export function isUnplaced({ status }: Task): boolean {
  return status.state < TaskState.Assigned && status.error !== undefined;
}

/** Whether a node accepts new tasks. */
export function isAccepting(node: Node | undefined): node is Node {
  return node?.status.state === 'ready' && node.spec.availability === 'active';
}
