import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { steadySlotsOn, type TaskSurvey } from '#proto/types/task-survey.ts';
import type { NodeLoad } from './node-load.ts';
import type { NodeLoads } from './node-loads.ts';
import { compareAge, endedAtMs, type SlotKey, slotKeyOf } from './slots.ts';

/** For this long, a failed task counts against its node. */
const FAILURE_MEMORY_MS = 5 * 60_000;

/** The nodes of a service's slots when a placement begins. Steady slots are looked up only for nodes that get considered. */
export class ServiceNodes {
  readonly #loads: NodeLoads;
  readonly #survey: TaskSurvey;
  /** The node of each other slot. */
  readonly #others: readonly NodeLoad[];

  /** Notes recent failures in `loads`, and takes tasks out of their count that are being replaced. */
  constructor(loads: NodeLoads, survey: TaskSurvey, nowMs: number) {
    this.#loads = loads;
    this.#survey = survey;
    const newest = new Map<SlotKey, LazyTask>();
    for (const task of survey.others) {
      if (failedRecently(task, nowMs)) loads.get(task.nodeId)?.noteFailure(task.serviceId, task.specVersion);
      if (isAskedToStop(task) || isTerminal(task.state)) continue;
      const other = newest.get(slotKeyOf(task));
      const [newer, older] =
        other === undefined || compareAge(other.task, task.task) < 0 ? [task, other] : [other, task];
      newest.set(slotKeyOf(task), newer);
      // The older task of a slot stops soon, so it does not count.
      if (older !== undefined && older.state >= TaskState.Assigned) loads.get(older.nodeId)?.countTask(-1);
    }
    const assigned = [...newest.values()].filter(({ state }) => state >= TaskState.Assigned);
    this.#others = assigned.flatMap(({ nodeId }) => loads.get(nodeId) ?? []);
  }

  /** Makes `NodeLoad.serviceTasks` count the slots of this service. */
  count(): void {
    this.#loads.beginService((nodeId) => steadySlotsOn(this.#survey, nodeId).length);
    for (const load of this.#others) load.countServiceTask();
  }

  /** Returns the node of each slot. */
  all(): NodeLoad[] {
    const steadyOn = (id: NodeId): NodeLoad[] =>
      steadySlotsOn(this.#survey, id).flatMap(() => this.#loads.get(id) ?? []);
    return [...this.#others, ...this.#survey.steady.nodeIds().flatMap(steadyOn)];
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
