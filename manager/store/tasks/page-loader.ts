import { assert } from '#proto/base/assert.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { TaskPage } from '#proto/gen/shoal.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { TaskState } from '#proto/types/states.ts';
import type { LiveTasks } from './live-tasks.ts';
import { ID_WORDS } from './packed-id.ts';
import type { PageColumns } from './page-writer.ts';
import type { RefCountedStringTable } from './string-table.ts';

/** Fills an empty task table from the pages of a snapshot. The table can be read only after finish() has ended. */
export class PageLoader {
  readonly #live: LiveTasks;
  /** Service and node ids by their number in the snapshot; 0 means none. */
  readonly #names: (string | undefined)[] = [undefined];
  /** Maps the snapshot's numbers of services and nodes to their ids in the live string tables. */
  readonly #services: number[] = [];
  readonly #nodes: number[] = [];
  /** The loaded rows are consecutive, starting with this one. */
  #firstRow = 0;
  #rows = 0;
  /** Task counts by service (string table id) and spec version. */
  readonly #counts: (Map<number, number> | undefined)[] = [];

  constructor(live: LiveTasks) {
    this.#live = live;
  }

  /** Adds the tasks of a page and returns their number. Throws INTERNAL if the page is damaged. */
  load(page: TaskPage): number {
    this.#names.push(...page.names);
    this.#live.strings.load(page.words);
    const columns = columnsOf(page);
    const count = columns.slots.length;
    const bodies = Buffer.from(page.bodies.buffer, page.bodies.byteOffset, page.bodies.length);
    let at = 0;
    for (let each = 0; each < count; each++) {
      const length = columns.bodyLengths[each] as number;
      this.#add(columns, each, bodies, at, length);
      at += length;
    }
    if (at !== bodies.length) throw broken('its bodies have another length');
    return count;
  }

