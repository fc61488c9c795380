import type { Readable, Writable } from 'node:stream';
import { countStreamed } from '../../core/linux/memory.ts';

/* A socket to a helper breaks when the helper ends. These functions ignore that, because its exit code tells more. */

/** With one more read of 64 KiB, a batch stays below the 256 KiB from which the daemon's malloc(3) maps new pages. */
const BATCH_BYTES = 160 * 1024;
/** The socket, the batch, protobufjs and grpc-js each copy the data into a new buffer. */
const COPIES = 4;

/** Yields a socket's data with flow control. Joins what one turn of the event loop has read, because each message has a fixed cost. */
export async function* batchesOf(socket: Readable): AsyncGenerator<Buffer, void, undefined> {
  const batch: Buffer[] = [];
  let bytes = 0;
  let wake = (): void => undefined;
  socket.once('close', () => wake());
  socket.on('data', (chunk: Buffer) => {
    if (batch.push(chunk) === 1) setImmediate(wake);
    bytes += chunk.length;
    if (bytes >= BATCH_BYTES) socket.pause();
  });
  while (batch.length > 0 || !socket.destroyed) {
    if (batch.length === 0) {
      await new Promise<void>((resolve) => (wake = resolve));
      continue;
    }
    const data = Buffer.concat(batch.splice(0));
    bytes = 0;
    socket.resume();
    yield data;
    countStreamed(data.length, COPIES);
  }
}

/** Resolves when the kernel has taken the data, so that a slow helper slows the sender down. */
export async function writeTo(socket: Writable, data: Uint8Array): Promise<void> {
  await new Promise((resolve) => socket.write(data, resolve));
  countStreamed(data.length, COPIES);
}
