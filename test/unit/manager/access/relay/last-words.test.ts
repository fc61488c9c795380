import test from 'ava';
import { streamFrame } from '#agent/api/containers/frames.ts';
import { withLastWords } from '#manager/access/relay/last-words.ts';
import fc from '#test/support/fast-check.ts';

const LOGS = { line: 'GET /containers/{id}/logs', contentType: 'application/vnd.docker.multiplexed-stream' };

/** Returns all that a client gets of a stream that breaks after these chunks. */
async function received(chunks: readonly Uint8Array[], kind: typeof LOGS): Promise<Buffer> {
  async function* breaking(): AsyncGenerator<Uint8Array> {
    yield* chunks;
    throw new Error('reset');
  }
  const pieces: Buffer[] = [];
  const lost = new Error('lost');
  try {
    for await (const piece of withLastWords(breaking(), kind, () => lost)) pieces.push(Buffer.from(piece));
  } catch (error) {
    if (error === lost) return Buffer.concat(pieces);
  }
  throw new Error('the stream must fail with the explanation');
}

test('broken log: gets an error frame between frames, and nothing within one', async (t) => {
  const report = Buffer.from('\x03\0\0\0\0\0\0\x04lost');
  await fc.assert(
    fc.property(fc.array(fc.uint8Array()), fc.nat(40), fc.nat(200), async (contents, split, cut) => {
      const frames = contents.map((data) => streamFrame('stdout', data));
      const sent = Buffer.concat(frames).subarray(0, cut);
      const ends = [0, ...frames.map((_, at) => Buffer.concat(frames.slice(0, at + 1)).length)];
      t.deepEqual(
        await received([sent.subarray(0, split), sent.subarray(split)], LOGS),
        ends.includes(sent.length) ? Buffer.concat([sent, report]) : sent,
      );
    }),
  );
});

test('broken wait: reports a failure; an archive gets no addition', async (t) => {
  const wait = await received([], { line: 'POST /containers/{id}/wait', contentType: 'application/json' });
  t.deepEqual(JSON.parse(String(wait)), { StatusCode: 125, Error: { Message: 'lost' } });
  const archive = { line: 'GET /containers/{id}/archive', contentType: 'application/x-tar' };
  t.is((await received([], archive)).length, 0);
});
