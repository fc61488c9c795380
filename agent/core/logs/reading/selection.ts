import type { LogOpts, LogRecord } from '../../engine.ts';
import type { ParsedRecord } from '../format.ts';
import { stampOfNs } from '../kept/stamps.ts';
import type { LineCounts } from './tail-count.ts';

/** dockerd cuts lines into parts of this size, too. */
const LINE_BYTES_MAX = 16 * 1024;

export interface ReadOpts extends LogOpts {
  /** Records for which this returns false are left out, and do not count for `tail`. */
  readonly accepts?: (record: LogRecord) => boolean;
}

/**
 * Selects records in the order of dockerd (daemon/logger/loggerutils/logfile.go): the tail of both streams, from its first line
 * that is not before `since`, up to the first line after `until`, and of those the wanted streams. A line has the time of its end.
 */
export class Selection {
  /** A record after `until` was seen. */
  isOver = false;
  readonly #opts: ReadOpts;
  readonly #skip: LineCounts;
  readonly #until: string | undefined;
  /** Undefined once it is reached: later records may have earlier times, if the clock was set back. */
  #since: string | undefined;
  /** The parts of unfinished lines, whose end decides whether they are in the range of time. */
  #held: ParsedRecord[] = [];
  readonly #heldBytes = { stdout: 0, stderr: 0 };

  /** `skip` has the number of lines before the tail. */
  constructor(opts: ReadOpts, skip: Readonly<LineCounts>) {
    this.#opts = opts;
    this.#skip = { ...skip };
    [this.#since, this.#until] = [opts.sinceNs, opts.untilNs].map((ns) =>
      ns === undefined ? ns : `${stampOfNs(ns)}Z`,
    );
  }

  select(records: readonly ParsedRecord[]): LogRecord[] {
    const inRange: ParsedRecord[] = [];
    for (const record of records) if (!this.isOver && !this.#skips(record)) this.#add(record, inRange);
    return this.#wanted(inRange);
  }

  /** Returns the unfinished lines at the end of the log. */
  flush(): LogRecord[] {
    return this.isOver || this.#since !== undefined ? [] : this.#wanted(this.#held.splice(0));
  }

  #wanted(records: readonly ParsedRecord[]): LogRecord[] {
    const { stdout, stderr, accepts } = this.#opts;
    return records.filter(
      (record) => (record.stream === 'stdout' ? stdout : stderr) && (accepts?.(record) ?? true),
    );
  }

  #skips(record: ParsedRecord): boolean {
    if (this.#skip[record.stream] === 0) return false;
    if (record.full && (this.#opts.accepts?.(record) ?? true)) this.#skip[record.stream] -= 1;
    return true;
  }

  #add(record: ParsedRecord, inRange: ParsedRecord[]): void {
    if (this.#since !== undefined) {
      if (record.at < this.#since) return this.#hold(record, []);
      this.#since = undefined;
      if (this.#until === undefined) inRange.push(...this.#held.splice(0));
    }
    if (this.#until === undefined) inRange.push(record);
    else if (record.at > this.#until) this.isOver = true;
    else this.#hold(record, inRange);
  }

  /** Holds a record back until its line ends, and then moves the line to `ended`. */
  #hold(record: ParsedRecord, ended: ParsedRecord[]): void {
    const { stream, full, data } = record;
    // An empty part counts, too, so that the number of parts has a bound.
    const bytes = this.#heldBytes[stream] + Math.max(1, data.length);
    if (!full && bytes < LINE_BYTES_MAX && !this.#opts.cutsLines) {
      this.#heldBytes[stream] = bytes;
      // A view would keep its whole piece of the file in memory.
      this.#held.push({ ...record, data: Buffer.from(data) });
      return;
    }
    if (this.#heldBytes[stream] > 0) {
      ended.push(...this.#held.filter((part) => part.stream === stream));
      this.#held = this.#held.filter((part) => part.stream !== stream);
      this.#heldBytes[stream] = 0;
    }
    ended.push(record);
  }
}
