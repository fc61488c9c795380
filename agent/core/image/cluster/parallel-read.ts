import { messageOf, ShoalError } from '#proto/base/errors.ts';

/** Reads `length` bytes of a blob from byte `offset`, always from the same node. */
export type RangeReader = (offset: number, length: number, signal: AbortSignal) => AsyncIterable<Uint8Array>;

export interface ByteRange {
  readonly from: number;
  /** End of the range, exclusive. */
  readonly to: number;
}

/**
 * Size of the pieces assigned to nodes. Small, so that a piece assigned to a slow node delays the whole read only briefly.
 */
const PIECE_BYTES = 2 * 1024 * 1024;
/** Maximum number of pieces in memory: those being read and those waiting for an earlier piece. */
const BUFFERED_PIECES_MAX = 6;

/**
 * Reads a range of a blob from several nodes in parallel and returns its bytes in order. If a node fails, the others
 * take over its pieces. UNAVAILABLE if all nodes fail.
 */
export async function* readInParallel(
  readers: readonly RangeReader[],
  range: ByteRange,
  signal?: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const stop = new AbortController();
  const within = signal ? AbortSignal.any([signal, stop.signal]) : stop.signal;
  const pieces = new PieceQueue(range, readers.length);
  within.addEventListener('abort', () => pieces.wake(), { once: true });
  const work = readers.map((reader) => fetchPieces(reader, pieces, within));
  try {
    for (let index = 0; index < pieces.count; index++) yield* await pieces.take(index, within);
  } finally {
    stop.abort(new Error('the reader has stopped'));
    await Promise.all(work);
  }
}

/** Reads pieces from one node until all are assigned or the node fails. */
async function fetchPieces(reader: RangeReader, pieces: PieceQueue, signal: AbortSignal): Promise<void> {
  let index: number | undefined;
  try {
    for (;;) {
      index = await pieces.assign(signal);
      if (index === undefined) return;
      const { from, to } = pieces.rangeOf(index);
      pieces.put(index, await readExactly(reader(from, to - from, signal), to - from));
    }
  } catch (error) {
    pieces.readerFailed(index, error);
  }
}

async function readExactly(chunks: AsyncIterable<Uint8Array>, length: number): Promise<Uint8Array[]> {
  const parts: Uint8Array[] = [];
  let left = length;
  for await (const chunk of chunks) {
    // A faulty node may send more than `length`.
    parts.push(chunk.subarray(0, left));
    left -= chunk.length;
    if (left <= 0) return parts;
  }
  throw new ShoalError('UNAVAILABLE', `unexpected EOF: ${left} bytes are missing`);
}

/** Assigns the pieces of a range to nodes and returns them in order. */
class PieceQueue {
  readonly count: number;
  readonly #range: ByteRange;
  readonly #retries: number[] = [];
  readonly #fetched = new Map<number, Uint8Array[]>();
  #activeReaders: number;
  #failure: unknown;
  #assigned = 0;
  #taken = 0;
  #changed = Promise.withResolvers<void>();

  constructor(range: ByteRange, readers: number) {
    this.#range = range;
    this.#activeReaders = readers;
    this.count = Math.ceil((range.to - range.from) / PIECE_BYTES);
  }

  rangeOf(index: number): ByteRange {
    const from = this.#range.from + index * PIECE_BYTES;
    return { from, to: Math.min(from + PIECE_BYTES, this.#range.to) };
  }

  wake(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }

  /** Returns the next piece to read, after waiting for buffer space; undefined if no piece is left. */
  async assign(signal: AbortSignal): Promise<number | undefined> {
    for (;;) {
      signal.throwIfAborted();
      const again = this.#retries.shift();
      if (again !== undefined) return again;
      if (this.#assigned < Math.min(this.count, this.#taken + BUFFERED_PIECES_MAX)) return this.#assigned++;
      if (this.#taken === this.count) return undefined;
      await this.#changed.promise;
    }
  }

  put(index: number, parts: Uint8Array[]): void {
    this.#fetched.set(index, parts);
    this.wake();
  }

  /** A node has failed. Another node reads the piece it was working on. */
  readerFailed(index: number | undefined, failure: unknown): void {
    if (index !== undefined) this.#retries.push(index);
    this.#failure = failure;
    this.#activeReaders -= 1;
    this.wake();
  }

  /** Waits for a piece and returns its content. Pieces must be taken in order. */
  async take(index: number, signal: AbortSignal): Promise<Uint8Array[]> {
    for (;;) {
      signal.throwIfAborted();
      const parts = this.#fetched.get(index);
      if (parts) {
        this.#fetched.delete(index);
        this.#taken = index + 1;
        this.wake();
        return parts;
      }
      if (this.#activeReaders === 0) {
        throw new ShoalError(
          'UNAVAILABLE',
          `no node can send the rest of the blob: ${messageOf(this.#failure)}`,
        );
      }
      await this.#changed.promise;
    }
  }
}
