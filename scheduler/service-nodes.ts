import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { steadySlotsOn, type TaskSurvey } from '#proto/types/task-survey.ts';
import type { NodeLoad } from './node-load.ts';
import type { NodeLoads } from './node-loads.ts';
import { compareAge, endedAtMs, type SlotKey, slotKeyOf } from './slots.ts';

/** For this long, a failed task counts against its node. */
const FAILURE_MEMORY_MS = 5 * 60_000;

/** The nodes of a service's slots when a placement begins. Slots are looked up only for nodes that get considered. */
export class ServiceNodes {
  readonly #loads: NodeLoads;
  readonly #survey: TaskSurvey;
  /** For each node, its slots that are not steady. */
  readonly #others = new Map<NodeId | undefined, number>();
  /** By spec version. */
  readonly #rejecting = new Map<number, Set<NodeId>>();

  /** Notes recent failures in `loads`, and takes tasks out of their count that are being replaced. */
  constructor(loads: NodeLoads, survey: TaskSurvey, nowMs: number) {
    this.#loads = loads;
    this.#survey = survey;
    const newest = new Map<SlotKey, LazyTask>();
    for (const task of survey.others) {
      if (failedRecently(task, nowMs)) this.#noteFailure(task);
      if (!isAskedToStop(task) && !isTerminal(task.state)) this.#keepNewest(newest, task);
    }
    for (const { state, nodeId } of newest.values())
      if (state >= TaskState.Assigned) this.#others.set(nodeId, (this.#others.get(nodeId) ?? 0) + 1);
  }

  /** Returns the number of slots on a node. */
  slotsOn(id: NodeId): number {
    return steadySlotsOn(this.#survey, id).length + (this.#others.get(id) ?? 0);
  }

  /** Returns the nodes that have recently rejected a task of this spec version; undefined if there are none. */
  rejecting(specVersion: number): ReadonlySet<NodeId> | undefined {
    return this.#rejecting.get(specVersion);
  }

  /** Returns the node of each slot. */
  all(): NodeLoad[] {
    const all: NodeLoad[] = [];
    const add = (id: NodeId | undefined, slots: number): void => {
      const load = this.#loads.get(id);
      if (load !== undefined) for (let slot = 0; slot < slots; slot++) all.push(load);
    };
    for (const [id, slots] of this.#others) add(id, slots);
    for (const id of this.#survey.steady.nodeIds()) add(id, steadySlotsOn(this.#survey, id).length);
    return all;
  }

  #noteFailure({ nodeId, serviceId, specVersion, state }: LazyTask): void {
    this.#loads.get(nodeId)?.noteFailure(serviceId, specVersion);
    if (state === TaskState.Rejected && nodeId !== undefined)
      this.#rejecting.set(specVersion, (this.#rejecting.get(specVersion) ?? new Set<NodeId>()).add(nodeId));
  }

  #keepNewest(newest: Map<SlotKey, LazyTask>, task: LazyTask): void {
    const other = newest.get(slotKeyOf(task));
    const isNewest = other === undefined || compareAge(other.task, task.task) < 0;
    if (isNewest) newest.set(slotKeyOf(task), task);
    const older = isNewest ? other : task;
    // The older task of a slot stops soon, so it does not count.
    if (older !== undefined && older.state >= TaskState.Assigned)
      this.#loads.get(older.nodeId)?.countTask(-1);
  }
}

/** Whether a service has, or had, a task on any node. */
export function hasNodes({ steady, others }: TaskSurvey): boolean {
  return steady.size > 0 || others.some(({ nodeId }) => nodeId !== undefined);
}

function failedRecently(task: LazyTask, nowMs: number): boolean {
  const failed = task.state === TaskState.Failed || task.state === TaskState.Rejected;
  return failed && endedAtMs(task.task) > nowMs - FAILURE_MEMORY_MS;
}
