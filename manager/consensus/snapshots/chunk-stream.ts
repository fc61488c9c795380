import { ShoalError } from '#proto/base/errors.ts';

/*
 * Encodes the chunks of the state machine as one byte stream, which disk and network may split anywhere. Each chunk is
 * preceded by its length (u32).
 */

const LENGTH_BYTES = 4;
/** Small chunks are joined into pieces of about this size. */
const PIECE_BYTES = 256 * 1024;

/**
 * Returns the stream for these chunks, in pieces. Each piece has a buffer of its own, so that it can be transferred to
 * another thread.
 */
export async function* toPieces(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array<ArrayBuffer>, void, undefined> {
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of chunks) {
    const length = new Uint8Array(LENGTH_BYTES);
    new DataView(length.buffer).setUint32(0, chunk.length, true);
    waiting.push(length, chunk);
    bytes += LENGTH_BYTES + chunk.length;
    if (bytes < PIECE_BYTES) continue;
    yield joined(waiting, bytes);
    waiting = [];
    bytes = 0;
  }
  if (bytes > 0) yield joined(waiting, bytes);
}

function joined(buffers: readonly Uint8Array[], bytes: number): Uint8Array<ArrayBuffer> {
  const chunk = new Uint8Array(bytes);
  let at = 0;
  for (const buffer of buffers) {
    chunk.set(buffer, at);
    at += buffer.length;
  }
  return chunk;
}

/** Returns the chunks of a stream. Throws if the stream ends within a chunk. */
export async function* toChunks(
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void, undefined> {
  let buffers: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of pieces) {
    buffers.push(piece);
    bytes += piece.length;
    if (bytes < LENGTH_BYTES || bytes < firstChunkBytes(buffers)) continue;
    let rest = joined(buffers, bytes);
    for (let length = nextLength(rest); length !== undefined; length = nextLength(rest)) {
      yield rest.subarray(LENGTH_BYTES, LENGTH_BYTES + length);
      rest = rest.subarray(LENGTH_BYTES + length);
    }
    buffers = [rest];
    bytes = rest.length;
  }
  if (bytes > 0) throw new ShoalError('INTERNAL', 'the snapshot ends in the middle of a chunk');
}

/** Bytes needed for the first chunk; 0 if its length is not complete in the first piece. */
function firstChunkBytes(buffers: readonly Uint8Array[]): number {
  const first = buffers[0] as Uint8Array;
  return first.length < LENGTH_BYTES ? 0 : LENGTH_BYTES + lengthAt(first);
}

function nextLength(rest: Uint8Array): number | undefined {
  if (rest.length < LENGTH_BYTES) return undefined;
  const length = lengthAt(rest);
  return rest.length < LENGTH_BYTES + length ? undefined : length;
}

function lengthAt(bytes: Uint8Array): number {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength).getUint32(0, true);
}
