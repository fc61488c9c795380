import { closeSync, openSync, readSync } from 'node:fs';
import { pathOf } from '#proto/image/tar-entry.ts';

/* Reads files in pieces. Paths are in latin1 form. */

const PIECE_BYTES = 64 * 1024;
const scratch = Buffer.allocUnsafe(PIECE_BYTES);

/** Yields the content. Each piece is valid until the next one of any file. Git converts only files in which every CR precedes an LF. */
export function* piecesOf(path: string, dropsCr = false): Generator<Buffer> {
  const fd = openSync(pathOf(path), 'r');
  try {
    for (let length = readSync(fd, scratch); length > 0; length = readSync(fd, scratch))
      yield dropsCr ? withoutCr(scratch.subarray(0, length)) : scratch.subarray(0, length);
  } finally {
    closeSync(fd);
  }
}

export function withoutCr(data: Buffer): Buffer {
  return Buffer.from(data.toString('latin1').replaceAll('\r', ''), 'latin1');
}

/** Whether the first line of a text file has a CR. */
export function mayHaveCrlf(path: string): boolean {
  for (const piece of piecesOf(path)) {
    const end = piece.indexOf('\n');
    if (piece.subarray(0, end < 0 ? undefined : end).includes('\r')) return !piece.includes(0);
    if (end >= 0 || piece.includes(0)) return false;
  }
  return false;
}

export function hasPrivateKey(path: string): boolean {
  const [start] = piecesOf(path);
  return /^-----BEGIN .*PRIVATE KEY/m.test(start?.toString('latin1') ?? '');
}
