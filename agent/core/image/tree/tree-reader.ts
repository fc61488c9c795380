import { closeSync, openSync, readdirSync, readlinkSync, readSync, type Stats } from 'node:fs';
import { ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, type EntryType, nameOf, pathOf, type TarEntry } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { isOpaque, isWhiteout, lstatIfExists, xattrsOf } from './attributes.ts';

/** Size of a buffer for `contentOf`. */
export const READ_BYTES = 256 * 1024;

export interface TreeReaderOpts {
  /** The tree is the upper folder of an overlay mount: write its whiteouts as `.wh.` entries. */
  readonly whiteouts: boolean;
  /** Receives the size of each file in bytes. */
  readonly onFile?: (bytes: number) => void;
  /** Names of folders whose content is left out. */
  readonly closed?: ReadonlySet<string>;
}

/** A file of a tree with its archive entry. */
export interface TreeItem {
  readonly entry: TarEntry;
  /** Valid until the next item is requested. */
  readonly path: string;
  readonly stats: Stats;
}

/**
 * Writes a tree as a tar archive, sorted by name, so that the same tree always gives the same bytes. Sockets are left
 * out, as tar cannot store them. Synchronous: call it on a worker thread. Each chunk is valid until the next one is
 * requested.
 */
export function* archiveOf(root: string, opts: TreeReaderOpts): Generator<Buffer, void> {
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  for (const { entry, path } of itemsOf(nameOf(root), opts)) {
    yield headerOf(entry);
    if (entry.type !== 'file' || entry.size === 0) continue;
    opts.onFile?.(entry.size);
    yield* contentOf({ entry, path }, buffer);
    yield paddingOf(entry.size);
  }
  yield TAR_END;
}

/**
 * Yields the files of a tree without its root, each folder before its content. If a file has several names, all but the
 * first are yielded as hard links.
 */
export function* itemsOf(root: string, { whiteouts, closed }: TreeReaderOpts): Generator<TreeItem, void> {
  const links = new Map<string, string>();
  for (const { name, path, stats } of filesOf(root, closed)) {
    if (stats.isSocket()) continue;
    if (whiteouts && isWhiteout(stats)) yield { entry: whiteoutOf(name), path, stats };
    else yield { entry: itemEntry(name, path, stats, links), path, stats };
    if (whiteouts && stats.isDirectory() && isOpaque(path))
      yield { entry: { ...EMPTY_FILE_ENTRY, name: `${name}/.wh..wh..opq`, mode: 0o600 }, path, stats };
  }
}

/**
 * Yields the files below a folder, sorted by name, each folder before its content. Uses file descriptors, so the walk stays
 * inside the tree even if another process replaces a folder by a symbolic link meanwhile.
 */
export function* filesOf(
  root: string,
  closed?: ReadonlySet<string>,
): Generator<{ name: string; path: string; stats: Stats }, void> {
  using top = Handle.open(pathOf(root));
  // Only one folder is open at a time, because a tree may be thousands of levels deep.
  const waiting: { prefix: string; names?: string[] }[] = [{ prefix: '' }];
  for (let level = waiting.pop(); level !== undefined; level = waiting.pop()) {
    using folder = top.folderBelow(pathOf(level.prefix));
    if (folder === undefined) continue;
    const names = level.names ?? readdirSync(folder.path, 'latin1').sort().reverse();
    for (let base = names.pop(); base !== undefined; base = names.pop()) {
      const [name, path] = [level.prefix + base, `${folder.path}/${base}`];
      const stats = lstatIfExists(path);
      if (stats === undefined) continue;
      yield { name, path, stats };
      if (!stats.isDirectory() || closed?.has(name)) continue;
      waiting.push({ prefix: level.prefix, names }, { prefix: `${name}/` });
      break;
    }
  }
}

function whiteoutOf(name: string): TarEntry {
  const slash = name.lastIndexOf('/') + 1;
  return { ...EMPTY_FILE_ENTRY, name: `${name.slice(0, slash)}.wh.${name.slice(slash)}`, mode: 0o600 };
}

/** Returns the entry of a file, or a hard link if `links` has its inode. `links` collects the first name of each inode. */
export function itemEntry(name: string, path: string, stats: Stats, links: Map<string, string>): TarEntry {
  if (stats.isDirectory()) return entryOf(name, path, stats, 'directory');
  const inode = `${stats.dev}:${stats.ino}`;
  const first = stats.nlink > 1 ? links.get(inode) : undefined;
  if (first !== undefined) {
    return { ...entryOf(name, path, stats, 'link'), size: 0, linkName: first, xattrs: new Map() };
  }
  if (stats.nlink > 1) links.set(inode, name);
  return entryOf(name, path, stats, typeOf(stats));
}

/** Reads as many bytes of a file as its entry states. Each chunk is valid until the next one is requested. */
export function* contentOf(
  { entry, path }: Pick<TreeItem, 'entry' | 'path'>,
  buffer: Buffer = Buffer.allocUnsafe(Math.min(Math.max(entry.size, 1), READ_BYTES)),
): Generator<Buffer, void> {
  const fd = openRegular(path);
  if (fd === undefined) throw changed(entry, 'removed or replaced');
  try {
    for (let left = entry.size; left > 0;) {
      const length = readSync(fd, buffer, 0, Math.min(buffer.length, left), null);
      if (length === 0) throw changed(entry, 'truncated');
      yield buffer.subarray(0, length);
      left -= length;
    }
  } finally {
    closeSync(fd);
  }
}

/** Opens a regular file; undefined for other types, as opening a pipe blocks and opening a device has side effects. */
function openRegular(path: string): number | undefined {
  using file = unlessMissing(() => Handle.openUnfollowed(pathOf(path)));
  return file?.stat().isFile() ? openSync(file.path, 'r') : undefined;
}

function changed({ name }: TarEntry, how: string): ShoalError {
  return new ShoalError(
    'CONFLICT',
    `${decodeFileName(name) || 'the file'} was ${how} while it was read: try again`,
  );
}

export function typeOf(stats: Stats): EntryType {
  if (stats.isSymbolicLink()) return 'symlink';
  if (stats.isFIFO()) return 'fifo';
  if (stats.isCharacterDevice()) return 'char';
  return stats.isBlockDevice() ? 'block' : 'file';
}

/** Returns the archive entry for a file on disk. */
export function entryOf(name: string, path: string, stats: Stats, type: EntryType): TarEntry {
  return {
    name,
    type,
    mode: stats.mode & 0o7777,
    uid: stats.uid,
    gid: stats.gid,
    size: type === 'file' ? stats.size : 0,
    mtime: Math.floor(stats.mtimeMs / 1000),
    linkName: type === 'symlink' ? readlinkSync(pathOf(path), 'latin1') : '',
    ...deviceOf(stats),
    xattrs: xattrsOf(path),
  };
}

/** Splits a Linux device number into major and minor. */
function deviceOf(stats: Stats): { major: number; minor: number } {
  if (!stats.isCharacterDevice() && !stats.isBlockDevice()) return { major: 0, minor: 0 };
  const device = BigInt(stats.rdev);
  return {
    major: Number((device >> 8n) & 0xfffn),
    minor: Number((device & 0xffn) | ((device >> 12n) & 0xfff00n)),
  };
}
