import type { Stats } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type ParsedRecord, parseRecords } from '../format.ts';
import { STAMP_CHARS } from '../kept/stamps.ts';

const NEWLINE = 0x0a;
const PIECE_BYTES = 64 * 1024;
/** No record is this long, but a power loss may leave any number of zeros. Such a line is read in parts. */
const PIECE_BYTES_MAX = 1024 * 1024;

/** Whole lines of a file. */
export interface Piece {
  readonly start: number;
  readonly bytes: Buffer;
}

/** An open file of a log, and its read position. */
export class OpenLog {
  /** From the time at which the file was opened. */
  readonly stats: Stats;
  position = 0;
  /** Time of the last record that `records` has read. */
  lastAt: string | undefined;
  readonly #handle: FileHandle;
  readonly #path: string;

  private constructor(path: string, handle: FileHandle, stats: Stats) {
    this.#path = path;
    this.#handle = handle;
    this.stats = stats;
  }

  /** Returns undefined if the file is missing. */
  static async open(path: string): Promise<OpenLog | undefined> {
    let handle: FileHandle | undefined;
    try {
      handle = await open(path, 'r');
      return new OpenLog(path, handle, await handle.stat());
    } catch (error) {
      await handle?.close();
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  /** Yields the records between the read position and `end`, or the end of the file. */
  async *records(end = Infinity): AsyncGenerator<ParsedRecord[]> {
    for (;;) {
      const { bytes } = await this.pieceFrom(this.position, end);
      if (bytes.length === 0) return;
      this.position += bytes.length;
      const records = parseRecords(bytes);
      this.lastAt = records.at(-1)?.at ?? this.lastAt;
      yield records;
    }
  }

  /** Returns the lines that begin at `start`. There are none if no line ends before `end`. */
  async pieceFrom(start: number, end: number, size = PIECE_BYTES): Promise<Piece> {
    const read = await this.#read(start, Math.min(size, end - start));
    const bytes = read.subarray(0, read.lastIndexOf(NEWLINE) + 1);
    if (bytes.length > 0 || read.length < size) return { start, bytes };
    return size < PIECE_BYTES_MAX ? await this.pieceFrom(start, end, 2 * size) : { start, bytes: read };
  }

  /** Returns the lines before `end`, back to `floor` at most. A line begins at `floor`. */
  async pieceBefore(end: number, floor: number, size = PIECE_BYTES): Promise<Piece> {
    const start = Math.max(floor, end - size);
    const read = await this.#read(start, end - start);
    if (start === floor || size >= PIECE_BYTES_MAX) return { start, bytes: read };
    const cut = read.indexOf(NEWLINE) + 1;
    if (cut === 0 || cut === read.length) return await this.pieceBefore(end, floor, 2 * size);
    return { start: start + cut, bytes: read.subarray(cut) };
  }

  async firstTime(): Promise<string> {
    for await (const [first] of new OpenLog(this.#path, this.#handle, this.stats).records())
      if (first !== undefined) return first.at;
    return '';
  }

  /** Returns a name that stays when the file grows or is rotated, and changes when it is emptied and written again. */
  async identity(): Promise<string> {
    const head = await this.#read(0, STAMP_CHARS);
    return `${dirname(this.#path)} ${this.stats.ino} ${head.toString('latin1')}`;
  }

  /** Whether the file ended within a record when it was opened. */
  async isTruncated(): Promise<boolean> {
    const { size } = this.stats;
    return size > 0 && (await this.#read(size - 1, 1))[0] !== NEWLINE;
  }

  close(): Promise<void> {
    return this.#handle.close();
  }

  async #read(position: number, length: number): Promise<Buffer> {
    if (length <= 0) return Buffer.alloc(0);
    const { buffer, bytesRead } = await this.#handle.read(Buffer.allocUnsafe(length), 0, length, position);
    // The reads of hundreds of requests may end in one iteration of the event loop.
    if (bytesRead >= PIECE_BYTES) await yieldToEventLoop();
    return buffer.subarray(0, bytesRead);
  }
}
