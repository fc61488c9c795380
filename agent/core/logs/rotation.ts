import { closeSync, openSync, readSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import type { LogSettings } from './options.ts';

const NEWLINE = 0x0a;
const PIECE_BYTES = 1024 * 1024;

/**
 * Rotates a log that has grown past its limit: the file becomes `log.1`, `log.1` becomes `log.2` and so on, and the
 * oldest is deleted. `reopen` makes the writer open a new file. Returns true if the log was rotated.
 *
 * Sizes are checked periodically, and only while the daemon runs, so a file may be far larger than its limit. It then takes
 * the room of older files. Even with `max-file=1` a `log.1` exists: truncating the only file would lose the newest output.
 */
export function rotateIfLarge(path: string, settings: LogSettings, reopen: () => void): boolean {
  const { bytesMax } = settings;
  if (bytesMax === undefined || sizeOf(path) <= bytesMax) return false;
  const oldest = Math.max(1, settings.filesMax - 1);
  rmSync(`${path}.${oldest}`, { force: true });
  for (let number = oldest; number > 1; number -= 1)
    moveIfThere(`${path}.${number - 1}`, `${path}.${number}`);
  renameSync(path, `${path}.1`);
  reopen();
  limitRotated(path, oldest, bytesMax * oldest);
  return true;
}

/** If the rotated files have more than twice `bytes` together, keeps their newest `bytes`. Each is always above its limit. */
function limitRotated(path: string, oldest: number, bytes: number): void {
  const files = Array.from({ length: oldest }, (_all, index) => `${path}.${index + 1}`);
  if (files.reduce((total, file) => total + sizeOf(file), 0) <= bytes * 2) return;
  let left = bytes;
  for (const file of files) {
    const size = sizeOf(file);
    if (left <= 0) rmSync(file, { force: true });
    else if (size > left) keepEnd(file, left);
    left -= size;
  }
}

function sizeOf(path: string): number {
  return statSync(path, { throwIfNoEntry: false })?.size ?? 0;
}

function moveIfThere(from: string, to: string): void {
  try {
    renameSync(from, to);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
}

/** Reduces a file to the complete lines within its last bytes. */
function keepEnd(path: string, bytes: number): void {
  using stack = new DisposableStack();
  const from = stack.adopt(openSync(path, 'r'), closeSync);
  const to = stack.adopt(openSync(`${path}.new`, 'w'), closeSync);
  const size = sizeOf(path);
  const buffer = Buffer.allocUnsafe(PIECE_BYTES);
  for (let at = size - bytes; at < size; at += PIECE_BYTES) {
    const piece = buffer.subarray(0, readSync(from, buffer, 0, PIECE_BYTES, at));
    writeFileSync(to, at === size - bytes ? piece.subarray(piece.indexOf(NEWLINE) + 1) : piece);
  }
  renameSync(`${path}.new`, path);
}
