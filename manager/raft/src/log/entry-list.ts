import { type Entry, EntryType } from '../types.ts';

/** Overhead counted for each entry in addition to its data, so that byte limits also bound the number of empty entries. */
const ENTRY_OVERHEAD_BYTES = 16;

/**
 * Dropped entries leave unused slots at the start of the array. To keep dropping cheap, the slots are removed only when
 * there are more than this many and they fill over half of the array.
 */
const DROPPED_MAX = 1024;

/** Replaces a dropped entry, so that its data can be collected. */
const DROPPED: Entry = { type: EntryType.Normal, term: 0, index: 0, data: new Uint8Array() };

/** Size of an entry, as counted by all limits of this package. */
export function entryBytes(entry: Entry): number {
  return entry.data.length + ENTRY_OVERHEAD_BYTES;
}

/** Total size of entries, as counted by entryBytes. */
export function entriesBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entryBytes(entry);
  return bytes;
}

/** Size of the data alone, as counted by the limit on proposals. An entry without data counts as 0. */
export function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.length;
  return bytes;
}

/** Entries with consecutive indices, cheap to extend at the end and to drop at either end. */
export class EntryList {
  #entries: Entry[] = [];
  /** Position in #entries of the first entry in the list. */
  #head = 0;
  /** Index of the first entry; if the list is empty, the index that the next entry will get. */
  #offset: number;

  constructor(offset: number) {
    this.#offset = offset;
  }

  get offset(): number {
    return this.#offset;
  }

  get length(): number {
    return this.#entries.length - this.#head;
  }

  /** The index after the last entry. */
  get end(): number {
    return this.#offset + this.length;
  }

  at(index: number): Entry | undefined {
    return index < this.#offset ? undefined : this.#entries[index - this.#offset + this.#head];
  }

  /** Adds entries that start at `end`. */
  extend(entries: readonly Entry[]): void {
    for (const entry of entries) this.#entries.push(entry);
  }

  /** Drops the entries from `index` on. */
  truncate(index: number): void {
    this.#entries.length = Math.max(this.#head, index - this.#offset + this.#head);
  }

  /** Drops the entries before `index`, which lies within the list or right after it. */
  dropBefore(index: number): void {
    const dropped = this.#head;
    this.#head += index - this.#offset;
    this.#offset = index;
    this.#entries.fill(DROPPED, dropped, this.#head);
    if (this.#head === this.#entries.length) this.reset(index);
    else if (this.#head > DROPPED_MAX && this.#head * 2 > this.#entries.length) {
      this.#entries.splice(0, this.#head);
      this.#head = 0;
    }
  }

  /** Empties the list; the next entry has index `offset`. */
  reset(offset: number): void {
    this.#entries = [];
    this.#head = 0;
    this.#offset = offset;
  }

  /** Returns the entries lo <= index < hi, up to `bytesMax` bytes but at least one entry. The caller may keep the array. */
  slice(lo: number, hi: number, bytesMax: number): Entry[] {
    const shift = this.#head - this.#offset;
    let end = lo + shift;
    let bytes = 0;
    while (end < hi + shift) {
      bytes += entryBytes(this.#entries[end] as Entry);
      if (bytes > bytesMax && end > lo + shift) break;
      end += 1;
    }
    return this.#entries.slice(lo + shift, end);
  }
}
