import { type FileHandle, open, rm } from 'node:fs/promises';
import { bufferRing, piecesOf } from '#proto/base/pieces.ts';
import { freeingBuffers } from '../memory.ts';

/** Each write wakes another thread, which takes longer than copying a chunk of a request. */
const WRITE_BYTES = 1024 * 1024;

/**
 * Writes a stream to a new file, which the caller removes, also after a failure. Receives the next piece during each write.
 * `beforeWrite` gets the size of each piece, and may throw.
 */
export async function writeStreamTo(
  file: string,
  chunks: AsyncIterable<Uint8Array>,
  beforeWrite: (bytes: number) => void,
): Promise<void> {
  // Closing waits for a write that is still running.
  await using handle = await open(file, 'wx', 0o600);
  let written = Promise.resolve();
  for await (const piece of piecesOf(freeingBuffers(chunks), bufferRing(2, WRITE_BYTES))) {
    await written;
    beforeWrite(piece.length);
    written = writeAll(handle, piece);
    written.catch(() => undefined);
  }
  await written;
}

/** One system call as a rule, where `writeFile` would make one for each 512 KiB. */
async function writeAll(handle: FileHandle, piece: Buffer): Promise<void> {
  for (let at = 0; at < piece.length;) at += (await handle.write(piece, at)).bytesWritten;
}

/** Removes a file if it exists, without waiting until the kernel has freed its pages: that happens at the last close. */
export async function removeLargeFile(file: string): Promise<void> {
  const handle = await open(file).catch(() => undefined);
  try {
    await rm(file, { force: true });
  } finally {
    handle?.close().catch(() => undefined);
  }
}
