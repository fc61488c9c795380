import {
  existsSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { cachedPackage, keyOf } from '#deploy/package/cached/cache.ts';

const DAY_MS = 86_400_000;
const PREFIX = join(tmpdir(), 'shoal-cache-');

function cached(folder: string, key: string, text: string, nowMs = DAY_MS): Promise<string> {
  return cachedPackage(folder, key, () => Promise.resolve(Buffer.from(text)), nowMs);
}

test('package cache: a package is made once, and again if it is damaged', async (t) => {
  using folder = mkdtempDisposableSync(PREFIX);
  const path = await cached(folder.path, 'a', 'first');
  t.is(readFileSync(await cached(folder.path, 'a', 'second'), 'utf8'), 'first');
  truncateSync(path, 2);
  t.is(readFileSync(await cached(folder.path, 'a', 'third'), 'utf8'), 'third');
});

test('package cache: of two clients at once, neither changes the file of the other', async (t) => {
  using folder = mkdtempDisposableSync(PREFIX);
  const paths = await Promise.all(['one', 'two'].map((text) => cached(folder.path, 'a', text)));
  t.deepEqual(
    paths.map((path) => readFileSync(path, 'utf8')),
    ['one', 'two'],
  );
});

test('package cache: keeps what may be in use, and later only the newest four', async (t) => {
  using folder = mkdtempDisposableSync(PREFIX);
  const interrupted = join(folder.path, 'killed.part');
  writeFileSync(interrupted, 'half');
  utimesSync(interrupted, 0, 0);
  for (const key of 'abcdef') await cached(folder.path, key, key);
  t.false(existsSync(interrupted));
  t.is(readdirSync(folder.path).length, 6);
  t.true(existsSync(await cached(folder.path, 'a', 'a', 2 * DAY_MS)));
  t.is(readdirSync(folder.path).length, 4);
});

test('package cache: content, name and processor each change the key', (t) => {
  const key = (path: string, text: string, processor = 'amd64'): string =>
    keyOf(new Map([[path, Buffer.from(text)]]), processor);
  t.is(new Set([key('a', '1'), key('a', '1'), key('a', '2'), key('b', '1'), key('a', '1', 'arm64')]).size, 4);
});
