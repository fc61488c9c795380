import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';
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
  /**
   * Returns the tasks of a service, ordered by slot, then id. Read their `task` property before the next `await`: they
   * cannot be decoded after the store has changed. A draft returns the same array until it changes a task of the service.
   */
  lazyByService(serviceId: ServiceId): readonly LazyTask[];
  /** Decodes all of lazyByService(). */
  byService(serviceId: ServiceId): readonly Task[];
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
  /** Returns the tasks that a draft has changed, in order of id. May also include tasks that the draft has not changed. */
  drafted(): readonly Task[];
  /** Returns the tasks that a draft has assigned to a node. The usage counters lack exactly these. */
  assignedInDraft(): readonly Task[];
  /** Returns the number of tasks by observed state, without states that have no task. */
  countByState(): ReadonlyMap<TaskState, number>;
  /** Returns the revisions that have tasks, in no particular order. */
  revisions(): Iterable<RevisionTaskCount>;
  /** Returns the services that have tasks on a node. */
  servicesOn(nodeId: NodeId): ReadonlySet<ServiceId>;
  /** Returns all nodes that have tasks. May also include nodes that have none in this view. */
  nodeIds(): ReadonlySet<NodeId>;
}
