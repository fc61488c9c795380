import { closeSync, fstatSync, openSync, readSync, type Stats, statSync } from 'node:fs';
import { decodeFileName, type EntryType, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { FILES } from '#proto/types/volumes/folders.ts';
import { type Entry, linkOf, sizeOf } from '../../compose/folders/entries.ts';

const READ_BYTES = 256 * 1024;

/**
 * Yields the tar archive of an upload. Throws before its end if a file has changed since it was listed: the copy of a running
 * database would be damaged, and other files would differ from their fingerprint.
 */
export function* archiveOf(entries: readonly Entry[], onRead: (bytes: number) => void): Generator<Buffer> {
  for (const entry of entries) {
    const { name, stats } = entry;
    const { uid, gid, mode, mtimeMs } = stats;
    const own = { name: FILES + name, type: typeOf(stats), size: sizeOf(entry), linkName: linkOf(entry) };
    yield headerOf({ ...EMPTY_FILE_ENTRY, ...own, uid, gid, mode: mode & 0o7777, mtime: mtimeMs / 1000 });
    if (own.size === 0) continue;
    yield* contentOf(entry, onRead);
    yield paddingOf(own.size);
  }
  for (const entry of entries)
    if (entry.stats.isFile() && !entry.isHollow)
      requireUnchanged(entry, statSync(pathOf(entry.path), { throwIfNoEntry: false }));
  yield TAR_END;
}

function typeOf(stats: Stats): EntryType {
  if (stats.isDirectory()) return 'directory';
  return stats.isSymbolicLink() ? 'symlink' : 'file';
}

function* contentOf(entry: Entry, onRead: (bytes: number) => void): Generator<Buffer> {
  const fd = openSync(pathOf(entry.path), 'r');
  try {
    requireUnchanged(entry, fstatSync(fd));
    for (let left = entry.stats.size; left > 0; ) {
      const piece = Buffer.allocUnsafe(Math.min(left, READ_BYTES));
      const length = readSync(fd, piece);
      if (length === 0) requireUnchanged(entry, undefined);
      left -= length;
      onRead(length);
      yield piece.subarray(0, length);
    }
  } finally {
    closeSync(fd);
  }
}

function requireUnchanged({ path, stats }: Entry, now: Stats | undefined): void {
  if (now?.size === stats.size && now.mtimeMs === stats.mtimeMs) return;
  throw new Error(
    `${decodeFileName(path)} has changed since the plan was made: stop the program that writes it, as by "docker compose stop", and deploy again`,
  );
}
