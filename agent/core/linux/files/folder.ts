import { type Dirent, lstatSync, opendirSync, readdirSync } from 'node:fs';
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';

/**
 * Returns the size of all files below a folder in bytes; hard-linked files count once. Ignores files that are
 * deleted meanwhile.
 */
export async function folderBytes(folder: string, seen = new Set<number>()): Promise<number> {
  let total = 0;
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => []);
  for (const entry of entries) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) {
      total += await folderBytes(path, seen);
      continue;
    }
    const stats = await lstat(path).catch(() => undefined);
    if (stats === undefined || (stats.nlink > 1 && seen.has(stats.ino))) continue;
    seen.add(stats.ino);
    total += stats.size;
  }
  return total;
}

/**
 * Like `folderBytes`, but synchronous, for worker threads. It needs far less CPU time for many small files. `check` is
 * called for each folder.
 */
export function folderBytesSync(
  folder: string,
  opts: { readonly check: () => void; readonly filesOnly: boolean },
  seen = new Set<number>(),
): number {
  opts.check();
  let total = 0;
  for (const entry of entriesIn(folder)) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) {
      total += folderBytesSync(path, opts, seen);
      continue;
    }
    if (opts.filesOnly && !entry.isFile()) continue;
    const stats = lstatSync(path, { throwIfNoEntry: false });
    if (stats === undefined || (stats.nlink > 1 && seen.has(stats.ino))) continue;
    if (stats.nlink > 1) seen.add(stats.ino);
    total += stats.size;
  }
  return total;
}

/** Reads only the first name: a folder may have millions. */
export function isEmptyFolder(path: string): boolean {
  const folder = opendirSync(path, { bufferSize: 1 });
  try {
    return folder.readSync() === null;
  } finally {
    folder.closeSync();
  }
}

function entriesIn(folder: string): Dirent[] {
  try {
    return readdirSync(folder, { withFileTypes: true });
  } catch {
    return [];
  }
}
