import type { LogRecord } from '../../engine.ts';
import type { ParsedRecord } from '../format.ts';

type Stream = LogRecord['stream'];
/** Line counts per stream. They are separate because parts of one line can interleave with the other stream. */
export type LineCounts = Record<Stream, number>;

const STREAMS = 2;

/** Counts the lines of a log backwards from its end, until the last `tail` ones are whole. */
export class TailCount {
  readonly #tail: number;
  #kept = 0;
  /** The streams of the oldest kept lines, oldest first. An unfinished line that is found later takes the place of one. */
  #oldest: Stream[] = [];
  readonly #skip: LineCounts = { stdout: 0, stderr: 0 };
  readonly #isSeen = { stdout: false, stderr: false };
  /** The streams that end within a line, the newest first. */
  readonly #unfinished: Stream[] = [];

  constructor(tail: number) {
    this.#tail = tail;
  }

  /** Whether enough lines have ended. Their beginnings may still be further back. */
  get hasEnough(): boolean {
    return this.#kept === this.#tail;
  }

  /** Counts the record before those that were added. Returns true if it may belong to the tail. */
  add({ stream, full }: ParsedRecord): boolean {
    if (!full && !this.#isSeen[stream]) this.#unfinished.push(stream);
    this.#isSeen[stream] = true;
    if (!full) return this.#skip[stream] === 0;
    if (this.hasEnough) {
      this.#skip[stream] += 1;
      return false;
    }
    this.#kept += 1;
    if (this.#tail - this.#kept < STREAMS) this.#oldest = [stream, ...this.#oldest];
    return true;
  }

  /** Returns the number of added lines before the tail. With `follow`, an unfinished line is new output, and does not count. */
  skipped(follow: boolean): LineCounts {
    const unfinished = follow ? [] : this.#unfinished;
    const surplus = Math.max(0, this.#kept + unfinished.length - this.#tail);
    const skip = { ...this.#skip };
    for (const stream of [...this.#oldest, ...unfinished.toReversed()].slice(0, surplus)) skip[stream] += 1;
    return skip;
  }
}
