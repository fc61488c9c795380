import type { NodeId } from './ids.ts';
import type { LazyTask } from './lazy-task.ts';

/**
 * The steady slots of a service. A slot is steady if it has a number and one task that starts or runs on its node, and all its
 * other tasks have ended without a failure. Drafts share this object. When the store changes it can lose slots, but never
 * gains any.
 */
export interface SteadySlots {
  readonly size: number;
  /** No slot has a higher number. */
  readonly last: number;
  /** No slot has more ended tasks. */
  readonly endedMax: number;
  /** The spec versions of the tasks that start or run. */
  readonly specVersions: readonly number[];
  /** Returns the nodes of the tasks that start or run, each once, in no particular order. */
  nodeIds(): readonly NodeId[];
  slotsOn(nodeId: NodeId): readonly number[];
  tasksIn(slot: number): readonly LazyTask[];
}

/** All tasks of a service, in a form that takes no time for each steady slot. */
export interface TaskSurvey {
  /** As stored. May leave steady slots to `others`. */
  readonly steady: SteadySlots;
  /** The slots of `steady` that a draft has changed. Their tasks are in `others`. */
  readonly changed: ReadonlySet<number>;
  /** The tasks of all other slots, ordered by slot, then id. */
  readonly others: readonly LazyTask[];
}

const NO_STEADY_SLOTS: SteadySlots = {
  size: 0,
  last: 0,
  endedMax: 0,
  specVersions: [],
  nodeIds: () => [],
  slotsOn: () => [],
  tasksIn: () => [],
};
const NO_SLOTS: ReadonlySet<number> = new Set();

/** Returns a survey that lists every task. */
export function surveyOfAll(tasks: readonly LazyTask[]): TaskSurvey {
  return { steady: NO_STEADY_SLOTS, changed: NO_SLOTS, others: tasks };
}

/** Returns the slots on a node that are not in `others`. */
export function steadySlotsOn({ steady, changed }: TaskSurvey, nodeId: NodeId): readonly number[] {
  const slots = steady.slotsOn(nodeId);
  return changed.size === 0 ? slots : slots.filter((slot) => !changed.has(slot));
}
