import { lstatSync, readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import type { JobContext, PackedTree } from '../../image/jobs/job-context.ts';
import { packChunks } from '../../image/jobs/pack.ts';
import { decodeFileName, nameOf, type TarEntry } from '../../image/tar/entry.ts';
import { headerOf, paddingOf, TAR_END } from '../../image/tar/writer.ts';
import { clampedTime, lstatIfExists, setTime, xattrsOf } from '../../image/tree/attributes.ts';
import { archiveOf, contentOf, itemsOf, READ_BYTES } from '../../image/tree/tree-reader.ts';
import { TreeWriter } from '../../image/tree/tree-writer.ts';
import { IgnorePatterns } from './ignore.ts';
import { type ModeChange, parseMode } from './mode.ts';
import type { Owner } from './owner.ts';

export interface FolderCopy {
  readonly from: string;
  /** An existing folder. Its other files stay. */
  readonly to: string;
  /** Patterns of files that are not copied. */
  readonly exclude: readonly string[];
  /** Default: files keep their owners. */
  readonly owner: Owner | undefined;
  readonly mode: ModeChange | undefined;
}

/** A layer that is made of one copied folder. */
export interface CopiedLayer {
  /** The upper folder of the overlay mount that is copied to. It has no other changes. */
  readonly upper: string;
  /** Path of the layer's archive, which is written. */
  readonly archive: string;
}

type Xattrs = TarEntry['xattrs'];

/** Copies the content and the modification time of a folder. */
export function copyFolder(copy: FolderCopy, context: JobContext): void {
  for (const _ of copied(copy, { prefix: '', below: new Map(), part: 'files' }, context));
}

/** A folder whose copy becomes a layer, with the destination that placeFolder() has prepared. */
export interface LayerFolder extends Omit<FolderCopy, 'mode'> {
  /** Path of the layer's archive, which is written. */
  readonly archive: string;
  readonly chmod: string | undefined;
  /** Name of the destination in the archive, with a slash at the end. */
  readonly prefix: string;
  /** Extended attributes that folders have in the layers below, by name. */
  readonly below: ReadonlyMap<string, Xattrs>;
  /** The destination and its parents, as the beginning of the archive. */
  readonly parents: Uint8Array;
}

/**
 * Prepares copying a folder into an overlay mount at `root`. The files are written to the upper folder directly, which takes
 * less time. Nothing may read the mount afterwards.
 */
export function placeFolder(
  { mode: _, to, ...copy }: FolderCopy,
  { root, upper, archive, chmod }: CopiedLayer & Pick<LayerFolder, 'chmod'> & { readonly root: string },
): LayerFolder {
  const path = relative(root, to);
  const below = folderXattrs(copy.from, to);
  // Setting the time makes overlayfs copy up the destination and its parents, if they are in a lower layer.
  setTime(nameOf(to), timeOf(copy.from));
  const parents = [...archiveOf(upper, { whiteouts: true })].filter((chunk) => chunk !== TAR_END);
  const prefix = path === '' ? '' : `${nameOf(path)}/`;
  return { ...copy, to: join(upper, path), archive, chmod, prefix, below, parents: Buffer.concat(parents) };
}

/** The output of a folder's copy: the layer's files, its archive, or both in one pass. */
export type CopyPart = 'files' | 'archive' | 'both';

/** Copies a prepared folder, packs its archive, or does both, so that each file is read once. */
export async function copyAsLayer(
  { chmod, ...folder }: LayerFolder,
  part: CopyPart,
  context: JobContext,
): Promise<PackedTree | undefined> {
  const copy = { ...folder, mode: chmod === undefined ? undefined : parseMode(chmod) };
  const target = { ...folder, part };
  if (part === 'files') {
    for (const _ of copied(copy, target, context));
    return undefined;
  }
  let contentBytes = 0;
  function* chunks(): Generator<Buffer> {
    yield Buffer.from(folder.parents);
    contentBytes = yield* copied(copy, target, context);
    yield TAR_END;
  }
  const packed = await packChunks(folder.archive, chunks(), context);
  return { ...packed, contentBytes };
}

type CopyTarget = Pick<LayerFolder, 'prefix' | 'below'> & { readonly part: CopyPart };

/** Copies a folder, yields it as parts of an archive and returns the size of its files. */
function* copied(
  { from, to, exclude, owner, mode }: FolderCopy,
  { prefix, below, part }: CopyTarget,
  context: JobContext,
): Generator<Buffer, number> {
  const excluded = new IgnorePatterns(exclude.join('\n'));
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  const isPacked = part !== 'files';
  using writer =
    part === 'archive' ? undefined : new TreeWriter({ root: to, whiteouts: false, ...(owner && { owner }) });
  let contentBytes = 0;
  for (const item of itemsOf(nameOf(from), { whiteouts: false })) {
    context.check();
    if (!excluded.isEmpty && excluded.matches(item.entry.name)) continue;
    const entry = withAttributes(item.entry, mode, below);
    refuseWhiteout(entry);
    writer?.entry(entry);
    if (isPacked)
      yield headerOf({ ...entry, ...owner, ...namesBelow(prefix, entry), mtime: clampedTime(entry.mtime) });
    if (entry.type === 'file' && entry.size > 0) {
      for (const piece of contentOf(item, buffer)) {
        context.check();
        writer?.data(piece);
        if (isPacked) yield piece;
      }
      contentBytes += entry.size;
      if (isPacked) yield paddingOf(entry.size);
    }
    writer?.endEntry();
  }
  if (writer) {
    writer.finish();
    setTime(nameOf(to), timeOf(from));
  }
  return contentBytes;
}

/** Throws for a character device 0:0: in an upper folder it would be a whiteout. Overlayfs refuses to create one, too. */
function refuseWhiteout({ name, type, major, minor }: TarEntry): void {
  if (type === 'char' && major === 0 && minor === 0)
    throw invalid(`${decodeFileName(name)}: a device 0:0 cannot be copied`);
}

function namesBelow(prefix: string, { name, type, linkName }: TarEntry): Pick<TarEntry, 'name' | 'linkName'> {
  return { name: prefix + name, linkName: type === 'link' ? prefix + linkName : linkName };
}

function withAttributes(entry: TarEntry, mode: ModeChange | undefined, below: CopyTarget['below']): TarEntry {
  const isFolder = entry.type === 'directory';
  const xattrs = isFolder ? below.get(entry.name) : undefined;
  if (xattrs === undefined && (mode === undefined || entry.type === 'symlink')) return entry;
  return {
    ...entry,
    ...(mode && entry.type !== 'symlink' && { mode: mode(entry.mode, isFolder) }),
    ...(xattrs && { xattrs: new Map([...xattrs, ...entry.xattrs]) }),
  };
}

/** Returns the extended attributes of each subfolder of `to` that also exists in `from`, by relative path. */
function folderXattrs(
  from: string,
  to: string,
  prefix = '',
  found = new Map<string, Xattrs>(),
): typeof found {
  for (const item of readdirSync(join(from, prefix), { withFileTypes: true })) {
    const name = prefix + item.name;
    if (!item.isDirectory() || !lstatIfExists(nameOf(join(to, name)))?.isDirectory()) continue;
    const xattrs = xattrsOf(nameOf(join(to, name)));
    if (xattrs.size > 0) found.set(nameOf(name), xattrs);
    folderXattrs(from, to, `${name}/`, found);
  }
  return found;
}

function timeOf(path: string): number {
  return lstatSync(path).mtimeMs / 1000;
}
