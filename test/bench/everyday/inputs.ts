import { createCipheriv } from 'node:crypto';
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import { FIRST_SEED } from '#test/support/seeds.ts';
import type { Input } from './rows.ts';

const FOLDER_FILES = 100;
const FILE_BYTES_MAX = 4_000;
const KB_AT_ONCE = 1_000;
const ERROR_EVERY = 100;

/** Writes the file or directory with the input's name. The same seed and size give the same content. */
export function writeInput(folder: string, input: Input, size: number): void {
  const write = { lines: writeLines, big: writeBig, tree: writeTree }[input];
  write(join(folder, input), size, seededRandom(FIRST_SEED));
}

/** JSON lines of about 100 bytes. The first of each hundred is an error. */
function writeLines(file: string, count: number, random: Random): void {
  const lines = Array.from({ length: count }, (_, line) => {
    const level = line % ERROR_EVERY === 0 ? 'error' : 'info';
    const request = Buffer.from(random.bytes(16)).toString('hex');
    return `${JSON.stringify({ level, line, request, path: `/items/${randomInt(random, 10_000)}` })}\n`;
  });
  writeFileSync(file, lines.join(''));
}

function writeBig(file: string, kb: number, random: Random): void {
  const bytes = noiseOf(random);
  for (let left = kb; left > 0; left -= KB_AT_ONCE)
    appendFileSync(file, bytes(1_000 * Math.min(left, KB_AT_ONCE)));
}

/** The files are named f0.dat, f1.dat and so on. */
function writeTree(top: string, files: number, random: Random): void {
  const bytes = noiseOf(random);
  for (let file = 0; file < files; file++) {
    const folder = join(top, String(Math.floor(file / FOLDER_FILES)));
    if (file % FOLDER_FILES === 0) mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, `f${file}.dat`), bytes(randomInt(random, FILE_BYTES_MAX)));
  }
}

/** A cipher's key stream cannot be compressed, and is far faster than `random.bytes`. */
function noiseOf(random: Random): (count: number) => Uint8Array {
  const cipher = createCipheriv('aes-128-ctr', random.bytes(16), random.bytes(16));
  return (count) => cipher.update(Buffer.alloc(count));
}
