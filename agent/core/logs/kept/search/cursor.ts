import type { LineConditions } from '#proto/types/log-search.ts';
import { release } from '../log-file.ts';
import { EARLIEST, LATEST, type Span, type Stamp } from '../stamps.ts';
import type { LoggedTask } from '../tasks.ts';
import { type Block, indexesIn, type PlannedBlock, planReading } from './blocks.ts';
import { LineContext } from './context.ts';
import type { LineFilter } from './line-filter.ts';
import { type Line, LineParser } from './line-parser.ts';
import type { TaskLog } from './task-log.ts';

export interface CursorOpts {
  readonly query: LineConditions & { readonly follow: boolean };
  readonly matches: LineFilter;
  /** No line of the task is older. */
  readonly first: Stamp;
  readonly range: Span;
  /** Replaces the beginning of the range for what is written after the log was listed. */
  readonly newSince: Stamp;
}

/** The blocks of a log, and the indexes of those to read. */
export interface Listing {
  readonly blocks: readonly Block[];
  readonly wanted: readonly number[];
}

/** Reads the selected lines of one task forwards, one block at a time. */
export class Cursor {
  readonly task: LoggedTask;
  readonly log: TaskLog;
  readonly #opts: CursorOpts;
  readonly #parser = new LineParser();
  #context: LineContext;
  #since: Stamp;
  /** The blocks that are still to be read; the next is the last. */
  #plan: PlannedBlock[] | undefined;
  #reachesEnd = false;
  /** The lines that were read and not taken; the oldest is the last. */
  #lines: Line[] = [];

  constructor(task: LoggedTask, log: TaskLog, opts: CursorOpts) {
    this.task = task;
    this.log = log;
    this.#opts = opts;
    this.#context = new LineContext(opts.query);
    this.#since = opts.range.earliest;
  }

  /** No line that is still to be taken is older, unless the clock was set back. */
  get bound(): Stamp {
    return this.#lines.at(-1)?.at ?? (this.#parser.last === EARLIEST ? this.#opts.first : this.#parser.last);
  }

  /** Whether a line without a newline is returned at the end of the log, instead of waiting for its rest. */
  get flushes(): boolean {
    return !this.#opts.query.follow || !this.log.isRunning;
  }

  /** Lists the log for `begin`. Only the first call is complete. */
  *list(): Generator<undefined, Listing> {
    const { range } = this.#opts;
    const blocks = yield* this.log.newBlocks(range.earliest !== EARLIEST || range.latest !== LATEST);
    return { blocks, wanted: indexesIn(blocks, range) };
  }

  /** Chooses the first blocks to read. Without this call, they are all those of the range. */
  begin({ blocks, wanted }: Listing, since = this.#since): void {
    this.#since = since;
    this.#plan = planReading(blocks, this.#opts.query.follow ? [...wanted, blocks.length] : wanted).reverse();
    this.#reachesEnd = this.#opts.query.follow || wanted.at(-1) === blocks.length - 1;
  }

  take(): Line | undefined {
    return this.#lines.pop();
  }

  /** Reads the next block. Returns false at the end of the log. */
  *readMore(): Generator<undefined, boolean> {
    if (this.#plan === undefined) this.begin(yield* this.list());
    if (this.#plan?.length === 0 && this.#opts.query.follow) {
      const blocks = yield* this.log.newBlocks(false);
      if (blocks.length > 0) this.begin({ blocks, wanted: [...blocks.keys()] }, this.#opts.newSince);
    }
    const block = this.#plan?.pop();
    const lines = block ? this.#linesIn(block) : this.#unfinishedLines();
    this.#lines = lines.filter(({ at }) => at <= this.#opts.range.latest).reverse();
    return block !== undefined || this.#lines.length > 0;
  }

  readonly #accepts: LineFilter = (line) =>
    line.at >= this.#since && line.at <= this.#opts.range.latest && this.#opts.matches(line);

  #linesIn(block: PlannedBlock): Line[] {
    if (block.isAfterGap) this.#context = new LineContext(this.#opts.query);
    const accepts = block.isLeadIn ? () => false : this.#accepts;
    const bytes = this.log.read(block);
    const lines = this.#parser.pushBlock(block, bytes, this.#context.isWanted ? () => true : accepts);
    release(bytes);
    return this.#context.isWanted ? this.#context.select(lines, accepts) : lines;
  }

  #unfinishedLines(): Line[] {
    return this.#reachesEnd && this.flushes ? this.#context.select(this.#parser.flush(), this.#accepts) : [];
  }
}
