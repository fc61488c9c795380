import { lstatSync } from 'node:fs';
import { join, relative } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import { decodeFileName, nameOf, pathOf, type TarEntry } from '#proto/image/tar-entry.ts';
import { headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { Handle } from '../../linux/files/handle.ts';
import type { JobContext, PackedTree } from '../jobs/job-context.ts';
import { compressTo } from '../jobs/pack.ts';
import { clampedTime, setTime } from '../tree/attributes.ts';
import { archiveOf, contentOf, READ_BYTES } from '../tree/tree-reader.ts';
import { TreeWriter } from '../tree/tree-writer.ts';
import type { KeptAttributes } from './merge.ts';
import { type ModeChange, parseMode } from './mode.ts';
import type { Owner } from './owner.ts';
import { type Selection, selectedItems } from './selection.ts';

/** Paths are in latin1 form (tar/entry.ts). */
export interface FolderCopy extends Selection {
  readonly from: string;
  /** An existing folder. Its other files stay. */
  readonly to: string;
  /** Default: files keep their owners. */
  readonly owner: Owner | undefined;
  readonly chmod: string | undefined;
  /** Attributes that existing folders keep, by name. */
  readonly kept: ReadonlyMap<string, KeptAttributes>;
}

/** A layer that is made of one copied folder. */
export interface CopiedLayer {
  /** The upper folder of the overlay mount that is copied to. It has no other changes. */
  readonly upper: string;
  /** Path of the layer's archive, which is written. */
  readonly archive: string;
}

/** Copies the content and the modification time of a folder. */
export function copyFolder(copy: FolderCopy, context: JobContext): void {
  for (const _ of copied(copy, { prefix: '', part: 'files' }, context));
}

/** A folder whose copy becomes a layer, with the destination that placeFolder() has prepared. */
export interface LayerFolder extends FolderCopy {
  /** Path of the layer's archive, which is written. */
  readonly archive: string;
  /** Name of the destination in the archive, with a slash at the end. */
  readonly prefix: string;
  /** The destination and its parents, as the beginning of the archive. */
  readonly parents: Uint8Array;
}

/**
 * Prepares copying a folder into an overlay mount at `root`. The files are written to the upper folder directly, which takes
 * less time. Nothing may read the mount afterwards.
 */
export function placeFolder(
  { to, ...copy }: FolderCopy,
  { root, upper, archive }: CopiedLayer & { readonly root: string },
): LayerFolder {
  const path = relative(nameOf(root), to);
  // Setting the time makes overlayfs copy up the destination and its parents, if they are in a lower layer.
  setTime(to, timeOf(copy.from));
  const parents = [...archiveOf(upper, { whiteouts: true })].filter((chunk) => chunk !== TAR_END);
  const prefix = path === '' ? '' : `${path}/`;
  return { ...copy, to: join(nameOf(upper), path), archive, prefix, parents: Buffer.concat(parents) };
}

/** The output of a folder's copy: the layer's files, its archive, or both in one pass. */
export type CopyPart = 'files' | 'archive' | 'both';

/** Copies a prepared folder, packs its archive, or does both, so that each file is read once. */
export async function copyAsLayer(
  folder: LayerFolder,
  part: CopyPart,
  context: JobContext,
): Promise<PackedTree | undefined> {
  const target = { prefix: folder.prefix, part };
  if (part === 'files') {
    for (const _ of copied(folder, target, context));
    return undefined;
  }
  let contentBytes = 0;
  function* chunks(): Generator<Buffer> {
    yield Buffer.from(folder.parents);
    contentBytes = yield* copied(folder, target, context);
    yield TAR_END;
  }
  const packed = await compressTo(folder.archive, chunks(), context);
  return { ...packed, contentBytes };
}

type CopyTarget = Pick<LayerFolder, 'prefix'> & { readonly part: CopyPart };

/** Copies a folder, yields it as parts of an archive and returns the size of its files. */
function* copied(
  copy: FolderCopy,
  { prefix, part }: CopyTarget,
  context: JobContext,
): Generator<Buffer, number> {
  const { from, to, owner, chmod, kept } = copy;
  const mode = chmod === undefined ? undefined : parseMode(chmod);
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  const isPacked = part !== 'files';
  using folder = Handle.open(pathOf(to));
  using writer = part === 'archive' ? undefined : new TreeWriter({ root: folder.path, whiteouts: false });
  let contentBytes = 0;
  for (const item of selectedItems(from, copy)) {
    context.check();
    const entry = withKept(copiedEntry(item.entry, owner, mode), kept.get(item.entry.name));
    writer?.entry(entry);
    if (isPacked) yield headerOf({ ...entry, ...namesBelow(prefix, entry), mtime: clampedTime(entry.mtime) });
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
    setTime(to, timeOf(from));
  }
  return contentBytes;
}

/**
 * Returns the entry of a copied file, with the owner and mode that the instruction sets. Throws for a character device 0:0: in an
 * upper folder it would be a whiteout. Overlayfs refuses to create one, too.
 */
export function copiedEntry(
  entry: TarEntry,
  owner: Owner | undefined,
  mode: ModeChange | undefined,
): TarEntry {
  const { name, type, major, minor } = entry;
  if (type === 'char' && major === 0 && minor === 0)
    throw invalid(`${decodeFileName(name)}: a device 0:0 cannot be copied`);
  const newMode = mode && type !== 'symlink' ? mode(entry.mode, type === 'directory') : entry.mode;
  return { ...entry, ...owner, mode: newMode };
}

function namesBelow(prefix: string, { name, type, linkName }: TarEntry): Pick<TarEntry, 'name' | 'linkName'> {
  return { name: prefix + name, linkName: type === 'link' ? prefix + linkName : linkName };
}

function withKept(entry: TarEntry, kept: KeptAttributes | undefined): TarEntry {
  return kept ? { ...entry, ...kept, xattrs: new Map([...kept.xattrs, ...entry.xattrs]) } : entry;
}

function timeOf(path: string): number {
  return lstatSync(pathOf(path)).mtimeMs / 1000;
}
