import { closeSync, openSync, writeFileSync } from 'node:fs';
import { ShoalError } from '#proto/base/errors.ts';
import { decodeFileName, nameOf } from '#proto/image/tar-entry.ts';
import type { MountPoint } from '../../containers/record.ts';
import { decompressed } from '../../image/jobs/compression.ts';
import { TarReader } from '../../image/tar/reader.ts';
import { copyAttributes, isWhiteout, lstatIfExists } from '../../image/tree/attributes.ts';
import { findInLayers } from '../../image/tree/folder-map.ts';
import {
  contentOf,
  entryOf,
  filesOf,
  itemsOf,
  READ_BYTES,
  type TreeItem,
} from '../../image/tree/tree-reader.ts';
import { TreeWriter, type TreeWriterOpts } from '../../image/tree/tree-writer.ts';
import { isEmptyFolder } from '../../linux/files/folder.ts';
import { isWithin } from '../../linux/files/mounts.ts';
import type { ProcessRef } from '../../linux/processes/process.ts';
import type { IdMaps } from '../../linux/security/id-map.ts';
import { resolveUser } from '../../oci/user.ts';
import { accountsIn } from '../accounts.ts';
import {
  archiveAt,
  archiveOfRoot,
  folderAt,
  type PathStat,
  pathStat,
  resolvedPath,
  withOwners,
} from '../archive-entries.ts';
import { archiveRoom } from '../archive-files.ts';
import { type ContainerView, type ENDED, inRootMount, inView, type JobContext } from './container-view.ts';
import { openPart } from './path-jobs.ts';

interface PathArgs {
  readonly view: ContainerView;
  readonly path: string;
}

export function statPath({ view, path }: PathArgs, context: JobContext): Promise<PathStat | typeof ENDED> {
  return inView(view, context, (root) => pathStat(root, path));
}

/** Writes the tar archive of a path to a new file, and returns the metadata of the path. */
export function readPath(
  { view, path, file }: PathArgs & { readonly file: string },
  context: JobContext,
): Promise<PathStat | typeof ENDED> {
  return inView(view, context, (root) => {
    const stat = pathStat(root, path);
    writeAll(file, archiveAt(root, path), context);
    return stat;
  });
}

/** Writes the tar archive of a root file system to a new file. */
export function exportRoot({ root, file }: { root: string; file: string }, context: JobContext): void {
  writeAll(file, archiveOfRoot(root), context);
}

/** Like `exportRoot` for a running container. Its writable layer is in use, so overlayfs must not mount it again. */
export function exportRunning(
  { init, idMaps, file }: { init: ProcessRef; idMaps: IdMaps | undefined; file: string },
  context: JobContext,
): undefined | typeof ENDED {
  return inRootMount(init, context, (root) => writeAll(file, archiveOfRoot(root, idMaps), context));
}

function writeAll(file: string, archive: Iterable<Buffer>, { progress }: JobContext): void {
  // A container can create a sparse file of any size, whose archive would fill the disk.
  const take = archiveRoom(file);
  const fd = openSync(file, 'wx', 0o600);
  try {
    for (const piece of archive) {
      take(piece.length);
      writeFileSync(fd, piece);
      progress(0);
    }
  } finally {
    closeSync(fd);
  }
}

interface WriteArgs extends PathArgs, Pick<TreeWriterOpts, 'keepKinds' | 'folderOwner'> {
  /** A tar archive, compressed or not. */
  readonly file: string;
  /** The container user that will own all files; if absent, the owners in the archive are kept. */
  readonly user?: string | undefined;
  readonly mounts: readonly MountPoint[];
  readonly readonlyRootfs: boolean;
}

/** Unpacks an archive into a folder of a container. */
export function writeArchive(args: WriteArgs, context: JobContext): Promise<undefined | typeof ENDED> {
  const { view, path, file, user, mounts, readonlyRootfs, ...opts } = args;
  return inView(view, context, async (root) => {
    using folder = folderAt(root, path);
    requireWritable(mounts, readonlyRootfs, resolvedPath(root, path));
    const owner = user ? resolveUser(user, [], accountsIn(root.folder.path)) : undefined;
    using writer = new TreeWriter({
      ...opts,
      root: folder.path,
      whiteouts: false,
      isInUse: true,
      onProgress: context.progress,
    });
    const reader = new TarReader(withOwners(writer, owner, root.idMaps));
    for await (const chunk of decompressed(file)) reader.write(chunk);
    reader.end();
    writer.finish();
    return undefined;
  });
}

/**
 * Throws FORBIDDEN if the path is read-only. A mounted volume's own mode takes precedence over that of the root
 * file system. `path` must have all symbolic links resolved.
 */
