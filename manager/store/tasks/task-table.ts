import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { LazyTask, TaskSummary } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';
import type { TaskSurvey } from '#proto/types/task-survey.ts';
import type { TableView } from '../row-tables.ts';

/** The number of tasks that run one revision of a service. */
export interface RevisionTaskCount {
  readonly serviceId: ServiceId;
  readonly specVersion: number;
  readonly tasks: number;
}

/**
 * The tasks of the cluster, up to a million. Decoding all of them takes seconds: use pageAfter() and yield to the event
 * loop between pages. The other methods take time in proportion to their result.
 */
export interface TaskTable extends TableView<TaskId, Task> {
  /** Ordered by slot, then id. */
  byService(serviceId: ServiceId): readonly Task[];
  /** Like byService(). Do not keep the result of a draft while the store changes: its tasks can no longer be read. */
  lazyByService(serviceId: ServiceId): readonly LazyTask[];
  /** Like lazyByService(), but a draft sums up the steady slots. */
  survey(serviceId: ServiceId): TaskSurvey;
  byNode(nodeId: NodeId): readonly Task[];
  /** Returns the number of tasks of a service. */
  serviceTaskCount(serviceId: ServiceId): number;
  /**
   * Returns up to about `max` tasks with greater ids, in order of id; undefined starts with the first task. An empty
   * result means that there are no more.
   */
  pageAfter(id: TaskId | undefined, max: number): readonly Task[];
  /** Returns the tasks whose id starts with `prefix`, in order of id. */
  byIdPrefix(prefix: string): readonly Task[];
  /**
   * Returns the tasks in transition, in order of id: those that are not Running yet, and running ones whose desired
   * state is Shutdown or later. `state` limits the result to tasks in that observed state, `services` to theirs.
   */
  unsettled(state?: TaskState, services?: ReadonlySet<ServiceId>): readonly Task[];
  /** Returns the services that have unsettled tasks in an observed state; the set can contain others. */
  unsettledServices(state: TaskState): ReadonlySet<ServiceId>;
  /** Returns the tasks that a draft has changed, in order of id. The result can contain others. */
  drafted(): readonly Task[];
  /** Returns the number of tasks by observed state, without states that have no task. */
  countByState(): ReadonlyMap<TaskState, number>;
  /**
   * Calls `see` for each task of a service, ordered by slot, then id. Do not keep the summary: the same object is
   * reused for the next task.
   */
  forEachSummary(serviceId: ServiceId, see: (task: TaskSummary) => void): void;
  /** Returns the revisions that have tasks, in no particular order. */
  revisions(): Iterable<RevisionTaskCount>;
  /** Returns the services that have tasks on a node. */
  servicesOn(nodeId: NodeId): ReadonlySet<ServiceId>;
  /** Returns all nodes that have tasks; the set can contain other nodes. */
  nodeIds(): ReadonlySet<NodeId>;
}
