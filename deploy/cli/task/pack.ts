import { createReadStream, lstatSync, readdirSync, readlinkSync } from 'node:fs';
import { refused } from '#proto/base/errors.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';

export interface PackOpts {
  /** Files keep their owners, instead of belonging to root. */
  readonly keepsOwners: boolean;
  /** Whether the target has a directory of this name. It gets no entry, so it keeps its owner and mode. */
  readonly hasDirectory: (name: string) => Promise<boolean>;
}

interface Packing extends PackOpts {
  /** The first name of each file with hard links. */
  readonly linked: Map<string, string>;
}

/** Yields an archive of `path` under the name `name`. */
export async function* packed(path: string, name: string, opts: PackOpts): AsyncGenerator<Uint8Array> {
  yield* membersOf(nameOf(path), nameOf(name), { ...opts, linked: new Map() });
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
    if (linkName === name && stats.size > 0) yield* contentOf(file, stats.size);
  }
}

/** The number of an inode may have more digits than a `number` keeps. */
function identityOf(file: Buffer): string {
  const { dev, ino } = lstatSync(file, { bigint: true });
  return `${dev}/${ino}`;
}

async function* contentOf(file: Buffer, size: number): AsyncGenerator<Uint8Array> {
  const content = createReadStream(file, { end: size - 1 });
  yield* content as AsyncIterable<Buffer>;
  if (content.bytesRead < size) throw refused(`${file.toString()} has shrunk while it was copied: try again`);
  yield paddingOf(size);
}
