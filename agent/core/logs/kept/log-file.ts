import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { firstStampIn, STAMP_CHARS, type Stamp, stampOfMs } from './stamps.ts';

/** Files are cut into blocks at multiples of this size, also within a record. A search holds one block for each task. */
export const BLOCK_BYTES = 256 * 1024;

/**
 * Frees the memory of a block that `readFrom` has returned. The garbage collector would first let about 64 MiB of them gather in
 * each thread.
 */
export function release({ buffer }: Uint8Array): void {
  (buffer as ArrayBuffer).transfer(0);
}

/** Returns the bytes of a file from an offset to the end of its block, if it has them. */
export type ReadFrom = (offset: number) => Buffer | undefined;

/** Returns the bytes between two offsets, up to the first that is missing. They can be released. */
export function readRange(read: ReadFrom, start: number, end: number): Buffer {
  const bytes = Buffer.allocUnsafeSlow(end - start);
  let filled = 0;
  while (filled < bytes.length) {
    const part = read(start + filled);
    if (!part?.length) break;
    filled += part.copy(bytes, filled);
    release(part);
  }
  return bytes.subarray(0, filled);
}

/** An open file of conmon. Its calls are synchronous. */
export class LogFile implements Disposable {
  readonly #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Returns undefined if the file is missing. */
  static open(path: string): LogFile | undefined {
    try {
      return new LogFile(openSync(path, 'r'));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  get size(): number {
    return fstatSync(this.#fd).size;
  }

  /**
   * Returns the time of the first record, which identifies the file among those of its task wherever it is moved. Undefined
   * while the file has no record.
   */
  name(): Stamp | undefined {
    const head = this.#read(0, STAMP_CHARS);
    if (head.length < STAMP_CHARS) return undefined;
    // After a power loss, a file may begin with zeros.
    return firstStampIn(head) ?? stampOfMs(fstatSync(this.#fd).birthtimeMs);
  }

  /** Returns the bytes from an offset to the end of its block. */
  readFrom(offset: number): Buffer {
    return this.#read(
      offset,
      Math.max(0, Math.min(this.size - offset, BLOCK_BYTES - (offset % BLOCK_BYTES))),
    );
  }

  #read(offset: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafeSlow(length);
    return bytes.subarray(0, readSync(this.#fd, bytes, 0, length, offset));
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}
