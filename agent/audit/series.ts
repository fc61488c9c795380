import { createReadStream } from 'node:fs';
import { appendFile, mkdir, open, readdir, readFile, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { tryReserve } from '../core/linux/files/allocate.ts';
import { ignoreMissing } from '../core/linux/files/maybe-read.ts';

export interface SeriesOpts {
  readonly folder: string;
  readonly name: string;
  readonly fileBytesMax: number;
  readonly filesMax: number;
}

interface FilePosition {
  readonly file: number;
  readonly offset: number;
}

/** Lines in the files `NAME-000001.jsonl`, `NAME-000002.jsonl` and so on. No file is renamed, so readers need no lock. */
export class Series {
  readonly #opts: SeriesOpts;
  /** The file that is written; undefined before the first write, and after a failed one. */
  #last: { readonly number: number; readonly bytes: number } | undefined;
  readonly #unsynced = new Set<number>();

  constructor(opts: SeriesOpts) {
    this.#opts = opts;
  }

  /**
   * Appends lines of ASCII, and deletes the oldest files beyond the limit. Returns how many of the lines the disk has taken.
   * Calls must not overlap.
   */
  async append(lines: readonly string[]): Promise<number> {
    const text = `${lines.join('\n')}\n`;
    const last = this.#last;
    this.#last = undefined;
    const { number, bytes } = last ?? (await this.#resume());
    const isFull = bytes > 0 && bytes + text.length > this.#opts.fileBytesMax;
    const next = isFull ? { number: number + 1, bytes: text.length } : { number, bytes: bytes + text.length };
    await using file = await open(this.#pathOf(next.number), 'a', 0o600);
    // The file gets all its space at once, so it can still grow when the disk is full.
    if (next.number !== last?.number) tryReserve(file.fd, this.#opts.fileBytesMax);
    const { bytesWritten } = await file.write(text);
    this.#unsynced.add(next.number);
    // A line that lacks only its end counts, because the next write adds that.
    if (bytesWritten < text.length) return text.slice(0, bytesWritten + 1).split('\n').length - 1;
    this.#last = next;
    // After the write: on a full disk, old records are worth more than an empty file. The next new file tries again.
    if (isFull) await this.#prune().catch(() => undefined);
    return lines.length;
  }

  /** Makes the appended lines survive a loss of power. Must not overlap with `append`. */
  async sync(): Promise<void> {
    for (const number of this.#unsynced) {
      await using file = await open(this.#pathOf(number)).catch(ignoreMissing);
      await file?.datasync();
      this.#unsynced.delete(number);
    }
  }

  /** Yields the lines of each file, beginning with the newest file. */
  async *files(): AsyncGenerator<string[]> {
    for (const number of (await this.#numbers()).reverse())
      yield ((await readFile(this.#pathOf(number), 'utf8').catch(ignoreMissing)) ?? '').split('\n');
  }

  /** Returns the end of the newest file; undefined if there is none. */
  async end(): Promise<FilePosition | undefined> {
    const file = (await this.#numbers()).at(-1);
    return file === undefined ? undefined : { file, offset: await this.#sizeOf(file) };
  }

  /** Yields the bytes from a position on. */
  async *after(
    from: FilePosition = { file: 0, offset: 0 },
  ): AsyncGenerator<FilePosition & { readonly data: Buffer }> {
    for (const file of (await this.#numbers()).filter((number) => number >= from.file)) {
      let offset = file === from.file ? from.offset : 0;
      if ((await this.#sizeOf(file)) <= offset) continue;
      for await (const data of createReadStream(this.#pathOf(file), {
        start: offset,
      }) as AsyncIterable<Buffer>) {
        yield { file, offset, data };
        offset += data.length;
      }
    }
  }

  /** Adds bytes that `after` of the original has yielded, as far as they continue this copy. Calls must not overlap. */
  async extend({ file, offset }: FilePosition, data: Uint8Array): Promise<void> {
    const end = (await this.end()) ?? { file: 0, offset: 0 };
    const known = (file === end.file ? end.offset : 0) - offset;
    if (file < end.file || known < 0 || known >= data.length) return;
    await appendFile(this.#pathOf(file), data.subarray(known), { mode: 0o600 });
    if (file > end.file) await this.#prune();
  }

  async #sizeOf(number: number): Promise<number> {
    return (await stat(this.#pathOf(number)).catch(ignoreMissing))?.size ?? 0;
  }

  /** Finds the newest file, and ends its last line if a crash or a full disk has cut it off. */
  async #resume(): Promise<{ number: number; bytes: number }> {
    await mkdir(this.#opts.folder, { recursive: true, mode: 0o700 });
    const number = (await this.#numbers()).at(-1) ?? 1;
    const path = this.#pathOf(number);
    const size = await this.#sizeOf(number);
    if (size === 0 || (await readFile(path)).at(-1) === NEWLINE) return { number, bytes: size };
    await appendFile(path, '\n');
    return { number, bytes: size + 1 };
  }

  async #prune(): Promise<void> {
    for (const number of (await this.#numbers()).slice(0, -this.#opts.filesMax))
      await rm(this.#pathOf(number), { force: true });
  }

  async #numbers(): Promise<number[]> {
    const pattern = new RegExp(`^${this.#opts.name}-(\\d{6,})\\.jsonl$`);
    const names = (await readdir(this.#opts.folder).catch(ignoreMissing)) ?? [];
    return names.flatMap((name) => pattern.exec(name)?.slice(1).map(Number) ?? []).sort((a, b) => a - b);
  }

  #pathOf(number: number): string {
    return join(this.#opts.folder, `${this.#opts.name}-${String(number).padStart(6, '0')}.jsonl`);
  }
}

const NEWLINE = 0x0a;
