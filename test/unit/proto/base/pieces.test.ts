import test from 'ava';
import { bufferRing, piecesOf } from '#proto/base/pieces.ts';

function textsOf(...chunks: string[]): Promise<string[]> {
  const buffers = chunks.map((chunk) => Buffer.from(chunk));
  return Array.fromAsync(piecesOf(buffers, bufferRing(1, 3)), String);
}

test('pieces: short chunks are joined, long ones are split, and no piece is empty', async (t) => {
  t.deepEqual(await textsOf('a', '', 'bcdefgh', 'i', 'j'), ['abc', 'def', 'ghi', 'j']);
  t.deepEqual(await textsOf('abc'), ['abc']);
  t.deepEqual(await textsOf(''), []);
});

test('buffer ring: a buffer is handed out again only after all others', (t) => {
  const next = bufferRing(2, 8);
  const [first, second] = [next(), next()];
  t.not(first, second);
  t.is(next(), first);
  t.is(next(), second);
});
