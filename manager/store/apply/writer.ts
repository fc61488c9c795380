import type { Service, Stored, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { Transaction } from '../changes.ts';
import type { RowOf, TableName } from '../schema.ts';
import { keyOf, type Tables } from '../tables.ts';
import type { StoreEvent } from '../view.ts';

/** A row without the fields that Writer sets: version and times. */
export type NewRow<Table extends TableName> = Omit<RowOf<Table>, keyof Stored>;

interface WrittenRow {
  readonly table: TableName;
  readonly key: string;
  readonly previous: RowOf<TableName> | undefined;
  row: RowOf<TableName> | undefined;
  /** False while only a service's `tasksMade` counter has changed, which emits no event. */
  hasEvent: boolean;
  /** `row` is not in the table yet, and is changed in place. */
  isDeferred: boolean;
}

type Mutable<T> = { -readonly [Key in keyof T]: T[Key] };

type TaskFields = Omit<NewRow<'task'>, OptionalAtCreation> & {
  readonly [Key in OptionalAtCreation]?: Task[Key] | undefined;
};
type OptionalAtCreation = 'nodeId' | 'attempt' | 'startAfterMs';

/** The fields of a task that change during its life. */
type TaskChange = Partial<
  Pick<Task, 'nodeId' | 'desired' | 'status' | 'networks' | 'leavingVersion' | 'released' | 'joinedTaskId'>
>;

/**
 * Writes the rows of one transaction and records their previous values, for events and for undo(). Writes of tasks and task
 * counters are deferred, so that a task that is created, allocated and assigned is encoded and indexed only once.
 */
export class Writer {
  readonly #tables: Tables;
  /** The version of all rows written by this transaction. */
  readonly version: number;
  readonly atMs: number;
  readonly author: string | undefined;
  /** In the order of the first write. */
  readonly #written: WrittenRow[] = [];
  readonly #byKey: { [Table in TableName]?: Map<string, WrittenRow> } = {};
  #deferred: WrittenRow[] = [];

  constructor(tables: Tables, version: number, { atMs, author }: Pick<Transaction, 'atMs' | 'author'>) {
    this.#tables = tables;
    this.version = version;
    this.atMs = atMs;
    this.author = author;
  }

  /** The tables with all writes so far. */
  get tables(): Tables {
    this.#flush();
    return this.#tables;
  }

  /** The epoch of the cluster. */
  get epoch(): number {
    return this.#tables.cluster?.epoch ?? 0;
  }

  /** Like `tables.get`, but does not flush deferred writes. A later write can change the returned object. */
  get<Table extends TableName>(table: Table, key: string): RowOf<Table> | undefined {
    const written = this.#byKey[table]?.get(key);
    return written === undefined ? this.#tables.get(table, key) : (written.row as RowOf<Table> | undefined);
  }

  /** Creates a task or changes fields of it. */
  putTask(task: TaskFields, change: TaskChange = {}): void {
    const written = this.#recordWrite('task', task.id, true);
    if (!written.isDeferred) this.#defer(written, this.#copyOf(task, written.row?.createdAtMs ?? this.atMs));
    Object.assign(written.row as Task, change);
  }

  /** Replaces a task and keeps the timestamps of `task`, instead of setting them to the time of the transaction. */
  redateTask(task: Task): void {
    const row = { ...this.#copyOf(task, task.createdAtMs), updatedAtMs: task.updatedAtMs };
    this.#defer(this.#recordWrite('task', task.id, true), row);
  }

  /** Copies the fields by name, which is many times faster than spreading a frozen object. */
  #copyOf(task: TaskFields, createdAtMs: number): Task {
    const row: Mutable<Task> = {
      id: task.id,
      serviceId: task.serviceId,
      specVersion: task.specVersion,
      slot: task.slot,
      desired: task.desired,
      status: task.status,
      networks: task.networks,
      version: this.version,
      createdAtMs,
      updatedAtMs: this.atMs,
    };
    if (task.nodeId !== undefined) row.nodeId = task.nodeId;
    if (task.attempt !== undefined) row.attempt = task.attempt;
    if (task.startAfterMs !== undefined) row.startAfterMs = task.startAfterMs;
    if (task.leavingVersion !== undefined) row.leavingVersion = task.leavingVersion;
    if (task.released !== undefined) row.released = task.released;
    if (task.joinedTaskId !== undefined) row.joinedTaskId = task.joinedTaskId;
    return row;
  }

  /** Creates or replaces a row and sets its version and times. */
  put<Table extends TableName>(table: Table, row: NewRow<Table>): void {
    const createdAtMs = this.get(table, keyOf(table, row as RowOf<Table>))?.createdAtMs ?? this.atMs;
    const stamped = { ...row, version: this.version, createdAtMs, updatedAtMs: this.atMs };
    this.putUndated(table, stamped as unknown as RowOf<Table>);
  }

  /** Like `put`, and keeps the version and the times of `row`. */
  putUndated<Table extends TableName>(table: Table, row: RowOf<Table>): void {
    const written = this.#recordWrite(table, keyOf(table, row), true);
    written.isDeferred = false;
    written.row = Object.freeze(row) as RowOf<Table>;
    this.#tables.put(table, row);
  }

  /** Changes an existing row. If the result equals the row, nothing is written and the row keeps its version. */
  change<Table extends TableName>(
    table: Table,
    key: string,
    change: (row: RowOf<Table>) => NewRow<Table>,
  ): void {
    const row = this.get(table, key);
    if (row === undefined) return;
    const changed = change(row);
    if (!sameValue(row, changed)) this.put(table, changed);
  }

  /** Increments a service's `tasksMade` and returns the new task's serial number. Changes no version and emits no event. */
  countTask(service: Service): number {
    const written = this.#recordWrite('service', service.id, false);
    if (!written.isDeferred) this.#defer(written, { ...service });
    return (written.row as Mutable<Service>).tasksMade++;
  }

  remove(table: TableName, key: string): void {
    const written = this.#recordWrite(table, key, true);
    this.tables.remove(table, key);
    written.row = undefined;
  }

  /** Ends the transaction. Returns one event for each changed row, in the order of the first write. */
  finish(): StoreEvent[] {
    this.#flush();
    const events: StoreEvent[] = [];
    for (const { table, key, row, previous, hasEvent } of this.#written)
      if (hasEvent && (row ?? previous) !== undefined) events.push(eventOf(table, key, row, previous));
    return events;
  }

  /** Ends the transaction, and restores all rows that it wrote. */
  undo(): void {
    for (const { table, key, previous } of this.#written) {
      if (previous === undefined) this.tables.remove(table, key);
      else this.tables.put(table, previous);
    }
  }

  #defer(written: WrittenRow, row: RowOf<TableName>): void {
    this.#deferred.push(written);
    written.isDeferred = true;
    written.row = row;
  }

  #flush(): void {
    if (this.#deferred.length === 0) return;
    for (const written of this.#deferred) {
      if (written.isDeferred) this.#tables.put(written.table, Object.freeze(written.row as RowOf<TableName>));
      written.isDeferred = false;
    }
    this.#deferred = [];
  }

  #recordWrite(table: TableName, key: string, hasEvent: boolean): WrittenRow {
    this.#byKey[table] ??= new Map();
    const known = this.#byKey[table].get(key);
    if (known !== undefined) {
      known.hasEvent ||= hasEvent;
      return known;
    }
    const row = this.#tables.get(table, key);
    const written = { table, key, previous: row, row, hasEvent, isDeferred: false };
    this.#byKey[table].set(key, written);
    this.#written.push(written);
    return written;
  }
}

/** Creates the event of a row that changed from `previous` to `row`. */
export function eventOf(
  table: TableName,
  id: string,
  row: RowOf<TableName> | undefined,
  previous: RowOf<TableName> | undefined,
): StoreEvent {
  if (row === undefined) return { table, id, previous } as StoreEvent;
  return (previous === undefined ? { table, id, row } : { table, id, row, previous }) as StoreEvent;
}
