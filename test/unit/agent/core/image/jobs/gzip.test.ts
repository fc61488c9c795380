import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { gzipped } from '#agent/core/image/jobs/gzip.ts';

const PIECE_BYTES = 512 * 1024;
const NOISE = createHash('shake128', { outputLength: 4 * PIECE_BYTES }).digest();
const TEXT = Buffer.alloc(4 * PIECE_BYTES, 'a line of text\n');

async function gzip(content: Buffer, chunkBytes = 100_000): Promise<Buffer> {
  const chunks = Array.from({ length: Math.ceil(content.length / chunkBytes) }, (_, index) =>
    content.subarray(index * chunkBytes, (index + 1) * chunkBytes),
  );
  const copies = await Array.fromAsync(gzipped(Readable.from(chunks)), (parts) => Buffer.concat(parts));
  return Buffer.concat(copies);
}

test('gzip: contents that end at, before and after the end of a piece come back unchanged', async (t) => {
  for (const source of [NOISE, TEXT])
    for (const size of [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, source.length]) {
      const content = source.subarray(0, size);
      t.true(gunzipSync(await gzip(content)).equals(content), `${size} bytes`);
    }
});

test('gzip: mixed content shrinks by its text, whatever its chunks, and the program gzip reads it', async (t) => {
  const content = Buffer.concat([TEXT, NOISE, TEXT.subarray(1)]);
  const packed = await gzip(content);
  t.true(packed.length < NOISE.length * 1.05);
  t.true(packed.equals(await gzip(content, 3 * PIECE_BYTES + 7)));
  t.true(execFileSync('gzip', ['-dc'], { input: packed, maxBuffer: content.length }).equals(content));
});

test('gzip: random bytes are stored in the largest blocks, without an attempt to deflate them', async (t) => {
  const packed = await gzip(NOISE);
  t.deepEqual([...packed.subarray(10, 15)], [0, 0xff, 0xff, 0, 0]);
});
