import { closeSync, createReadStream, openSync, readSync } from 'node:fs';
import { pipeline } from 'node:stream';
import { createGunzip, createZstdDecompress } from 'node:zlib';
import { invalid } from '#proto/base/errors.ts';
import { type DecompressProgram, decompressWith } from '../../linux/files/decompress.ts';
import { isZstd, splitAtFrames } from './zstd-frames.ts';

export type Compression = 'none' | 'gzip' | 'zstd' | DecompressProgram;

/** Magic bytes of each compression format except zstd, which has several magic numbers. */
const MAGIC: readonly (readonly [Compression, Buffer])[] = [
  ['gzip', Buffer.from([0x1f, 0x8b])],
  ['bzip2', Buffer.from('BZh')],
  ['xz', Buffer.from([0xfd, 0x37, 0x7a, 0x58, 0x5a, 0x00])],
];
const MAGIC_BYTES_MAX = 6;
/** Less than the 256 KiB from which the daemon's malloc(3) maps new pages for each buffer. */
const CHUNK_BYTES = 240 * 1024;

/** Detects the compression format of a file from its first bytes. */
function compressionOf(path: string): Compression {
  const head = Buffer.alloc(MAGIC_BYTES_MAX);
  const fd = openSync(path, 'r');
  try {
    readSync(fd, head, 0, MAGIC_BYTES_MAX, 0);
  } finally {
    closeSync(fd);
  }
  return compressionIn(head);
}

/** Detects the compression format of content from its first bytes. */
export function compressionIn(head: Buffer): Compression {
  if (isZstd(head)) return 'zstd';
  return MAGIC.find(([, magic]) => head.subarray(0, magic.length).equals(magic))?.[0] ?? 'none';
}

/**
 * Reads a file and decompresses it if necessary, with all its frames, members or streams. INVALID_ARGUMENT if it is
 * damaged or truncated. `onRead` receives the number of compressed bytes of each read. Each chunk is valid until the next
 * one is requested. May block: never use it on the daemon's main thread.
 */
export async function* decompressed(
  path: string,
  onRead?: (bytes: number) => void,
): AsyncGenerator<Buffer, void> {
  const compression = compressionOf(path);
  if (compression === 'xz' || compression === 'bzip2') return yield* decompressWith(compression, path);
  if (compression === 'none') return yield* plainChunks(path, onRead);
  const file = createReadStream(path, { highWaterMark: CHUNK_BYTES });
  if (onRead) file.on('data', (chunk) => onRead(chunk.length));
  const opts = { chunkSize: CHUNK_BYTES };
  const stream =
    compression === 'gzip'
      ? pipeline(file, createGunzip(opts), () => undefined)
      : pipeline(splitAtFrames(file), createZstdDecompress(opts), () => undefined);
  try {
    yield* stream as AsyncIterable<Buffer>;
  } catch (error) {
    throw invalid(`${compression}: ${(error as Error).message}`, { cause: error });
  } finally {
    file.destroy();
  }
}

/** Reads a file as it is, with synchronous calls. Each chunk is valid until the next one is requested. */
export function* plainChunks(path: string, onRead?: (bytes: number) => void): Generator<Buffer, void> {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  const fd = openSync(path, 'r');
  try {
    for (let length = readSync(fd, buffer); length > 0; length = readSync(fd, buffer)) {
      onRead?.(length);
      yield buffer.subarray(0, length);
    }
  } finally {
    closeSync(fd);
  }
}
