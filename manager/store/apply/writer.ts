import type { Stored, Task } from '#proto/types/objects.ts';
import type { TableName } from '../changes.ts';
import { keyOf, type TableRows, type Tables } from '../tables.ts';
import type { StoreEvent } from '../view.ts';

/** A row without the fields that Writer sets: version and times. */
export type NewRow<Table extends TableName> = Omit<TableRows[Table], keyof Stored>;

interface WrittenRow {
  readonly table: TableName;
  readonly key: string;
  readonly previous: TableRows[TableName] | undefined;
  row: TableRows[TableName] | undefined;
  /** False while only counters changed: these emit no event. */
  hasEvent: boolean;
  /** `row` is not in the table yet. */
  isDeferred: boolean;
}

type TaskFields = Omit<NewRow<'task'>, OptionalAtCreation> & {
  readonly [Key in OptionalAtCreation]?: Task[Key] | undefined;
};
type OptionalAtCreation = 'nodeId' | 'attempt' | 'startAfterMs';

/** The fields of a task that change during its life. */
type TaskChange = Partial<
  Pick<Task, 'nodeId' | 'desired' | 'status' | 'networks' | 'leavingVersion' | 'released'>
>;

/**
 * Writes the rows of one transaction and records their previous values, for events and for undo(). Tasks and counters reach
 * their tables as late as possible: a task that is created, allocated and assigned is encoded and indexed once.
 */
export class Writer {
  readonly #tables: Tables;
  /** The version of all rows written by this transaction. */
  readonly version: number;
  readonly atMs: number;
  /** In the order of the first write. */
  readonly #written: WrittenRow[] = [];
  readonly #byKey: { [Table in TableName]?: Map<string, WrittenRow> } = {};
  #deferred: WrittenRow[] = [];

  constructor(tables: Tables, version: number, atMs: number) {
    this.#tables = tables;
    this.version = version;
    this.atMs = atMs;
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

  /** Like `tables.get`, but deferred writes stay so. */
  get<Table extends TableName>(table: Table, key: string): TableRows[Table] | undefined {
    const written = this.#byKey[table]?.get(key);
    return written === undefined
      ? this.#tables.get(table, key)
      : (written.row as TableRows[Table] | undefined);
  }

  /** Creates a task or changes fields of it. They are copied by name, which is many times faster than spreading a frozen object. */
  putTask(task: TaskFields, change: TaskChange = {}): void {
    const written = this.#recordWrite('task', task.id, true);
    const row: { -readonly [Key in keyof Task]: Task[Key] } = {
      id: task.id,
      serviceId: task.serviceId,
      specVersion: task.specVersion,
      slot: task.slot,
      desired: change.desired ?? task.desired,
      status: change.status ?? task.status,
      networks: change.networks ?? task.networks,
      version: this.version,
      createdAtMs: written.row?.createdAtMs ?? this.atMs,
      updatedAtMs: this.atMs,
    };
    const { nodeId = task.nodeId, leavingVersion = task.leavingVersion, released = task.released } = change;
    if (nodeId !== undefined) row.nodeId = nodeId;
    if (task.attempt !== undefined) row.attempt = task.attempt;
    if (task.startAfterMs !== undefined) row.startAfterMs = task.startAfterMs;
    if (leavingVersion !== undefined) row.leavingVersion = leavingVersion;
    if (released !== undefined) row.released = released;
    this.#defer(written, row);
  }

  /** Creates or replaces a row and sets its version and times. */
  put<Table extends TableName>(table: Table, row: NewRow<Table>): void {
    const key = keyOf(table, row as TableRows[Table]);
    const written = this.#recordWrite(table, key, true);
    const createdAtMs = written.row?.createdAtMs ?? this.atMs;
    const stamped = { ...row, version: this.version, createdAtMs, updatedAtMs: this.atMs };
    written.row = Object.freeze(stamped) as unknown as TableRows[Table];
    this.#tables.put(table, written.row as TableRows[Table]);
  }

  /** Replaces a row of which only counters changed. Its version stays, and no event is emitted. */
  putCounters<Table extends TableName>(table: Table, row: TableRows[Table]): void {
    this.#defer(this.#recordWrite(table, keyOf(table, row), false), row);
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

  #defer(written: WrittenRow, row: TableRows[TableName]): void {
    if (!written.isDeferred) this.#deferred.push(written);
    written.isDeferred = true;
    written.row = Object.freeze(row);
  }

  #flush(): void {
    if (this.#deferred.length === 0) return;
    for (const written of this.#deferred) {
      this.#tables.put(written.table, written.row as TableRows[TableName]);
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
  row: TableRows[TableName] | undefined,
  previous: TableRows[TableName] | undefined,
): StoreEvent {
  if (row === undefined) return { table, id, previous } as StoreEvent;
  return (previous === undefined ? { table, id, row } : { table, id, row, previous }) as StoreEvent;
}
