import { Readable } from 'node:stream';
import { constants, zstdCompressSync } from 'node:zlib';
import test from 'ava';
import { splitAtFrames } from '#agent/core/image/jobs/zstd-frames.ts';

const SKIPPABLE = Buffer.from([0x5a, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3]);
const FRAMES = [
  SKIPPABLE,
  zstdCompressSync(''),
  zstdCompressSync('short', { params: { [constants.ZSTD_c_checksumFlag]: 1 } }),
  zstdCompressSync(Buffer.alloc(400_000)),
  zstdCompressSync('a'.repeat(300), { pledgedSrcSize: 300 }),
  Buffer.from([0x50, 0x2a, 0x4d, 0x18, 0, 0, 0, 0]),
];
const STREAM = Buffer.concat(FRAMES);
const ENDS = FRAMES.map((_frame, index) => Buffer.concat(FRAMES.slice(0, index + 1)).length);

async function split(stream: Buffer, chunkBytes: number): Promise<Buffer[]> {
  const chunks: Buffer[] = [];
  for (let at = 0; at < stream.length; at += chunkBytes) chunks.push(stream.subarray(at, at + chunkBytes));
  return await Array.fromAsync(splitAtFrames(Readable.from(chunks)));
}

test('zstd frames: each frame ends a chunk, however the stream arrives', async (t) => {
  t.deepEqual(await split(STREAM, STREAM.length), FRAMES);
  for (const chunkBytes of [1, 2, 3, 5, 7, 16]) {
    const chunks = await split(STREAM, chunkBytes);
    const ends = chunks.map((_chunk, index) => Buffer.concat(chunks.slice(0, index + 1)).length);
    t.deepEqual(Buffer.concat(chunks), STREAM);
    t.true(ENDS.every((end) => ends.includes(end)));
  }
});

test('zstd frames: a stream that ends within a frame or goes on with other data is refused', async (t) => {
  for (let length = 1; length < STREAM.length; length++) {
    if (ENDS.includes(length)) continue;
    await t.throwsAsync(split(STREAM.subarray(0, length), 64), { message: 'unexpected end of file' });
  }
  await t.throwsAsync(split(Buffer.concat([STREAM, Buffer.from('other')]), 64), { message: /other data/ });
});
