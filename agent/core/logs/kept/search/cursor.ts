import type { LineConditions } from '#proto/types/log-search.ts';
import { release } from '../log-file.ts';
import { EARLIEST, type Stamp } from '../stamps.ts';
import type { LoggedTask } from '../tasks.ts';
import { LineContext } from './context.ts';
import type { LineFilter } from './line-filter.ts';
import { type Line, LineParser } from './line-parser.ts';
import { type LogPosition, leadInOf, type TaskLog } from './task-log.ts';

/** Reads the selected lines of one task forwards, one block at a time. */
export class Cursor {
  readonly task: LoggedTask;
  readonly log: TaskLog;
  readonly #first: Stamp;
  readonly #context: LineContext;
  #parser = new LineParser();
  #position: LogPosition | undefined;
  /** The lines that were read and not taken; the oldest is the last. */
  #lines: Line[] = [];

  /** No line of the task is older than `first`. */
  constructor(task: LoggedTask, first: Stamp, log: TaskLog, conditions: LineConditions) {
    this.#context = new LineContext(conditions);
    this.task = task;
    this.#first = first;
    this.log = log;
  }

  /** No line that is still to be taken is older. */
  get bound(): Stamp {
    return this.#lines.at(-1)?.at ?? (this.#parser.last === EARLIEST ? this.#first : this.#parser.last);
  }

  take(): Line | undefined {
    return this.#lines.pop();
  }

  /** Reads the next block. Returns false at the end of the log, where it also reads unfinished lines if `flushes`. */
  readMore(since: Stamp, accepts: LineFilter, flushes: boolean): boolean {
    const bytes = this.#nextBytes(since);
    if (bytes === undefined) {
      if (flushes) this.#lines = this.#context.select(this.#parser.flush(), accepts).reverse();
      return this.#lines.length > 0;
    }
    const lines = this.#context.isWanted
      ? this.#context.select(
          this.#parser.push(bytes, () => true),
          accepts,
        )
      : this.#parser.push(bytes, accepts);
    this.#lines = lines.reverse();
    release(bytes);
    return true;
  }

  #nextBytes(since: Stamp): Buffer | undefined {
    const from = this.#position ?? this.#seek(since);
    if (from === undefined) return undefined;
    const { bytes, isCurrent } = this.log.read(from);
    this.#position = { name: from.name, offset: from.offset + bytes.length };
    if (bytes.length > 0) return bytes;
    if (isCurrent) return undefined;
    const next = this.log
      .files()
      .find(({ name, start }) => name > from.name || (name === from.name && start > from.offset));
    if (next === undefined) return undefined;
    // The file may have grown between the read and the appearance of the next one.
    if (this.log.read(from).bytes.length > 0) return bytes;
    if (next.start === 0) this.#parser.beginFile();
    else this.#parser = new LineParser();
    this.#position = { name: next.name, offset: next.start };
    return bytes;
  }

  /** The first wanted line may end in the last block that begins early. */
  #seek(since: Stamp): LogPosition | undefined {
    const blocks = this.log.blocks();
    const early =
      blocks.length > 2 && since > this.#first ? this.log.countEarly(blocks, (at) => at < since, false) : 0;
    return blocks[leadInOf(blocks, early - 1)];
  }
}
