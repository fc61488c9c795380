import { createHash, type Hash } from 'node:crypto';
import { createWriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { PassThrough, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createGzip, createZstdCompress } from 'node:zlib';
import { countStreamed } from '../../linux/memory.ts';
import type { JobContext, PackResult } from './job-context.ts';

export type LayerCompression = 'gzip' | 'zstd' | 'uncompressed';

export interface CompressArgs {
  /** Path of an archive, compressed or not. */
  readonly archive: string;
  readonly target: string;
  /** Default: gzip. */
  readonly compression?: LayerCompression;
  /** Default: the fastest. */
  readonly level?: number;
  /** Later modification times are clamped to this one, in seconds since the epoch. */
  readonly mtimeMax?: number;
}

/** The fastest compression level: the user waits for the compression, and most layers travel only a local network. */
const GZIP = { level: 1, chunkSize: 256 * 1024 } as const;

function compressorOf({ compression, level }: Partial<CompressArgs>): Transform {
  if (compression === 'uncompressed') return new PassThrough();
  if (compression !== 'zstd') return createGzip({ ...GZIP, ...(level !== undefined && { level }) });
  const params = level === undefined ? {} : { [constants.ZSTD_c_compressionLevel]: level };
  return createZstdCompress({ chunkSize: GZIP.chunkSize, params });
}

/** Writes chunks to a compressed file and returns the digests of the compressed and the uncompressed content. */
export async function compressTo(
  target: string,
  chunks: AsyncIterable<Buffer>,
  context: JobContext,
  compression: Partial<CompressArgs> = {},
): Promise<PackResult> {
  const plain = createHash('sha256');
  const packed = createHash('sha256');
  await pipeline(
    hashed(chunks, plain, context),
    compressorOf(compression),
    (output: AsyncIterable<Buffer>) => hashed(output, packed, context),
    createWriteStream(target),
  );
  const { size } = await stat(target);
  return { diffId: `sha256:${plain.digest('hex')}`, digest: `sha256:${packed.digest('hex')}`, size };
}

async function* hashed(
  chunks: AsyncIterable<Buffer>,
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

/** Size of the pieces that are compressed. An archive of small files consists of many short chunks. */
const PIECE_BYTES = 256 * 1024;

/**
 * Copies chunks into new buffers of equal size. The archive reader reuses its buffer, but the compression stream keeps a
 * reference to each chunk that it is given.
 */
async function* copied(chunks: Iterable<Buffer>): AsyncGenerator<Buffer> {
  let piece = Buffer.allocUnsafe(PIECE_BYTES);
  let used = 0;
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const length = chunk.copy(piece, used, at);
      at += length;
      used += length;
      if (used < PIECE_BYTES) continue;
      yield piece;
      piece = Buffer.allocUnsafe(PIECE_BYTES);
      used = 0;
    }
  }
  if (used > 0) yield piece.subarray(0, used);
}

/** Compresses an archive to a layer blob. Chunks need to be valid only until the next one is requested. */
export function packChunks(
  target: string,
  chunks: Iterable<Buffer>,
  context: JobContext,
): Promise<PackResult> {
  return compressTo(target, copied(chunks), context);
}
