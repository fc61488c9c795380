import { createHash, type Hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { pipeline } from 'node:stream';
import { constants, createGzip, createZstdCompress } from 'node:zlib';
import { piecesOf } from '#proto/base/pieces.ts';
import { startWriteback } from '../../linux/files/writeback.ts';
import { countStreamed } from '../../linux/memory.ts';
import { gzipped } from './gzip.ts';
import type { JobContext, PackResult } from './job-context.ts';

export type LayerCompression = 'gzip' | 'zstd' | 'uncompressed';

export interface CompressArgs {
  /** Path of an archive, compressed or not. */
  readonly archive: string;
  readonly target: string;
  /** Default: gzip. */
  readonly compression?: LayerCompression;
  /** Default: the fastest, because the user waits for it, and most layers travel only a local network. */
  readonly level?: number;
  /** Later modification times are clamped to this one, in seconds since the epoch. */
  readonly mtimeMax?: number;
}

const CHUNK_BYTES = 240 * 1024;
/** The disk gets a large blob while it is packed, so that the sync at its end has little left to wait for. */
const WRITEBACK_EVERY_BYTES = 16 * 1024 * 1024;

/**
 * Writes chunks to a compressed file and returns the digests of the compressed and the uncompressed content. Chunks need to
 * be valid only until the next one is requested. Synchronous writes: call it on a worker thread.
 */
export async function compressTo(
  target: string,
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
  context: JobContext,
  compression: Partial<CompressArgs> = {},
): Promise<PackResult> {
  const [plain, packed] = [createHash('sha256'), createHash('sha256')];
  await using file = await open(target, 'w');
  let [size, writtenBack] = [0, 0];
  for await (const parts of compressed(hashed(chunks, plain, context), compression)) {
    for (const part of parts) {
      writeFileSync(file.fd, part);
      packed.update(part);
      size += part.length;
    }
    if (size - writtenBack < WRITEBACK_EVERY_BYTES) continue;
    startWriteback(file.fd);
    writtenBack = size;
  }
  return { diffId: `sha256:${plain.digest('hex')}`, digest: `sha256:${packed.digest('hex')}`, size };
}

async function* compressed(
  chunks: AsyncIterable<Buffer>,
  { compression = 'gzip', level }: Partial<CompressArgs>,
): AsyncGenerator<readonly Buffer[], void> {
  if (compression === 'gzip' && level === undefined) return yield* gzipped(chunks);
  // A compression stream keeps a reference to each chunk that it is given.
  const pieces = piecesOf(chunks, () => Buffer.allocUnsafe(CHUNK_BYTES));
  const params = level === undefined ? {} : { [constants.ZSTD_c_compressionLevel]: level };
  const compressor = (): NodeJS.ReadWriteStream =>
    compression === 'zstd'
      ? createZstdCompress({ chunkSize: CHUNK_BYTES, params })
      : createGzip({ chunkSize: CHUNK_BYTES, level });
  const output = compression === 'uncompressed' ? pieces : pipeline(pieces, compressor(), () => undefined);
  for await (const part of output as AsyncIterable<Buffer>) yield [part];
}

async function* hashed(
  chunks: Iterable<Buffer> | AsyncIterable<Buffer>,
  hash: Hash,
  context: JobContext,
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    context.check();
    hash.update(chunk);
    countStreamed(chunk.length);
    yield chunk;
  }
}
