import { assert } from '#proto/base/assert.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task, TaskStatus } from '#proto/types/objects.ts';
import type { DesiredState } from '#proto/types/states.ts';
import { ByteReader, ByteWriter } from './bytes.ts';
import type { Columns } from './columns.ts';
import { ID_WORDS, packId, unpackId } from './packed-id.ts';
import type { Slab } from './slab.ts';
import type { RefCountedStringTable, StringTable } from './string-table.ts';
import { decodeTask, encodeBody } from './task-body.ts';

/** A table of task rows: columns, the string tables they refer to, and encoded bodies. */
export interface RowSource {
  readonly columns: Columns;
  readonly services: RefCountedStringTable<ServiceId>;
  readonly nodes: RefCountedStringTable<NodeId>;
  readonly bodies: Slab;
}

/** A packed task, or the record that a task did not exist. */
export interface PackedTask {
  /** The packed id. The array is reused for the next item of the iteration. */
  readonly id: Uint32Array;
  /** Undefined if the task did not exist. */
  readonly row?: PackedRow;
}

export interface PackedRow {
  readonly serviceId: ServiceId;
  readonly nodeId: NodeId | undefined;
  readonly specVersion: number;
  readonly slot: number;
  readonly desired: number;
  readonly state: number;
  /** Position of the encoded body in `bytes`. */
  readonly bytes: Buffer;
  readonly start: number;
  readonly length: number;
}

const idWords = new Uint32Array(ID_WORDS);
const idBytes = Buffer.from(idWords.buffer);

/**
 * A list of tasks as bytes, which the garbage collector does not scan. Only service and node ids are strings, shared
 * with the tables.
 */
export class PackedTasks {
  readonly #strings: StringTable;
  readonly #writer = new ByteWriter();
  /** Two items for each task: its service id and its node id. */
  readonly #names: (ServiceId | NodeId | undefined)[] = [];
  #sealed: Buffer | undefined;
  #size = 0;

  /** `strings` must be the table that the encoded bodies refer to. */
  constructor(strings: StringTable) {
    this.#strings = strings;
  }

  get size(): number {
    return this.#size;
  }

  /** Appends the current value of a row. */
  addRow({ columns, services, nodes, bodies }: RowSource, row: number): void {
    columns.copyId(row, idWords, 0);
    const block = columns.body(row);
    this.#head(columns.state(row), columns.desired(row), columns.specVersion(row), columns.slot(row));
    this.#body(bodies.bytesOf(block), bodies.startOf(block), bodies.lengthOf(block));
    this.#names.push(services.textOf(columns.service(row)), nodes.textOf(columns.node(row)));
  }

  addTask(task: Task): void {
    const { bytes, length } = encodeBody(task, this.#strings);
    assert(packId(task.id, idWords, 0), `${task.id} is no task's id`);
    this.#head(task.status.state, task.desired, task.specVersion, task.slot);
    this.#body(bytes, 0, length);
    this.#names.push(task.serviceId, task.nodeId);
  }

  /** Appends the record that a task does not exist. */
  addMissing(id: string): void {
    assert(packId(id, idWords, 0), `${id} is no task's id`);
    this.#writer.raw(idBytes, 0, idBytes.length);
    this.#writer.count(0);
    this.#names.push(undefined, undefined);
    this.#size += 1;
  }

  /** Ends writing and frees the unused end of the buffer. */
  seal(): void {
    const { bytes, length } = this.#writer;
    // allocUnsafeSlow, because a slice of Node's shared pool would keep the whole pool in memory.
    this.#sealed = Buffer.allocUnsafeSlow(length);
    bytes.copy(this.#sealed, 0, 0, length);
    this.#writer.forget();
  }

  /** Iterates in the order of insertion. */
  *all(): Generator<PackedTask> {
    const bytes = this.#sealed ?? this.#writer.bytes;
    const id = new Uint32Array(ID_WORDS);
    const intoId = Buffer.from(id.buffer);
    const reader = new ByteReader();
    reader.restart(bytes, 0);
    for (let number = 0; number < this.#size; number++) {
      reader.raw(intoId);
      const row = this.#readRow(number, bytes, reader);
      yield row === undefined ? { id } : { id, row };
    }
  }

  /** Decodes the task into a frozen object. Returns null if it did not exist. */
  taskOf({ id, row }: PackedTask): Task | null {
    if (row === undefined) return null;
    const head = {
      id: unpackId(id, 0) as TaskId,
      serviceId: row.serviceId,
      specVersion: row.specVersion,
      slot: row.slot,
      nodeId: row.nodeId,
      desired: row.desired as DesiredState,
      state: row.state as TaskStatus['state'],
    };
    return decodeTask(head, row.bytes, row.start, row.length, this.#strings);
  }

  #head(state: number, desired: number, specVersion: number, slot: number): void {
    this.#writer.raw(idBytes, 0, idBytes.length);
    this.#writer.count(1 + state);
    this.#writer.count(desired);
    this.#writer.count(specVersion);
    this.#writer.count(slot);
    this.#size += 1;
  }

  #body(from: Buffer, start: number, length: number): void {
    this.#writer.count(length);
    this.#writer.raw(from, start, length);
  }

  #readRow(number: number, bytes: Buffer, reader: ByteReader): PackedRow | undefined {
    const state = reader.count() - 1;
    if (state < 0) return undefined;
    const desired = reader.count();
    const specVersion = reader.count();
    const slot = reader.count();
    const length = reader.count();
    const start = reader.skip(length);
    const serviceId = this.#names[2 * number] as ServiceId;
    const nodeId = this.#names[2 * number + 1] as NodeId | undefined;
    return { serviceId, nodeId, specVersion, slot, desired, state, bytes, start, length };
  }
}
