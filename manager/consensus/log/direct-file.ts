import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';

/*
 * Durable writes that bypass the page cache (O_DIRECT, O_DSYNC). One system call replaces a write and a sync, which
 * saves a third of the kernel's work, and on disks that support it (FUA) a flush of the whole cache. The kernel
 * requires memory aligned to the disk's sector size. Node does not expose the address of a buffer, so the alignment is
 * found by trying reads.
 */

/** Larger writes go through the page cache: its overhead is small compared with the time that such a write takes. */
const BYTES_MAX = 256 * 1024;
/** Alignment of file offsets and lengths. Also the largest memory alignment that the kernel may require. */
const BLOCK_BYTES = 4096;
/** Buffers are allocated with this alignment, so the search for an aligned offset advances in steps of this size. */
const STEP_BYTES = 16;

/**
 * This thread's bounce buffer: data is copied into an aligned part of it before it is written. `alignedAt` is the aligned
 * offset that was found for the previous file, and is tried first.
 */
let bounce: Buffer | undefined;
let alignedAt = 0;

/** A second file descriptor of an open file, for direct writes. */
export class DirectFile {
  readonly #handle: number;
  readonly #aligned: Buffer;

  /**
   * Reopens the file of `handle` for direct writes. The file must hold at least one block. Returns undefined if the file
   * system doesn't support direct writes.
   */
  static of(handle: number): DirectFile | undefined {
    const direct = openDirect(handle);
    if (direct === undefined) return undefined;
    bounce ??= Buffer.allocUnsafeSlow(BYTES_MAX + BLOCK_BYTES);
    const from = alignedStart(direct, bounce);
    if (from === undefined) {
      closeSync(direct);
      return undefined;
    }
    alignedAt = from;
    return new DirectFile(direct, bounce.subarray(from, from + BYTES_MAX));
  }

  private constructor(handle: number, aligned: Buffer) {
    this.#handle = handle;
    this.#aligned = aligned;
  }

  /** Returns true once the bytes are durable. On false, the caller must write all of them through the page cache. */
  write(bytes: Uint8Array, at: number): boolean {
    const { length } = bytes;
    if (length > BYTES_MAX || length % BLOCK_BYTES !== 0 || at % BLOCK_BYTES !== 0) return false;
    this.#aligned.set(bytes);
    for (let done = 0; done < length;) {
      const count = this.#writeSome(this.#aligned.subarray(done, length), at + done);
      // After a partial block the write can't continue: the caller writes everything again through the page cache.
      if (count === 0 || count % BLOCK_BYTES !== 0) return false;
      done += count;
    }
    return true;
  }

  /** Returns the bytes written; 0 if the file system rejects direct writes after all. */
  #writeSome(bytes: Buffer, at: number): number {
    try {
      return writeSync(this.#handle, bytes, 0, bytes.length, at);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EINVAL') return 0;
      throw error;
    }
  }

  close(): void {
    closeSync(this.#handle);
  }
}

function openDirect(handle: number): number | undefined {
  try {
    return openSync(`/proc/self/fd/${handle}`, constants.O_RDWR | constants.O_DIRECT | constants.O_DSYNC);
  } catch {
    return undefined;
  }
}

/** Returns the first offset in `buffer` that the kernel accepts for direct reads, and so for writes. */
function alignedStart(handle: number, buffer: Buffer): number | undefined {
  if (canRead(handle, buffer, alignedAt)) return alignedAt;
  for (let from = 0; from < BLOCK_BYTES; from += STEP_BYTES) if (canRead(handle, buffer, from)) return from;
  return undefined;
}

function canRead(handle: number, buffer: Buffer, from: number): boolean {
  try {
    return readSync(handle, buffer, from, BLOCK_BYTES, 0) === BLOCK_BYTES;
  } catch {
    return false;
  }
}
