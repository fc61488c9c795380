import { lstatSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { ShoalError } from '#proto/base/errors.ts';
import { nameOf, pathOf, type TarEntry, type TarSink } from '../image/tar/entry.ts';
import { headerOf, paddingOf, TAR_END } from '../image/tar/writer.ts';
import { contentOf, entryOf, itemsOf, typeOf } from '../image/tree/tree-reader.ts';
import { pathInRoot } from '../linux/files/root-path.ts';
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

/** The host folder of a container's root file system, and the name by which the client called the container. */
export interface ContainerRoot {
  readonly folder: string;
  readonly container: string;
  /** Id maps of the container's user namespace: archives hold the owner ids that the container sees. */
  readonly idMaps?: IdMaps | undefined;
}

/**
 * Finds a container path on the host. A symbolic link in the last part is followed only if the path ends with a
 * slash or a dot, and must then lead to a folder.
 */
export function findOnHost(root: ContainerRoot, path: string): { host: string; name: string; stats: Stats } {
  const name = basename(path) || '/';
  const inside = path.endsWith('/') || name === '.';
  const host = inside
    ? pathInRoot(root.folder, path)
    : join(pathInRoot(root.folder, dirname(path)), basename(path));
  const stats = statsOf(root, host);
  if (stats === undefined || (inside && !stats.isDirectory())) throw notFound(root, path);
  return { host, name, stats };
}

/** Returns the host path of a folder in a container. The root itself may be a symbolic link, like /proc/PID/root. */
export function folderAt(root: ContainerRoot, path: string): string {
  const folder = pathInRoot(root.folder, path);
  const stats = statsOf(root, folder);
  if (stats === undefined) throw notFound(root, path);
  if (!stats.isDirectory()) throw new ShoalError('INVALID_ARGUMENT', 'extraction point is not a directory');
  return folder;
}

function statsOf(root: ContainerRoot, host: string): Stats | undefined {
  const look = host === root.folder ? statSync : lstatSync;
  return look(host, { throwIfNoEntry: false });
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
  const { stats, name } = findOnHost(root, path);
  const flags = GO_BITS.filter(([test]) => test(stats)).reduce((sum, [, bit]) => sum + 2 ** bit, 0);
  return {
    name,
    size: stats.size,
    mode: flags + (stats.mode & 0o777),
    mtime: stats.mtime.toISOString(),
    linkTarget: stats.isSymbolicLink() ? linkTarget(root, path) : '',
  };
}

/** Returns the target of a symbolic link as a path of the container. */
function linkTarget(root: ContainerRoot, path: string): string {
  const target = pathInRoot(root.folder, path);
  return target.slice(root.folder.length) || '/';
}

/** Returns the tar archive of a file or folder. The entry names begin with the name of that file or folder. */
export function* archiveAt(root: ContainerRoot, path: string): Generator<Buffer> {
  const { host, name, stats } = findOnHost(root, path);
  const closed = host === root.folder ? KERNEL_FOLDERS : new Set<string>();
  yield* pieces(withContainerOwners(entriesOf(host, name, stats, closed), root.idMaps));
}

function* withContainerOwners(entries: Iterable<Located>, maps: IdMaps | undefined): Generator<Located> {
  for (const { entry, path } of entries) {
    const uid = maps ? toContainerId(maps.users, entry.uid) : entry.uid;
    const gid = maps ? toContainerId(maps.groups, entry.gid) : entry.gid;
    yield { entry: { ...entry, uid, gid }, path };
  }
}

/** Returns the tar archive of a whole root file system. */
export function* archiveOfRoot(root: string): Generator<Buffer> {
  yield* pieces(below(root, ''));
}

function* entriesOf(
  host: string,
  name: string,
  stats: Stats,
  closed: ReadonlySet<string>,
): Generator<Located> {
  const path = nameOf(host);
  const type = stats.isDirectory() ? 'directory' : typeOf(stats);
  yield { entry: entryOf(nameOf(name), path, stats, type), path };
  if (stats.isDirectory()) yield* below(host, name === '/' ? name : `${name}/`, closed);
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

/** Joins small parts, because an archive consists mostly of 512-byte headers. The receiver may keep the buffers. */
function* pieces(entries: Iterable<Located>): Generator<Buffer> {
  let parts: Buffer[] = [];
  let length = 0;
  for (const part of archiveParts(entries)) {
    parts.push(Buffer.from(part));
    length += part.length;
    if (length < PIECE_BYTES) continue;
    yield Buffer.concat(parts);
    parts = [];
    length = 0;
  }
  yield Buffer.concat(parts);
}

function* archiveParts(entries: Iterable<Located>): Generator<Buffer> {
  for (const { entry, path } of entries) {
    yield headerOf(entry);
    if (entry.type !== 'file' || entry.size === 0) continue;
    yield* contentOf({ entry, path });
    yield paddingOf(entry.size);
  }
  yield TAR_END;
}

export interface Owner {
  readonly uid: number;
  readonly gid: number;
}

/** Changes the owner of every archive entry to one user and group. */
export function withOwner(sink: TarSink, { uid, gid }: Owner): TarSink {
  return {
    entry: (entry) => sink.entry({ ...entry, uid, gid }),
    data: (bytes) => sink.data(bytes),
    hole: (bytes) => sink.hole(bytes),
    endEntry: () => sink.endEntry(),
  };
}

/** Translates the owners of archive entries from ids of a user namespace to host ids. */
export function withHostOwners(sink: TarSink, { users, groups }: IdMaps): TarSink {
  return {
    entry: (entry) =>
      sink.entry({ ...entry, uid: requireHostId(users, entry.uid), gid: requireHostId(groups, entry.gid) }),
    data: (bytes) => sink.data(bytes),
    hole: (bytes) => sink.hole(bytes),
    endEntry: () => sink.endEntry(),
  };
}

function requireHostId(map: readonly IdRange[], id: number): number {
  const outside = toHostId(map, id);
  if (outside !== undefined) return outside;
  throw new ShoalError('INVALID_ARGUMENT', `Container ID ${id} cannot be mapped to a host ID`);
}

/**
 * Refuses an entry that would replace a folder by a file or a file by a folder, before anything is written at that
 * path.
 */
export function refusingTypeChanges(root: string, sink: TarSink): TarSink {
  return {
    entry: (entry) => {
      const existing = lstatSync(pathOf(`${nameOf(root)}/${entry.name}`), { throwIfNoEntry: false });
      const folder = existing?.isDirectory() ?? false;
      if (existing && folder !== (entry.type === 'directory') && !existing.isSymbolicLink())
        throw new ShoalError(
          'INVALID_ARGUMENT',
          folder
            ? `cannot overwrite directory "${entry.name}" with non-directory`
            : `cannot overwrite non-directory "${entry.name}" with directory`,
        );
      sink.entry(entry);
    },
    data: (bytes) => sink.data(bytes),
    hole: (bytes) => sink.hole(bytes),
    endEntry: () => sink.endEntry(),
  };
}
