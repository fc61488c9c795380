import type { Stats } from 'node:fs';
import { basename, dirname, normalize } from 'node:path';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { nameOf, type TarEntry, type TarSink } from '#proto/image/tar-entry.ts';
import { headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { contentOf, entryOf, itemsOf, READ_BYTES, typeOf } from '../image/tree/tree-reader.ts';
import { Handle, unlessMissing } from '../linux/files/handle.ts';
import { linkTarget, resolveLinks } from '../linux/files/root-path.ts';
import { type IdMaps, type IdRange, toContainerId, toHostId } from '../linux/security/id-map.ts';

const PIECE_BYTES = 64 * 1024;
/** Mount points of kernel file systems, whose content is left out of archives. */
const KERNEL_FOLDERS: ReadonlySet<string> = new Set(['dev', 'proc', 'sys']);

/** Metadata of a file in a container (header X-Docker-Container-Path-Stat); `mode` is encoded like Go's os.FileMode. */
export interface PathStat {
  readonly name: string;
  readonly size: number;
  readonly mode: number;
  readonly mtime: string;
  readonly linkTarget: string;
}

/** The root folder of a container, and the container's name or id as given in the request. */
export interface ContainerRoot {
  readonly folder: Handle;
  readonly container: string;
  /** Id maps of the container's user namespace: archives hold the owner ids that the container sees. */
  readonly idMaps?: IdMaps | undefined;
}

/** An open file of a container. */
interface FoundFile extends Disposable {
  readonly name: string;
  readonly file: Handle;
  /** The file's path via the descriptor of its parent folder (/proc/self/fd/N/name), for calls such as readlink. */
  readonly path: string;
}

/**
 * Opens a path of a container. A symbolic link in the last part is followed only if the path ends with a slash or a
 * dot, and must then lead to a folder.
 */
function findFile(root: ContainerRoot, path: string): FoundFile {
  const last = basename(path);
  const inside = path.endsWith('/') || last === '.' || last === '..';
  using stack = new DisposableStack();
  const folder = stack.use(openInRoot(root, inside ? path : dirname(path), path));
  if (!folder.stat().isDirectory()) throw notDirectory(root, path);
  const below = `${folder.path}/${inside ? '.' : last}`;
  const file = stack.use(unlessMissing(() => Handle.openUnfollowed(below)));
  if (file === undefined) throw notFound(root, path);
  const open = stack.move();
  const name = (last === '..' ? basename(normalize(path)) : last) || '/';
  return { name, file, path: below, [Symbol.dispose]: () => open.dispose() };
}

/** Opens a folder of a container. */
export function folderAt(root: ContainerRoot, path: string): Handle {
  const folder = openInRoot(root, path, path);
  if (folder.stat().isDirectory()) return folder;
  folder[Symbol.dispose]();
  throw invalid('extraction point is not a directory');
}

/** Opens a path of a container. Errors name `requested`. */
function openInRoot(root: ContainerRoot, path: string, requested: string): Handle {
  try {
    return root.folder.inRoot(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTDIR') throw notDirectory(root, requested);
    throw code === 'ENOENT' || code === 'ELOOP' ? notFound(root, requested) : error;
  }
}

function notDirectory({ container }: ContainerRoot, path: string): ShoalError {
  return invalid(`${path} in container ${container}: not a directory`);
}

/** Resolves all symbolic links in a container path. Components that do not exist are kept unchanged. */
export function resolvedPath(root: ContainerRoot, path: string): string {
  const targetOf = (part: string): string | undefined => {
    using folder = root.folder.folderBelow(dirname(part));
    return folder && linkTarget(`${folder.path}/${basename(part)}`);
  };
  return `/${resolveLinks(path, targetOf)}`;
}

function notFound({ container }: ContainerRoot, path: string): ShoalError {
  return new ShoalError('NOT_FOUND', `Could not find the file ${path} in container ${container}`);
}

const GO_BITS: readonly (readonly [test: (stats: Stats) => boolean, bit: number])[] = [
  [(stats) => stats.isDirectory(), 31],
  [(stats) => stats.isSymbolicLink(), 27],
  [(stats) => stats.isBlockDevice() || stats.isCharacterDevice(), 26],
  [(stats) => stats.isFIFO(), 25],
  [(stats) => stats.isSocket(), 24],
  [(stats) => (stats.mode & 0o4000) !== 0, 23],
  [(stats) => (stats.mode & 0o2000) !== 0, 22],
  [(stats) => stats.isCharacterDevice(), 21],
  [(stats) => (stats.mode & 0o1000) !== 0, 20],
];

export function pathStat(root: ContainerRoot, path: string): PathStat {
  using found = findFile(root, path);
  const stats = found.file.stat();
  const flags = GO_BITS.filter(([test]) => test(stats)).reduce((sum, [, bit]) => sum + 2 ** bit, 0);
  return {
    name: found.name,
    size: stats.size,
    mode: flags + (stats.mode & 0o777),
    mtime: stats.mtime.toISOString(),
    linkTarget: stats.isSymbolicLink() ? resolvedPath(root, path) : '',
  };
}

/**
 * Returns the tar archive of a file or folder. The entry names begin with the name of that file or folder. Each chunk is valid
 * until the next one is requested.
 */
export function* archiveAt(root: ContainerRoot, path: string): Generator<Buffer> {
  using found = findFile(root, path);
  const closed = resolvedPath(root, path) === '/' ? KERNEL_FOLDERS : new Set<string>();
  yield* pieces(withContainerOwners(entriesOf(found, closed), root.idMaps));
}

function* withContainerOwners(entries: Iterable<Located>, maps: IdMaps | undefined): Generator<Located> {
  if (maps === undefined) return yield* entries;
  for (const { entry, path } of entries) {
    const [uid, gid] = [toContainerId(maps.users, entry.uid), toContainerId(maps.groups, entry.gid)];
    yield { entry: { ...entry, uid, gid }, path };
  }
}

/** Like `archiveAt`, for a whole root file system. */
export function* archiveOfRoot(root: string, idMaps?: IdMaps): Generator<Buffer> {
  yield* pieces(withContainerOwners(below(root, ''), idMaps));
}

function* entriesOf({ name, file, path }: FoundFile, closed: ReadonlySet<string>): Generator<Located> {
  const stats = file.stat();
  const type = stats.isDirectory() ? 'directory' : typeOf(stats);
  // The names of folders get a final slash in the archive.
  const stem = name === '/' ? '' : name;
  yield { entry: entryOf(nameOf(stem), nameOf(path), stats, type), path: nameOf(path) };
  if (stats.isDirectory()) yield* below(file.path, `${stem}/`, closed);
}

interface Located {
  readonly entry: TarEntry;
  readonly path: string;
}

function* below(host: string, prefix: string, closed?: ReadonlySet<string>): Generator<Located> {
  const lead = nameOf(prefix);
  for (const { entry, path } of itemsOf(nameOf(host), { whiteouts: false, ...(closed ? { closed } : {}) })) {
    const linkName = entry.type === 'link' ? lead + entry.linkName : entry.linkName;
    yield { entry: { ...entry, name: lead + entry.name, linkName }, path };
  }
}

/** Joins small parts, because an archive consists mostly of 512-byte headers. Large parts pass without a copy. */
function* pieces(entries: Iterable<Located>): Generator<Buffer> {
  const joined = Buffer.allocUnsafe(PIECE_BYTES);
  let length = 0;
  for (const part of archiveParts(entries)) {
    if (length > 0 && length + part.length > PIECE_BYTES) {
      yield joined.subarray(0, length);
      length = 0;
    }
    if (part.length > PIECE_BYTES) yield part;
    else length += part.copy(joined, length);
  }
  yield joined.subarray(0, length);
}

function* archiveParts(entries: Iterable<Located>): Generator<Buffer> {
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  for (const { entry, path } of entries) {
    yield headerOf(entry);
    if (entry.type !== 'file' || entry.size === 0) continue;
    yield* contentOf({ entry, path }, buffer);
    yield paddingOf(entry.size);
  }
  yield TAR_END;
}

/**
 * Wraps `sink` so that the owners of entries are mapped from container ids to host ids. If `owner` (also in container ids)
 * is given, it replaces the owner of every entry.
 */
export function withOwners(
  sink: TarSink,
  owner: { readonly uid: number; readonly gid: number } | undefined,
  maps: IdMaps | undefined,
): TarSink {
  return {
    entry: (entry) => {
      const { uid, gid } = owner ?? entry;
      if (maps === undefined) return sink.entry({ ...entry, uid, gid });
      sink.entry({ ...entry, uid: requireHostId(maps.users, uid), gid: requireHostId(maps.groups, gid) });
    },
    data: (bytes) => sink.data(bytes),
    hole: (bytes) => sink.hole(bytes),
    endEntry: () => sink.endEntry(),
  };
}

function requireHostId(map: readonly IdRange[], id: number): number {
  const outside = toHostId(map, id);
  if (outside !== undefined) return outside;
  throw invalid(`Container ID ${id} cannot be mapped to a host ID`);
}
