import { open } from 'node:fs/promises';
import { ShoalError } from '#proto/base/errors.ts';

const READ_BYTES = 256 * 1024;

/** The content of a blob while it is transferred. */
export interface BlobChunks extends AsyncIterable<Uint8Array> {
  /** True if the content comes directly from a registry, not from another node. */
  readonly isFromOrigin?: boolean;
}

type State = 'from origin' | 'not readable' | 'complete';

/**
 * A blob that is being downloaded. Peers may read it during the download, but only while it comes from a registry: two
 * nodes that each read from the other would wait forever.
 */
export class PartialBlob {
  readonly #file: string;
  readonly #waiting = new Set<() => void>();
  #size = 0;
  #state: State = 'not readable';

  constructor(file: string) {
    this.#file = file;
  }

  get isReadable(): boolean {
    return this.#state === 'from origin';
  }

  transferStarted({ isFromOrigin }: BlobChunks): void {
    this.#setState(isFromOrigin === true ? 'from origin' : 'not readable');
  }

  /** The current transfer ended before the blob was complete. */
  transferStopped(): void {
    if (this.isReadable) this.#setState('not readable');
  }

  /** The blob is complete and matches its digest. */
  complete(): void {
    this.#setState('complete');
  }

  /** Reports the current size of the file, in bytes. */
  bytesWritten(size: number): void {
    this.#size = size;
    this.#wake();
  }

  #setState(state: State): void {
    this.#state = state;
    this.#wake();
  }

  #wake(): void {
    for (const wake of this.#waiting) wake();
    this.#waiting.clear();
  }

  /** Streams the blob from byte `offset` while it is downloaded. UNAVAILABLE if the download stops. */
  async *follow(offset: number, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    // The open file stays readable when the blob is renamed or deleted.
    await using handle = await open(this.#file, 'r');
    for (let at = offset; ;) {
      signal?.throwIfAborted();
      const length = Math.min(READ_BYTES, this.#size - at);
      if (length > 0) {
        const { bytesRead, buffer } = await handle.read(Buffer.allocUnsafe(length), 0, length, at);
        yield buffer.subarray(0, bytesRead);
        at += bytesRead;
      } else if (this.#state === 'complete') return;
      else if (!this.isReadable)
        throw new ShoalError('UNAVAILABLE', 'the download on this node stopped before the blob was complete');
      else await this.#nextChange(signal);
    }
  }

  async #nextChange(signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    this.#waiting.add(wake);
    signal?.addEventListener('abort', wake, { once: true });
    await promise;
    signal?.removeEventListener('abort', wake);
    this.#waiting.delete(wake);
  }
}
