import type { Readable, Writable } from 'node:stream';
import { countStreamed } from '../../core/linux/memory.ts';

/* A socket to a helper breaks when the helper ends. These functions ignore that, because its exit code tells more. */

export async function* chunksOf(socket: Readable): AsyncGenerator<Buffer, void, undefined> {
  try {
    for await (const chunk of socket as AsyncIterable<Buffer>) {
      yield chunk;
      countStreamed(chunk.length);
    }
  } catch {
    // The helper has ended.
  }
}

/** Resolves when the kernel has taken the data, so that a slow helper slows the sender down. */
export async function writeTo(socket: Writable, data: Uint8Array): Promise<void> {
  await new Promise((resolve) => socket.write(data, resolve));
  countStreamed(data.length);
}