  /** Builds the indexes, yielding between steps. */
  *finish(): Generator<void> {
    const { columns, sortedById, sortedBySlot, sortedByNode } = this.#live;
    const byId = new Uint32Array(this.#rows).map((_, at) => this.#firstRow + at);
    yield* sortedById.load(byId);
    const byService = (row: number): number => columns.service(row);
    yield* sortedBySlot.load(yield* sortRows(yield* sortRows(byId, (row) => columns.slot(row)), byService));
    const placed = byId.filter((row) => columns.node(row) !== 0);
    yield* sortedByNode.load(yield* sortRows(placed, (row) => columns.node(row)));
    this.#counts.forEach((versions = new Map(), service) => {
      const serviceId = this.#live.services.textOf(service) as ServiceId;
      for (const [specVersion, count] of versions) this.#live.addLoadedRows(serviceId, specVersion, count);
    });
  }

  #add(from: PageColumns, at: number, bodies: Buffer, start: number, length: number): void {
    const { columns, services, nodes } = this.#live;
    const row = columns.add();
    const serviceId = this.#nameOf(from.services[at]);
    const nodeId = this.#nameOf(from.nodes[at]);
    if (serviceId === undefined) throw broken('a task has no service');
    columns.setIdWords(row, from.ids, at * ID_WORDS);
    const service = use(services, this.#services, from.services[at] as number, serviceId as ServiceId);
    columns.setService(row, service);
    if (nodeId === undefined) columns.setNode(row, 0);
    else columns.setNode(row, use(nodes, this.#nodes, from.nodes[at] as number, nodeId as NodeId));
    columns.setSpecVersion(row, from.specVersions[at] as number);
    columns.setSlot(row, from.slots[at] as number);
    columns.setState(row, from.states[at] as number);
    this.#live.addToStateCount(from.states[at] as TaskState, 1);
    columns.setDesired(row, from.desired[at] as number);
    columns.setBody(row, this.#live.bodies.add(bodies, start, length));
    if (this.#rows === 0) this.#firstRow = row;
    else if (columns.compareIds(row - 1, row) >= 0) throw broken('tasks are not in order');
    assert(row === this.#firstRow + this.#rows, 'a table that is loaded was empty');
    this.#rows += 1;
    this.#count(service, from.specVersions[at] as number);
  }

  #nameOf(number: number | undefined): string | undefined {
    const name = this.#names[number as number];
    if (number !== 0 && name === undefined) throw broken('a name is missing');
    return name;
  }

  #count(service: number, specVersion: number): void {
    const versions = this.#counts[service] ?? new Map<number, number>();
    versions.set(specVersion, (versions.get(specVersion) ?? 0) + 1);
    this.#counts[service] = versions;
  }
}

/** Adds a reference to a string and returns its id in the string table. */
function use<Name extends string>(
  names: RefCountedStringTable<Name>,
  known: number[],
  number: number,
  name: Name,
): number {
  const there = known[number];
  if (there !== undefined) names.retain(there);
  else known[number] = names.acquire(name);
  return known[number] as number;
}

/**
 * Copies the columns of a page into typed arrays. Copying is required because the bytes in the message are not aligned.
 */
function columnsOf(page: TaskPage): PageColumns {
  const columns = {
    ids: new Uint32Array(bufferOf(page.ids)),
    services: new Uint32Array(bufferOf(page.services)),
    nodes: new Uint32Array(bufferOf(page.nodes)),
    specVersions: new Float64Array(bufferOf(page.specVersions)),
    slots: new Float64Array(bufferOf(page.slots)),
    states: new Uint16Array(bufferOf(page.states)),
    desired: new Uint16Array(bufferOf(page.desired)),
    bodyLengths: new Uint32Array(bufferOf(page.bodyLengths)),
  };
  const { ids, ...others } = columns;
  const rows = columns.slots.length;
  if (ids.length !== rows * ID_WORDS || Object.values(others).some(({ length }) => length !== rows))
    throw broken('its columns have different lengths');
  return columns;
}

function bufferOf(bytes: Uint8Array): ArrayBuffer {
  return Uint8Array.from(bytes).buffer;
}

function broken(what: string): ShoalError {
  return new ShoalError('INTERNAL', `snapshot of the store can't be read: a page of tasks: ${what}`);
}

const DIGIT = 2 ** 16;

/** Rows processed before yielding to the event loop: a few milliseconds of work. */
const STEP_ROWS = 2 ** 17;

/** Row numbers, and the key of each row at the same position. */
interface Keyed {
  readonly rows: Uint32Array;
  readonly keys: Float64Array;
}

/**
 * Sorts rows by a non-negative integer key (radix sort), yielding between steps. The sort is stable. Each key is read once,
 * because rows are far apart in memory.
 */
export function* sortRows(rows: Uint32Array, keyOf: (row: number) => number): Generator<void, Uint32Array> {
  const keys = new Float64Array(rows.length);
  let largest = 0;
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) keys[at] = keyOf(rows[at] as number);
    for (let at = from; at < to; at++) largest = Math.max(largest, keys[at] as number);
    yield;
  }
  let sorted: Keyed = { rows, keys };
  for (let scale = 1; scale <= largest; scale *= DIGIT) sorted = yield* sortedByDigit(sorted, scale);
  return sorted.rows;
}

function* sortedByDigit({ rows, keys }: Keyed, scale: number): Generator<void, Keyed> {
  const digitAt = (at: number): number => ((keys[at] as number) / scale) & (DIGIT - 1);
  const places = new Uint32Array(DIGIT + 1);
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) (places[digitAt(at) + 1] as number) += 1;
    yield;
  }
  for (let digit = 1; digit <= DIGIT; digit++) (places[digit] as number) += places[digit - 1] as number;
  const sorted = { rows: new Uint32Array(rows.length), keys: new Float64Array(rows.length) };
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) {
      const place = (places[digitAt(at)] as number)++;
      sorted.rows[place] = rows[at] as number;
      sorted.keys[place] = keys[at] as number;
    }
    yield;
  }
  return sorted;
}

function* stepsOf({ length }: Uint32Array): Generator<[from: number, to: number]> {
  for (let from = 0; from < length; from += STEP_ROWS) yield [from, Math.min(from + STEP_ROWS, length)];
}
