/** Copies chunks of any size into the buffers that `nextBuffer` returns, and yields each when it is full, and the rest. */
export async function* piecesOf(
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  nextBuffer: () => Buffer,
): AsyncGenerator<Buffer, void> {
  let piece = nextBuffer();
  let used = 0;
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const part = chunk.subarray(at, at + piece.length - used);
      piece.set(part, used);
      at += part.length;
      used += part.length;
      if (used < piece.length) continue;
      yield piece;
      piece = nextBuffer();
      used = 0;
    }
  }
  if (used > 0) yield piece.subarray(0, used);
}

/** Returns a function that hands out `count` buffers in turn. Reuse saves the page faults of new memory. */
export function bufferRing(count: number, bytes: number): () => Buffer {
  const buffers = new Map<number, Buffer>();
  let turn = 0;
  return () => buffers.getOrInsertComputed(turn++ % count, () => Buffer.allocUnsafe(bytes));
}
