import { promisify } from 'node:util';
import { constants, crc32, deflateRaw, zstdCompressSync } from 'node:zlib';
import { bufferRing, piecesOf } from '#proto/base/pieces.ts';

/*
 * Writes one gzip member (RFC 1952) from pieces that are deflated independently, as pigz does. So several CPUs share the
 * work, and a piece that would not shrink is stored: deflate is slowest with such data.
 */

const PIECE_BYTES = 512 * 1024;
/** Pieces in work at a time. Node has four threads for these and for the file operations of the whole daemon. */
const PIECES_MAX = 3;
/** No name, no time; the fastest level, on Unix. */
const HEADER = Buffer.from([0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 4, 3]);
/** A final block without content (RFC 1951, section 3.2.6). */
const LAST_BLOCK = Buffer.from([3, 0]);
const STORED_BYTES_MAX = 0xffff;

const SAMPLES = 16;
const SAMPLE_BYTES = 1024;
/** A piece is stored if its samples keep this share of their size. */
const STORED_FROM_RATIO = 0.98;

const deflate = promisify(deflateRaw);

/**
 * Yields the gzip form of the chunks, in lists of parts that are valid until the next list is requested. The result depends
 * only on the bytes, not on their division into chunks. Level 1 is the fastest.
 */
export async function* gzipped(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[], void> {
  const working: Promise<Buffer[]>[] = [];
  let [checksum, size] = [0, 0];
  yield [HEADER];
  for await (const piece of piecesOf(chunks, bufferRing(PIECES_MAX, PIECE_BYTES))) {
    const blocks = blocksOf(piece);
    // The iteration may end before it waits for this piece.
    blocks.catch(() => undefined);
    checksum = crc32(piece, checksum);
    size += piece.length;
    if (working.push(blocks) === PIECES_MAX) yield await (working.shift() as Promise<Buffer[]>);
  }
  for (const blocks of working) yield await blocks;
  const trailer = Buffer.alloc(8);
  trailer.writeUInt32LE(checksum, 0);
  trailer.writeUInt32LE(size % 2 ** 32, 4);
  yield [LAST_BLOCK, trailer];
}

/** Returns deflate blocks that end at a byte boundary, and are not final. */
async function blocksOf(piece: Buffer): Promise<Buffer[]> {
  if (!isCompressible(piece)) return storedBlocks(piece);
  return [await deflate(piece, { level: 1, finishFlush: constants.Z_SYNC_FLUSH, chunkSize: PIECE_BYTES })];
}

/** Tries samples from all over the piece with zstd, which needs next to no time for random bytes. */
function isCompressible(piece: Buffer): boolean {
  if (piece.length < PIECE_BYTES) return true;
  const starts = Array.from({ length: SAMPLES }, (_, index) => (index * PIECE_BYTES) / SAMPLES);
  const sample = Buffer.concat(starts.map((start) => piece.subarray(start, start + SAMPLE_BYTES)));
  const params = { [constants.ZSTD_c_compressionLevel]: 1 };
  const { length } = zstdCompressSync(sample, { params, pledgedSrcSize: sample.length });
  return length < sample.length * STORED_FROM_RATIO;
}

/** RFC 1951, section 3.2.4. */
function storedBlocks(piece: Buffer): Buffer[] {
  const parts: Buffer[] = [];
  for (let at = 0; at < piece.length; at += STORED_BYTES_MAX) {
    const content = piece.subarray(at, at + STORED_BYTES_MAX);
    const header = Buffer.alloc(5);
    header.writeUInt16LE(content.length, 1);
    header.writeUInt16LE(STORED_BYTES_MAX - content.length, 3);
    parts.push(header, content);
  }
  return parts;
}
