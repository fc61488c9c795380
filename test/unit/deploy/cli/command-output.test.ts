import { Readable } from 'node:stream';
import test from 'ava';
import { streamFrame } from '#agent/api/containers/frames.ts';
import { framesOf } from '#deploy/cli/run/copy-output.ts';
import fc from '#test/support/fast-check.ts';

const anyFrames = fc.array(fc.tuple(fc.constantFrom('stdout' as const, 'stderr' as const), fc.uint8Array()));
const bytesOf = (stream: string, data: Uint8Array): string[] => [...data].map((byte) => `${stream} ${byte}`);

test('frames: every byte keeps its stream and its place, wherever the chunks end', async (t) => {
  await fc.assert(
    fc.property(anyFrames, fc.integer({ min: 1, max: 40 }), async (frames, size) => {
      const all = Buffer.concat(frames.map(([stream, data]) => streamFrame(stream, data)));
      const chunks = Array.from({ length: Math.ceil(all.length / size) }, (_, at) =>
        all.subarray(at * size, (at + 1) * size),
      );
      const read = await Array.fromAsync(framesOf(Readable.from(chunks)));
      t.deepEqual(
        read.flatMap(({ stream, data }) => bytesOf(stream, data)),
        frames.flatMap(([stream, data]) => bytesOf(stream, data)),
      );
    }),
  );
});

test('frames: the reason of the daemon comes whole', async (t) => {
  const frame = Buffer.from('\x03\0\0\0\0\0\0\x04lost');
  const read = await Array.fromAsync(framesOf(Readable.from([...frame].map((byte) => Buffer.of(byte)))));
  t.deepEqual(read, [{ stream: 'error', data: Buffer.from('lost') }]);
});

test('frames: output that ends within a frame is an error', async (t) => {
  const cut = streamFrame('stdout', Buffer.from('text')).subarray(0, -1);
  await t.throwsAsync(Array.fromAsync(framesOf(Readable.from([cut]))), { message: /ends within a frame/ });
});
