import type { Edition } from '#proto/types/edition.ts';
import type {
  AttachmentId,
  ClusterId,
  NetworkId,
  NodeId,
  SecretOrConfigId,
  ServiceId,
  TaskId,
} from '#proto/types/ids.ts';
import type { LazyTask, TaskSummary } from '#proto/types/lazy-task.ts';
import type {
  Cluster,
  ContainerAttachment,
  Network,
  Node,
  Revision,
  SecretOrConfig,
  Service,
  Task,
} from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';
import type { TaskSurvey } from '#proto/types/task-survey.ts';
import type { Need } from '#proto/types/version.ts';
import type { Change, Expectation, TableName } from './changes.ts';
import type { StoreCopy } from './store-copy.ts';

/** A table at one version. Rows are frozen and iterated by id in ascending order. */
export interface TableView<Id extends string, Row> {
  get(id: Id): Row | undefined;
  readonly size: number;
  all(): Iterable<Row>;
}

export interface NodeTable extends TableView<NodeId, Node> {
  /** The same object in all views between which no node has changed. */
  readonly edition: Edition<NodeId>;
  /** The nodes that are managers in any respect: by spec, certificate or membership in the Raft group. */
  readonly managers: TableView<NodeId, Node>;
  /** The nodes that other nodes can reach. */
  readonly peers: TableView<NodeId, Node>;
  readonly withoutMeshIndex: TableView<NodeId, Node>;
}

export interface NamedTable<Id extends string, Row> extends TableView<Id, Row> {
  /** Finds a row by its exact name. Rows that are pendingDelete are ignored; among the others names are unique. */
  byName(name: string): Row | undefined;
  /** Returns the rows whose names start with `prefix`, in order of name, like byName(). */
  byPrefix(prefix: string): readonly Row[];
}

export interface ServiceTable extends NamedTable<ServiceId, Service> {
  /** Returns the services that have no endpoint yet, in order of id. Usually there is none. */
  withoutEndpoint(): Iterable<Service>;
}

export interface AttachmentTable extends TableView<AttachmentId, ContainerAttachment> {
  /** Returns the attachments of a node's containers, ordered by id. */
  byNode(nodeId: NodeId): readonly ContainerAttachment[];
}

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

/**
 * An immutable view of the whole store at one version. Taking one is cheap, and it can be kept for the duration of a
 * request. All decisions are made from a view.
 */
export interface StoreView {
  /** Raft index of the last applied entry. */
  readonly version: number;
  /** The cluster object. Undefined only before the first entry of a new cluster. */
  readonly cluster: Cluster | undefined;
  readonly clusters: TableView<ClusterId, Cluster>;
  readonly nodes: NodeTable;
  readonly services: ServiceTable;
  readonly networks: NamedTable<NetworkId, Network>;
  readonly secrets: NamedTable<SecretOrConfigId, SecretOrConfig>;
  readonly configs: NamedTable<SecretOrConfigId, SecretOrConfig>;
  readonly attachments: AttachmentTable;
  readonly tasks: TaskTable;
  revision(serviceId: ServiceId, specVersion: number): Revision | undefined;
  /** Returns the revisions of a service, the oldest first. */
  revisionsOf(serviceId: ServiceId): readonly Revision[];
  /** Returns what older releases cannot read in a revision. */
  needOf(revision: Revision): Need | undefined;
  /**
   * Returns the object that `make` created at its first call for this view. Use this instead of a WeakMap with views as keys,
   * whose values only a full garbage collection frees.
   */
  cached<T extends object>(make: () => T): T;
}

/**
 * A view to which changes can be applied without changing the store. The leader uses it to plan several steps (create,
 * allocate, assign) and commits them as one entry. Changed rows have version `view.version + 1`.
 */
export interface Draft extends StoreView {
  /**
   * Applies changes as one transaction and returns its events. Throws the error that would refuse it (see Change) and then
   * changes nothing.
   */
  apply(...changes: readonly Change[]): readonly StoreEvent[];
}

/**
 * The effect of one transaction on one row, combined from all its changes. A new row has no `previous`, a deleted one
 * no `row`. The id of a revision is its revisionKey().
 */
export type StoreEvent =
  | RowEvent<'cluster', Cluster>
  | RowEvent<'node', Node>
  | RowEvent<'service', Service>
  | RowEvent<'network', Network>
  | RowEvent<'revision', Revision>
  | RowEvent<'task', Task>
  | RowEvent<'secret', SecretOrConfig>
  | RowEvent<'config', SecretOrConfig>
  | RowEvent<'attachment', ContainerAttachment>;

export interface RowEvent<Table extends TableName, Row> {
  readonly table: Table;
  readonly id: string;
  readonly row?: Row;
  readonly previous?: Row;
}

/**
 * The events of one applied log entry, in order; empty if the entry changed nothing. After a snapshot was installed,
 * one batch contains all differences.
 */
export interface EventBatch {
  readonly version: number;
  readonly events: readonly StoreEvent[];
}

export interface Store {
  view(): StoreView;
  /**
   * Proposes a transaction and resolves with its version after this manager has applied it. A transaction that is
   * larger than a log entry takes several entries; smaller ones submitted later can be applied first.
   *
   * Rejects with a ShoalError:
   * - OUT_OF_SEQUENCE: an expectation failed. Nothing was changed.
   * - CONFLICT: a name is taken (see Change). Nothing was changed.
   * - INVALID_ARGUMENT: the transaction is too large or contains values that cannot be stored.
   * - UNAVAILABLE: this manager is not the leader, or too many writes are waiting. Nothing was changed.
   * - DEADLINE_EXCEEDED: the outcome is unknown; the transaction may still be applied.
   */
  update(transaction: {
    readonly expects?: readonly Expectation[];
    readonly changes: readonly Change[];
  }): Promise<number>;
  /** Returns an editable copy of the current view. */
  draft(): Draft;
  /** Returns a copy of the current state in which the effects of changes can be tried out. */
  copy(): StoreCopy;
  /** Calls back synchronously after each applied entry, in order. Call the returned function to unsubscribe. */
  subscribe(applied: (batch: EventBatch) => void): () => void;
  /**
   * Subscribes and first replays the events since `version`, so that a watcher can resume. Returns undefined if some of
   * them were dropped: then take a view and watch from its version.
   */
  watchFrom(version: number, applied: (batch: EventBatch) => void): (() => void) | undefined;
  /** Resolves when a view taken now contains all writes acknowledged before the call (Raft ReadIndex). */
  readBarrier(signal?: AbortSignal): Promise<void>;
}
