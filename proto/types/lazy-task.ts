import type { NodeId, ServiceId } from './ids.ts';
import type { Task } from './objects.ts';
import type { DesiredState, TaskState } from './states.ts';

/** A stored task with the fields that are available without decoding it. */
export interface LazyTask {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly slot: number;
  readonly nodeId: NodeId | undefined;
  readonly state: TaskState;
  readonly desired: DesiredState;
  /** Whether its status has `oomKill`. */
  readonly hasOomKill: boolean;
  /** The whole task, decoded at the first access. */
  readonly task: Task;
}

/** Wraps an already decoded task as a `LazyTask`. */
export function lazyTaskOf(task: Task): LazyTask {
  const { serviceId, specVersion, slot, nodeId, desired } = task;
  const { state, oomKill } = task.status;
  return { serviceId, specVersion, slot, nodeId, state, desired, hasOomKill: oomKill !== undefined, task };
}
