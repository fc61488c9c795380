import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { lacksTail, tailIn } from '#agent/volumes/database/postgres/tail.ts';

const SEGMENT_BYTES = 32_768;
const [FIRST, SECOND, THIRD] = [1, 2, 3].map((number) => `00000001${String(number).padStart(16, '0')}`) as [
  string,
  string,
  string,
];

/** Returns a segment with so many bytes of log, and then those of `rest`. */
function segment(bytes: number, rest = 0): Buffer {
  return Buffer.alloc(SEGMENT_BYTES, rest).fill('a log record', 0, bytes);
}

async function isBehind(server: Record<string, Buffer>, follower: Record<string, Buffer>): Promise<boolean> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'tail-'));
  for (const [side, files] of Object.entries({ server, follower })) {
    mkdirSync(join(folder.path, side));
    for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder.path, side, name), bytes);
  }
  return await lacksTail(join(folder.path, 'server'), (await tailIn(join(folder.path, 'follower'))) ?? '');
}

test('tail: a server is behind if it lacks one byte, also in a recycled segment', async (t) => {
  for (const end of [1, 512, 513, 20_000, SEGMENT_BYTES])
    for (const rest of [0, 7]) {
      const follower = { [`${FIRST}.partial`]: segment(end) };
      t.true(await isBehind({ [FIRST]: segment(end - 1, rest) }, follower));
      t.false(await isBehind({ [FIRST]: segment(end, rest) }, follower));
      t.false(await isBehind({ [FIRST]: segment(SEGMENT_BYTES) }, follower));
    }
});

test('tail: sectors that the follower has lost with its power do not count', async (t) => {
  const torn = segment(20_000).fill(0, 18_000, 19_456);
  t.false(await isBehind({ [FIRST]: segment(20_000) }, { [`${FIRST}.partial`]: torn }));
});

test('tail: a missing segment was either never written, or has been deleted', async (t) => {
  const follower = { [SECOND]: segment(SEGMENT_BYTES), [`${THIRD}.partial`]: segment(0) };
  t.true(await isBehind({ [FIRST]: segment(100) }, follower));
  t.false(await isBehind({ [THIRD]: segment(0) }, follower));
});
