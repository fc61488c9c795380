import { release } from '../log-file.ts';
import { copyOf, firstStampIn, type Stamp } from '../stamps.ts';
import type { LineFilter } from './line-filter.ts';
import { type Line, LineParser } from './line-parser.ts';
import { type Block, leadInOf, type TaskLog } from './task-log.ts';

/** Logs are read backwards in windows that double up to this many blocks. Each window costs one block more. */
const WINDOW_BLOCKS_MAX = 32;

export interface TailQuery {
  /** At least 1. */
  readonly count: number;
  readonly since: Stamp;
  readonly isLate: (at: Stamp) => boolean;
  readonly accepts: LineFilter;
  readonly flushes: (log: TaskLog) => boolean;
}

/** Where the last lines begin: at a time, after some lines that have the same time. */
export interface TailStart {
  readonly since: Stamp;
  readonly skipped: number;
}

/** Finds where the last lines of all logs together begin. Keeps only their times, and pauses after each block. */
export function* findTailStart(logs: readonly TaskLog[], query: TailQuery): Generator<undefined, TailStart> {
  const newest = new NewestTimes(query.count, query.since);
  for (const log of logs) {
    const blocks = log.blocks();
    // A log whose last block is not late needs no bisection.
    const isEarly = (at: Stamp): boolean => !query.isLate(at);
    const isWhole = log.countEarly(blocks.slice(-1), isEarly, true) === 1;
    let end = isWhole ? blocks.length : log.countEarly(blocks, isEarly, true);
    for (let size = 1; end > 0; size = Math.min(2 * size, WINDOW_BLOCKS_MAX)) {
      const start = Math.max(0, end - size);
      const first = yield* scanWindow(log, blocks, { start, end }, query, newest);
      end = first !== undefined && first < newest.trim().since ? 0 : start;
    }
  }
  return newest.trim();
}

/** Notes the selected lines that end in some blocks. Returns the time of their first record. */
function* scanWindow(
  log: TaskLog,
  blocks: readonly Block[],
  { start, end }: { readonly start: number; readonly end: number },
  { accepts, isLate, flushes }: TailQuery,
  newest: NewestTimes,
): Generator<undefined, Stamp | undefined> {
  const parser = new LineParser();
  const isSelected = (line: Line): boolean => newest.wants(line.at) && !isLate(line.at) && accepts(line);
  let first: Stamp | undefined;
  for (let index = leadInOf(blocks, start); index < end; index++) {
    const position = blocks[index] as Block;
    const { bytes } = log.read(position);
    if (position.offset === 0) parser.beginFile();
    newest.add(parser.push(bytes, index < start ? () => false : isSelected));
    if (index >= start) first ??= firstStampIn(bytes);
    release(bytes);
    yield;
  }
  if (end === blocks.length && flushes(log)) newest.add(parser.flush().filter(isSelected));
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
    if (this.#total < this.#count) return { since: this.#since, skipped: 0 };
    for (const [at, lines] of [...this.#lines].sort(([a], [b]) => (a < b ? -1 : 1))) {
      this.#since = at;
      if (this.#total - lines < this.#count) break;
      this.#total -= lines;
      this.#lines.delete(at);
    }
    return { since: this.#since, skipped: this.#total - this.#count };
  }
}
