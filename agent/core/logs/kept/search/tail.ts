import { release } from '../log-file.ts';
import { copyOf, EARLIEST, firstStampIn, later, type Stamp } from '../stamps.ts';
import { planReading } from './blocks.ts';
import type { Cursor, Listing } from './cursor.ts';
import type { LineFilter } from './line-filter.ts';
import { type Line, LineParser } from './line-parser.ts';

/** Logs are read backwards in windows that double up to this many blocks. Each window costs one block more. */
const WINDOW_BLOCKS_MAX = 32;

export interface TailQuery {
  readonly count: number;
  readonly since: Stamp;
  /** Such lines are returned in a later round, and do not count. */
  readonly isLate: (at: Stamp) => boolean;
  readonly accepts: LineFilter;
}

/** Where the last lines begin: at a time, after some lines that have the same time. */
export interface TailStart {
  readonly since: Stamp;
  readonly skipped: number;
}

interface ScannedLog extends Listing {
  readonly cursor: Cursor;
  /** The time of the latest selected line, by the index of its block. */
  readonly latest: Map<number, Stamp>;
}

/** Moves the cursors to the last lines of all logs together. Keeps only their times, and pauses after each block. */
export function* seekTail(cursors: readonly Cursor[], query: TailQuery): Generator<undefined, TailStart> {
  const newest = new NewestTimes(query.count, query.since);
  const logs: ScannedLog[] = [];
  for (const cursor of cursors) {
    const log = { ...(yield* cursor.list()), cursor, latest: new Map<number, Stamp>() };
    logs.push(log);
    let end = query.count === 0 ? 0 : log.wanted.length;
    for (let size = 1; end > 0; size = Math.min(2 * size, WINDOW_BLOCKS_MAX)) {
      const start = Math.max(0, end - size);
      const first = yield* scanWindow(log, log.wanted.slice(start, end), query, newest);
      end = first !== undefined && newest.isFull && first < newest.trim().since ? 0 : start;
    }
    yield;
  }
  const start = newest.trim();
  for (const { cursor, blocks, wanted, latest } of logs) {
    const from = wanted.findIndex(
      (index) => latest.has(index) && (latest.get(index) as Stamp) >= start.since,
    );
    cursor.begin({ blocks, wanted: from < 0 ? [] : wanted.slice(from) }, start.since);
  }
  return start;
}

/** Notes the selected lines that end in some blocks. Returns the time of their first record. */
function* scanWindow(
  { cursor, blocks, latest }: ScannedLog,
  indexes: readonly number[],
  { accepts, isLate }: TailQuery,
  newest: NewestTimes,
): Generator<undefined, Stamp | undefined> {
  const parser = new LineParser();
  const isSelected = (line: Line): boolean => newest.wants(line.at) && accepts(line);
  let first: Stamp | undefined;
  for (const block of planReading(blocks, indexes)) {
    const bytes = cursor.log.read(block);
    const lines = parser.pushBlock(block, bytes, block.isLeadIn ? () => false : isSelected);
    if (block.index === blocks.length - 1 && cursor.flushes) lines.push(...parser.flush().filter(isSelected));
    newest.add(lines.filter(({ at }) => !isLate(at)));
    if (lines.length > 0)
      latest.set(block.index, copyOf(lines.reduce((all, { at }) => later(all, at), EARLIEST)));
    if (!block.isLeadIn) first ??= firstStampIn(bytes);
    release(bytes);
    yield;
  }
  return first;
}

/** Counts lines by their time, and forgets those that cannot be among the newest. */
class NewestTimes {
  readonly #count: number;
  readonly #lines = new Map<Stamp, number>();
  #total = 0;
  #since: Stamp;

  constructor(count: number, since: Stamp) {
    this.#count = count;
    this.#since = since;
  }

  get isFull(): boolean {
    return this.#total >= this.#count;
  }

  wants(at: Stamp): boolean {
    return at >= this.#since;
  }

  add(lines: readonly Line[]): void {
    for (const { at } of lines) {
      const known = this.#lines.get(at);
      this.#lines.set(known === undefined ? copyOf(at) : at, (known ?? 0) + 1);
    }
    this.#total += lines.length;
    if (this.#lines.size > 2 * this.#count) this.trim();
  }

  trim(): TailStart {
    if (!this.isFull) return { since: this.#since, skipped: 0 };
    for (const [at, lines] of [...this.#lines].sort(([a], [b]) => (a < b ? -1 : 1))) {
      this.#since = at;
      if (this.#total - lines < this.#count) break;
      this.#total -= lines;
      this.#lines.delete(at);
    }
    return { since: this.#since, skipped: this.#total - this.#count };
  }
}
