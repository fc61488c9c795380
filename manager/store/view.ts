import type { ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Revision } from '#proto/types/objects.ts';
import type { Need } from '#proto/types/version.ts';
import type { Change, Expectation, Update } from './changes.ts';
import {
  type Notified,
  type RowOf,
  type RowsOf,
  SCHEMA,
  type TableName,
  type TablesNotifying,
} from './schema.ts';
import type { TaskTable } from './tasks/task-table.ts';

/** A table without the methods that change it. Rows are frozen. */
type ReadonlyTable<Table extends TableName> = Table extends 'task'
  ? TaskTable
  : Omit<RowsOf<Table>, 'put' | 'remove' | 'copy'>;

/** `nodes`, `services` and so on: one property for each table of the schema. */
export type ReadonlyTables = { readonly [Table in TableName as `${Table}s`]: ReadonlyTable<Table> };

/**
 * An immutable view of the whole store at one version. Taking one is cheap, and it can be kept for the duration of a
 * request. All decisions are made from a view.
 */
export interface StoreView extends ReadonlyTables {
  /** Raft index of the last applied entry. */
  readonly version: number;
  /** The cluster object. Undefined only before the first entry of a new cluster. */
  readonly cluster: Cluster | undefined;
  /** Present if this view shows only what one caller may see (manager/projects). See wholeOf(). */
  readonly whole?: StoreView;
  revision(serviceId: ServiceId, specVersion: number): Revision | undefined;
  /** Returns the revisions of a service, the oldest first. */
  revisionsOf(serviceId: ServiceId): readonly Revision[];
  /**
   * Returns the newest feature that a revision uses, with the release that it needs; undefined if the previous release can read it.
   */
  needOf(revision: Revision): Need | undefined;
  /**
   * Calls `make` once per view and caches the result. Use this instead of a WeakMap keyed by view, whose values are freed
   * only by a full garbage collection.
   */
  cached<T extends object>(make: () => T): T;
}

/** Returns the view with the rows of all projects. Nothing of these may reach a reply but sums, such as the room on a node. */
export function wholeOf(view: StoreView): StoreView {
  return view.whole ?? view;
}

/**
 * A view to which changes can be applied without changing the store. The leader uses it to plan several steps (create,
 * allocate, assign) and commits them as one entry. Changed rows have version `view.version + 1`.
 */
export interface Draft extends StoreView {
  /**
   * Applies changes as one transaction and returns its events. If the store would refuse the transaction (see Change),
   * throws that error and changes nothing.
   */
  apply(...changes: readonly Change[]): readonly StoreEvent[];
}

/**
 * The effect of one transaction on one row, combined from all its changes. A new row has no `previous`, a deleted one
 * no `row`. The id of a revision is its revisionKey().
 */
export type StoreEvent = { [Table in TableName]: RowEvent<Table> }[TableName];

export interface RowEvent<Table extends TableName, Row = RowOf<Table>> {
  readonly table: Table;
  readonly id: string;
  readonly row?: Row;
  readonly previous?: Row;
}

/** Whether the event's table lists `receiver` in `notifies`. Narrows the type, so a `switch` must cover all such tables. */
export function notifies<Receiver extends Notified>(
  receiver: Receiver,
  event: StoreEvent,
): event is Extract<StoreEvent, { readonly table: TablesNotifying<Receiver> }> {
  return SCHEMA[event.table].notifies.some((each) => each === receiver);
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
  update(update: Update): Promise<number>;
  /** Returns an editable copy of the current view. */
  draft(): Draft;
  /** Returns a copy of the current state in which the effects of changes can be tried out. */
  copy(): StoreCopy;
  /** Calls back synchronously after each applied entry, in order. Call the returned function to unsubscribe. */
  subscribe(applied: (batch: EventBatch) => void): () => void;
  /** Resolves when a view taken now contains all writes acknowledged before the call (Raft ReadIndex). */
  readBarrier(signal?: AbortSignal): Promise<void>;
}

/** A private copy of the store, with the same rules. Writes to it change neither the store nor the log. */
export interface StoreCopy
  extends Pick<Store, 'view' | 'draft' | 'update' | 'subscribe' | 'readBarrier' | 'copy'> {
  /** Time of all following writes. */
  nowMs: number;
  /** Applies a transaction at once. Throws like Store.update. */
  write(changes: readonly Change[], expects?: readonly Expectation[]): void;
}