function requireWritable(mounts: readonly MountPoint[], readonlyRootfs: boolean, path: string): void {
  const volume = mounts
    .filter(({ type, destination }) => type !== 'tmpfs' && isWithin(path, destination))
    .sort((a, b) => b.destination.length - a.destination.length)[0];
  if (volume?.rw === false) throw new ShoalError('FORBIDDEN', 'mounted volume is marked read-only');
  if (!volume && readonlyRootfs) throw new ShoalError('FORBIDDEN', 'container rootfs is marked read-only');
}

/** Copies a folder of an image into an empty volume or subpath, with owners, modes, links and attributes. */
export function fillVolume(
  { from, volume, subpath }: { from: string; volume: string; subpath?: string | undefined },
  { progress }: JobContext,
): void {
  using target = openPart(volume, subpath);
  if (!target?.stat().isDirectory() || !isEmptyFolder(target.path)) return;
  const source = nameOf(from);
  const stats = lstatIfExists(source);
  if (!stats?.isDirectory()) return;
  // Skip the free space check: containers must also start on a nearly full disk, or one that reports no size.
  using writer = new TreeWriter({
    root: target.path,
    whiteouts: false,
    usesReserve: true,
    onProgress: progress,
  });
  copyItem({ entry: entryOf('.', source, stats, 'directory'), path: source, stats }, writer);
  for (const item of itemsOf(source, { whiteouts: false })) copyItem(item, writer);
  writer.finish();
}

/** Copies the writable layer of a running container, without sockets and PID files: they belong to its processes. */
export function copyLayer(
  { from, to, lowers }: { from: string; to: string; lowers: readonly string[] },
  { progress }: JobContext,
): void {
  const source = nameOf(from);
  using writer = new TreeWriter({ root: to, lowers, whiteouts: true, onProgress: progress });
  for (const item of itemsOf(source, { whiteouts: true })) {
    const { type, name } = item.entry;
    if (type !== 'file' || item.stats.nlink > 1 || !name.endsWith('.pid')) copyItem(item, writer);
  }
  writer.finish();
  copyAttributes(source, nameOf(to));
}

const ZEROS = Buffer.alloc(READ_BYTES);
const BLOCK_BYTES = 512;

function copyItem(item: TreeItem, writer: TreeWriter): void {
  const { entry, stats } = item;
  const isSparse = stats.blocks * BLOCK_BYTES < entry.size;
  writer.entry({ ...entry, mtime: stats.mtimeMs / 1000 });
  for (const piece of entry.size > 0 ? contentOf(item) : []) {
    if (isSparse && piece.equals(ZEROS.subarray(0, piece.length))) writer.hole(piece.length);
    else writer.data(piece);
  }
  writer.endEntry();
}

/** A changed file of a container, as `docker diff` shows it. */
export interface FileChange {
  readonly Path: string;
  /** 0 modified, 1 added, 2 deleted. */
  readonly Kind: 0 | 1 | 2;
}

/** Size limit of the change list. The daemon's main thread needs about a second to parse and serialize this much. */
const CHANGES_CHARS_MAX = 64 * 1024 * 1024;
const CHANGE_CHARS = '{"Path":"/","Kind":0},'.length;

/** Lists the changes in the writable layer of a container, ordered by path. */
export function changesOf(
  { upper, lowers }: { upper: string; lowers: readonly string[] },
  { progress }: JobContext,
): FileChange[] {
  const layers = lowers.map(nameOf);
  const changes: FileChange[] = [];
  // The files in a folder that no layer has need no search. They follow their folder.
  let newFolder: string | undefined;
  let chars = 0;
  for (const { name, stats } of filesOf(nameOf(upper))) {
    progress(0);
    chars += name.length + CHANGE_CHARS;
    if (chars > CHANGES_CHARS_MAX)
      throw new ShoalError(
        'RESOURCE_EXHAUSTED',
        `the container has more than ${changes.length} changed files, too many to list: see ${upper}`,
      );
    const isInNew = newFolder !== undefined && name.startsWith(newFolder);
    const below = isInNew ? undefined : findInLayers(layers, name);
    if (!isInNew && below === undefined) newFolder = `${name}/`;
    changes.push({ Path: `/${decodeFileName(name)}`, Kind: isWhiteout(stats) ? 2 : isFileAt(below) ? 0 : 1 });
  }
  return changes;
}

function isFileAt(path: string | undefined): boolean {
  const stats = path === undefined ? undefined : lstatIfExists(path);
  return stats !== undefined && !isWhiteout(stats);
}
