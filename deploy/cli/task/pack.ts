import { closeSync, lstatSync, openSync, readdirSync, readlinkSync, readSync } from 'node:fs';
import { refused } from '#proto/base/errors.ts';
import { piecesOf } from '#proto/base/pieces.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';

/** Each piece is one chunk of the request. An archive of small files would otherwise have one for each header. */
const PIECE_BYTES = 2 ** 20;

export interface PackOpts {
  /** Files keep their owners, instead of belonging to root. */
  readonly keepsOwners: boolean;
  /** Whether the target has a directory of this name. It gets no entry, so it keeps its owner and mode. */
  readonly hasDirectory: (name: string) => Promise<boolean>;
}

interface Packing extends PackOpts {
  /** The first name of each file with hard links. */
  readonly linked: Map<string, string>;
  /** Receives each read of a file. */
  readonly buffer: Buffer;
}

/** Yields an archive of `path` under the name `name`. */
export async function* packed(path: string, name: string, opts: PackOpts): AsyncGenerator<Uint8Array> {
  const packing: Packing = { ...opts, linked: new Map(), buffer: Buffer.allocUnsafe(PIECE_BYTES) };
  yield* piecesOf(membersOf(nameOf(path), nameOf(name), packing), () => Buffer.allocUnsafe(PIECE_BYTES));
  yield TAR_END;
}

/** Only GNU's tar can rename. Sockets and devices are left out. Both names are in latin1 form. */
async function* membersOf(path: string, name: string, packing: Packing): AsyncGenerator<Uint8Array> {
  const [file, stats] = [pathOf(path), lstatSync(pathOf(path))];
  const entry = {
    ...{ ...EMPTY_FILE_ENTRY, name, mode: stats.mode & 0o7777, mtime: stats.mtimeMs / 1000 },
    ...(packing.keepsOwners && { uid: stats.uid, gid: stats.gid }),
  };
  if (stats.isSymbolicLink())
    yield headerOf({ ...entry, type: 'symlink', linkName: readlinkSync(file, 'latin1') });
  else if (stats.isFIFO()) yield headerOf({ ...entry, type: 'fifo' });
  else if (stats.isDirectory()) {
    const isNew = !(await packing.hasDirectory(decodeFileName(name)));
    if (isNew) yield headerOf({ ...entry, type: 'directory' });
    const inside = isNew ? { ...packing, hasDirectory: async () => false } : packing;
    for (const child of readdirSync(file, 'latin1'))
      yield* membersOf(`${path}/${child}`, `${name}/${child}`, inside);
  } else if (stats.isFile()) {
    const linkName = stats.nlink > 1 ? packing.linked.getOrInsert(identityOf(file), name) : name;
    yield headerOf(linkName === name ? { ...entry, size: stats.size } : { ...entry, type: 'link', linkName });
    if (linkName === name && stats.size > 0) yield* contentOf(file, stats.size, packing.buffer);
  }
}

/** The number of an inode may have more digits than a `number` keeps. */
function identityOf(file: Buffer): string {
  const { dev, ino } = lstatSync(file, { bigint: true });
  return `${dev}/${ino}`;
}

/** Each chunk is valid until the next one is requested. */
function* contentOf(file: Buffer, size: number, buffer: Buffer): Generator<Uint8Array> {
  const fd = openSync(file, 'r');
  try {
    for (let left = size; left > 0;) {
      const length = readSync(fd, buffer, 0, Math.min(buffer.length, left), null);
      if (length === 0) throw refused(`${file.toString()} has shrunk while it was copied: try again`);
      yield buffer.subarray(0, length);
      left -= length;
    }
  } finally {
    closeSync(fd);
  }
  yield paddingOf(size);
}
