import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import test from 'ava';
import { importImage } from '#agent/core/image/archives/import.ts';
import { decompressed } from '#agent/core/image/jobs/compression.ts';
import { openStore, tarOf, temporaryFolder } from './support.ts';

/** Content that does not compress and is larger than one read of a file. */
const NOISE = createHash('shake128', { outputLength: 600_000 }).digest();
const ARCHIVE = tarOf({ name: 'first', content: NOISE }, { name: 'last', content: 'end' });
const CUTS = [0, 100, 100, 1024, 1024 + 256 * 1024, ARCHIVE.length];
const SKIPPABLE = Buffer.from([0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 0]);

const FORMATS: Record<string, (input: Buffer) => Buffer> = {
  gzip: (input) => gzipSync(input),
  zstd: (input) => zstdCompressSync(input),
  'zstd with skippable frames': (input) => Buffer.concat([SKIPPABLE, zstdCompressSync(input), SKIPPABLE]),
  bzip2: (input) => execFileSync('bzip2', { input }),
  xz: (input) => execFileSync('xz', ['-0'], { input }),
};

for (const [format, compress] of Object.entries(FORMATS)) {
  const packed = (): Buffer =>
    Buffer.concat(CUTS.slice(1).map((end, index) => compress(ARCHIVE.subarray(CUTS[index], end))));

  test(`${format}: an archive that was compressed in several parts is imported whole`, async (t) => {
    const store = await openStore(t);
    const image = await importImage(store, Readable.from([packed()]), { run: {}, comment: '' });
    const layer = store.layers(image.id)[0] as string;
    t.true(readFileSync(join(layer, 'first')).equals(NOISE));
    t.is(readFileSync(join(layer, 'last'), 'utf8'), 'end');
  });

  test(`${format}: a truncated last part is an error`, async (t) => {
    const file = join(temporaryFolder(t), 'archive');
    const whole = packed();
    for (const missing of [1, 1000]) {
      writeFileSync(file, whole.subarray(0, -missing));
      await t.throwsAsync(Array.fromAsync(decompressed(file)), { code: 'INVALID_ARGUMENT' });
    }
  });
}
