import type { LogItem } from './log-items.ts';

/**
 * Minimum distance between two marks of the LogIndex. Bounds both the memory of the index and the bytes that must be read to
 * reach an entry.
 */
const MARK_EVERY_BYTES = 64 * 1024;

/** Position of a record in the log. */
export interface RecordPosition {
  /** Number of the segment file. */
  readonly segment: number;
  readonly at: number;
  /** Offset of the next record. */
  readonly end: number;
  readonly sequence: number;
}

/**
 * A mark: the position of a record on disk, and the index of the first entry in that record. `bytesBefore` counts the bytes
 * of all earlier records that this LogIndex has seen.
 */
export interface IndexMark {
  readonly index: number;
  readonly segment: number;
  readonly at: number;
  readonly sequence: number;
  readonly bytesBefore: number;
}

/**
 * A sparse index of the log on disk. To find an entry, read forward from the last mark at or before its index: the current
 * version of the entry is in the same segment, possibly after overwritten versions.
 */
export class LogIndex {
  #marks: IndexMark[] = [];
  #bytes = 0;
  /** Highest entry index so far. */
  #lastIndex = 0;

  /** Adds a record. Must be called in the order of writing. */
  record({ segment, at, end, sequence }: RecordPosition, items: readonly LogItem[]): void {
    let lowest = Number.POSITIVE_INFINITY;
    let highest = 0;
    for (const item of items) {
      if (item.kind === 'restart') this.#restart(item.index);
      if (item.kind !== 'entry') continue;
      lowest = Math.min(lowest, item.entry.index);
      highest = item.entry.index;
    }
    if (highest > 0) {
      this.#note({ index: lowest, segment, at, sequence, bytesBefore: this.#bytes });
      this.#lastIndex = highest;
    }
    this.#bytes += end - at;
  }

  /** Returns the mark from which to read an entry; undefined if the log no longer holds it. */
  find(index: number): IndexMark | undefined {
    return this.#marks[this.#position(index)];
  }

  /** Returns the lowest entry index from which the log up to `index` takes at most `bytes`; `index` if there is none. */
  firstWithin(index: number, bytes: number): number {
    const border = this.find(index);
    if (border === undefined) return index;
    const first = this.#marks.find(({ bytesBefore }) => bytesBefore >= border.bytesBefore - bytes);
    return Math.min(index, first?.index ?? index);
  }

  /** Drops the marks of the segments before `segment`, which were deleted. */
  forgetBefore(segment: number): void {
    const first = this.#marks.findIndex((mark) => mark.segment >= segment);
    this.#marks = first === -1 ? [] : this.#marks.slice(first);
  }

  #restart(index: number): void {
    this.#marks = [];
    this.#lastIndex = index;
  }

  #note(mark: IndexMark): void {
    if (mark.index <= this.#lastIndex) this.#marks.length = this.#position(mark.index - 1) + 1;
    const last = this.#marks.at(-1);
    const isNear = last?.segment === mark.segment && mark.bytesBefore - last.bytesBefore < MARK_EVERY_BYTES;
    if (!isNear) this.#marks.push(mark);
  }

  /** Position of the last mark at or before an entry; -1 if there is none. */
  #position(index: number): number {
    let [low, high] = [0, this.#marks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#marks[middle] as IndexMark).index <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
