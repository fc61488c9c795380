import { ID_WORDS, packId, unpackId } from './packed-id.ts';
import type { RowOrder } from './sorted-index.ts';

/*
 * The fixed-size fields of all tasks in typed arrays, which the garbage collector does not scan. The arrays are allocated in
 * pages, so that growing copies nothing. The fields of a row are adjacent, because rows are mostly read in random order and
 * a cache miss costs more than processing the row.
 */

const PAGE_BITS = 12;
const PAGE_ROWS = 2 ** PAGE_BITS;
const PAGE_MASK = PAGE_ROWS - 1;

/** Offsets in a row, in 32-bit words. The id comes first. */
const SERVICE = ID_WORDS;
const NODE = 6;
const BODY = 7;
const STATE = 8;
const DESIRED = 9;
/** These two are doubles. */
const SPEC_VERSION = 10;
const SLOT = 12;
const ROW_WORDS = 14;

/** A scratch row: a search writes its values into this row and compares it with the others. */
export const PROBE_ROW = 0;

/** A table of task rows addressed by number. Removed rows are reused. */
export class Columns {
  /** Each page as 32-bit words and, over the same memory, as doubles. */
  readonly #words: Uint32Array[] = [];
  readonly #doubles: Float64Array[] = [];
  readonly #free: number[] = [];
  #made = 0;

  constructor() {
    // Reserves row 0 as PROBE_ROW.
    this.add();
  }

  /** Allocates a row. Its columns hold old values until they are set. */
  add(): number {
    const freed = this.#free.pop();
    if (freed !== undefined) return freed;
    if (this.#made % PAGE_ROWS === 0) {
      const page = new Uint32Array(PAGE_ROWS * ROW_WORDS);
      this.#words.push(page);
      this.#doubles.push(new Float64Array(page.buffer));
    }
    return this.#made++;
  }

  remove(row: number): void {
    this.#free.push(row);
  }

  id(row: number): string {
    return unpackId(this.#page(row), startOf(row));
  }

  /** Sets the id of a row. Returns false if the text is not a valid id; the row then holds an arbitrary id. */
  setId(row: number, id: string): boolean {
    return packId(id, this.#page(row), startOf(row));
  }

  /** Copies the packed id of a row into `into`. */
  copyId(row: number, into: Uint32Array, at: number): void {
    copyWords(this.#page(row), startOf(row), into, at);
  }

  setIdWords(row: number, from: Uint32Array, at: number): void {
    copyWords(from, at, this.#page(row), startOf(row));
  }

  /** Returns the id of the service in the string table. */
  service(row: number): number {
    return this.#word(row, SERVICE);
  }

  setService(row: number, name: number): void {
    this.#setWord(row, SERVICE, name);
  }

  /** Returns the id of the node in the string table; 0 if the task has no node. */
  node(row: number): number {
    return this.#word(row, NODE);
  }

  setNode(row: number, name: number): void {
    this.#setWord(row, NODE, name);
  }

  specVersion(row: number): number {
    return this.#double(row, SPEC_VERSION);
  }

  setSpecVersion(row: number, version: number): void {
    this.#setDouble(row, SPEC_VERSION, version);
  }

  slot(row: number): number {
    return this.#double(row, SLOT);
  }

  setSlot(row: number, slot: number): void {
    this.#setDouble(row, SLOT, slot);
  }

  state(row: number): number {
    return this.#word(row, STATE);
  }

  setState(row: number, state: number): void {
    this.#setWord(row, STATE, state);
  }

  desired(row: number): number {
    return this.#word(row, DESIRED);
  }

  setDesired(row: number, desired: number): void {
    this.#setWord(row, DESIRED, desired);
  }

  /** Returns the slab block of the task's body: the encoded fields that have no column. */
  body(row: number): number {
    return this.#word(row, BODY);
  }

  setBody(row: number, block: number): void {
    this.#setWord(row, BODY, block);
  }

  /** Compares ids in the order of their text. */
  readonly compareIds = (a: number, b: number): number => {
    for (let word = 0; word < ID_WORDS; word++) {
      const difference = this.#word(a, word) - this.#word(b, word);
      if (difference !== 0) return difference;
    }
    return 0;
  };

  /** Compares by slot, then task id. */
  readonly compareBySlot = (a: number, b: number): number =>
    this.slot(a) - this.slot(b) || this.compareIds(a, b);

  readonly byId: RowOrder = { key: (row) => this.#word(row, 0), compare: this.compareIds };
  /** By service, then slot, then task id. */
  readonly bySlot: RowOrder = { key: (row) => this.service(row), compare: this.compareBySlot };
  /** By node, then row number. Comparing row numbers is cheap, because it reads no row. */
  readonly byNode: RowOrder = { key: (row) => this.node(row), compare: compareNumbers };

  #page(row: number): Uint32Array {
    return this.#words[row >> PAGE_BITS] as Uint32Array;
  }

  #word(row: number, offset: number): number {
    return this.#page(row)[startOf(row) + offset] as number;
  }

  #setWord(row: number, offset: number, value: number): void {
    this.#page(row)[startOf(row) + offset] = value;
  }

  #double(row: number, offset: number): number {
    return (this.#doubles[row >> PAGE_BITS] as Float64Array)[(startOf(row) + offset) >> 1] as number;
  }

  #setDouble(row: number, offset: number, value: number): void {
    (this.#doubles[row >> PAGE_BITS] as Float64Array)[(startOf(row) + offset) >> 1] = value;
  }
}

/** Returns the position of a row in its page, in words. */
function startOf(row: number): number {
  return (row & PAGE_MASK) * ROW_WORDS;
}

function compareNumbers(a: number, b: number): number {
  return a - b;
}

function copyWords(from: Uint32Array, at: number, into: Uint32Array, intoAt: number): void {
  for (let word = 0; word < ID_WORDS; word++) into[intoAt + word] = from[at + word] as number;
}
