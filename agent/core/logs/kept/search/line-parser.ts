import { MIDDLE, SECOND_MIDDLE_FROM, withGapsMarked } from '../../gaps.ts';
import { BLOCK_BYTES } from '../log-file.ts';
import { copyOf, EARLIEST, STAMP_CHARS, type Stamp } from '../stamps.ts';
import type { Block } from './blocks.ts';

const STREAM_AT = MIDDLE.length;
const FLAG_AT = '+00:00 stdout '.length;
const TEXT_AT = '+00:00 stdout F '.length;
const [LETTER_E, LETTER_F] = [0x65, 0x46];

/** A longer line is cut into several. It is well below a block, on which `leadInOf` relies. */
const LINE_BYTES_MAX = BLOCK_BYTES / 2;
/** conmon's records have at most 8 KiB of text; a power loss may leave any number of zeros. */
const RECORD_BYTES_MAX = 64 * 1024;
/** V8 maps fresh memory for each string above 128 KiB. */
const STRING_BYTES = 32 * 1024;

export interface Line {
  /** The time of the line's last part. */
  readonly at: Stamp;
  readonly isStderr: boolean;
  /** One character for each byte, without the newline. */
  readonly bytes: string;
  readonly hasNewline: boolean;
  /** Set in a line that is only the context of a selected one: its own time. It is then sorted by `at` with that line. */
  readonly contextAt?: Stamp;
}

/**
 * Turns the bytes of a log, cut anywhere, into lines. It works on slices of long strings, which is several times faster than
 * the buffer for each record that `parseRecords` makes.
 */
export class LineParser {
  /** The time of the last record. */
  last: Stamp = EARLIEST;
  #rest = '';
  /** The unfinished lines of stdout and stderr. */
  readonly #begun: [Line | undefined, Line | undefined] = [undefined, undefined];

  /** Returns the lines that end in these bytes and pass the filter. */
  push(bytes: Buffer, accepts: (line: Line) => boolean): Line[] {
    const lines: Line[] = [];
    for (let at = 0; at < bytes.length; at += STRING_BYTES)
      this.#parse(bytes.toString('latin1', at, at + STRING_BYTES), accepts, lines);
    this.last = copyOf(this.last);
    return lines;
  }

  /** Like `push`, but first forgets what cannot continue in the block. A line may continue in the next file, but a record cannot. */
  pushBlock(block: Block, bytes: Buffer, accepts: (line: Line) => boolean): Line[] {
    const isAfterGap = block.isAfterGap || bytes.length < block.bytes;
    if (isAfterGap) this.#begun.fill(undefined);
    if (isAfterGap || block.offset === 0) this.#rest = '';
    return this.push(bytes, accepts);
  }

  /** Returns the unfinished lines, and forgets them. */
  flush(): Line[] {
    const lines = this.#begun.filter((line) => line !== undefined);
    this.#begun.fill(undefined);
    return lines.sort((a, b) => (a.at <= b.at ? -1 : 1));
  }

  #parse(text: string, accepts: (line: Line) => boolean, lines: Line[]): void {
    let from = 0;
    for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', from)) {
      const line = this.#add(from === 0 ? this.#rest + text.slice(0, end) : text.slice(from, end));
      if (line !== undefined && accepts(line)) lines.push(line);
      from = end + 1;
    }
    this.#rest = (from === 0 ? this.#rest + text : text.slice(from)).slice(-RECORD_BYTES_MAX);
  }

  #add(written: string): Line | undefined {
    const record = written.includes(MIDDLE, SECOND_MIDDLE_FROM) ? withGapsMarked(written) : written;
    const middle = record.indexOf(MIDDLE);
    if (middle < STAMP_CHARS || record.length < middle + TEXT_AT) return undefined;
    this.last = record.slice(middle - STAMP_CHARS, middle);
    const isStderr = record.charCodeAt(middle + STREAM_AT) === LETTER_E;
    const hasNewline = record.charCodeAt(middle + FLAG_AT) === LETTER_F;
    const stream = isStderr ? 1 : 0;
    const bytes = (this.#begun[stream]?.bytes ?? '') + record.slice(middle + TEXT_AT);
    const line = { at: this.last, isStderr, bytes, hasNewline };
    const isEnded = hasNewline || bytes.length >= LINE_BYTES_MAX;
    this.#begun[stream] = isEnded ? undefined : line;
    return isEnded ? line : undefined;
  }
}

const NOT_ASCII = /[\x80-\xff]/;

/** Decodes a line as UTF-8, without the carriage return that a terminal adds. */
export function textOf({ bytes }: Line): string {
  const text = NOT_ASCII.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes;
  return text.endsWith('\r') ? text.slice(0, -1) : text;
}
