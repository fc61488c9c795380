import { lchownSync, lstatSync, mkdirSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import { decompressed } from '../../image/jobs/compression.ts';
import type { JobContext, PackedTree } from '../../image/jobs/job-context.ts';
import { nameOf, type TarEntry } from '../../image/tar/entry.ts';
import { isTarHeader, TarReader } from '../../image/tar/reader.ts';
import { EMPTY_FILE_ENTRY } from '../../image/tar/writer.ts';
import { lstatIfExists } from '../../image/tree/attributes.ts';
import { contentOf, entryOf, typeOf } from '../../image/tree/tree-reader.ts';
import { TreeWriter } from '../../image/tree/tree-writer.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { BuildStyle } from '../style.ts';
import { type CopiedLayer, copyAsLayer, copyFolder, type LayerFolder, placeFolder } from './folder-copy.ts';
import { type ModeChange, parseMode } from './mode.ts';
import { buildkitOwner, type Owner, resolveOwner } from './owner.ts';

export type CopySourceFile =
  | {
      readonly root: string;
      readonly path: string;
      /** Overrides the copy's destination for this source; ends with a slash for a folder. */
      readonly dest?: string;
      /** Unpack the source if it is an archive. */
      readonly unpack: boolean;
      /** Patterns of files in a source folder that are not copied. */
      readonly exclude: readonly string[];
    }
  /** The content of a heredoc. */
  | { readonly name: string; readonly content: string };

export interface CopyArgs {
  /** Root folder of the file system to copy into. */
  readonly root: string;
  /** Absolute destination path; a trailing slash means a folder. If there are no sources, this folder is created. */
  readonly dest: string;
  readonly sources: readonly CopySourceFile[];
  /** Owner as `user[:group]`. Names are looked up in the destination's file system. */
  readonly chown?: string;
  /** Without `chown`, files keep the owners that they have in the source. */
  readonly keepOwners?: boolean;
  /** BuildKit resolves `chown` differently from the classic builder, and never applies it to unpacked archives. */
  readonly style: BuildStyle;
  /** File mode, octal or symbolic such as `u=rwX,go=rX`. */
  readonly chmod?: string;
  /** Modification time of generated files, in seconds since the epoch. */
  readonly mtime: number;
  /** Set if `root` is a new overlay mount: the copied files can be packed at once. */
  readonly layer?: CopiedLayer;
  /** If true, a folder that becomes a layer is only prepared, not copied, so that two threads can share the copying. */
  readonly isShared?: boolean;
}

/**
 * Defined only if `layer` was given and the only source is a folder: the packed layer or, with `isShared`, the prepared
 * folder that the caller must still copy.
 */
export type CopyResult = { readonly packed: PackedTree } | { readonly prepared: LayerFolder } | undefined;

interface CopyContext {
  readonly args: CopyArgs;
  readonly owner: Owner;
  /** Owner of all copied files; undefined if they keep their own. */
  readonly fileOwner: Owner | undefined;
  readonly mode: ModeChange | undefined;
  readonly context: JobContext;
}

/** Applies a COPY, ADD or WORKDIR instruction to a file system. */
export async function copyFiles(args: CopyArgs, context: JobContext): Promise<CopyResult> {
  const owner = chownOf(args);
  const copying = {
    args,
    owner,
    fileOwner: args.keepOwners && args.chown === undefined ? undefined : owner,
    mode: args.chmod === undefined ? undefined : parseMode(args.chmod),
    context,
  };
  if (args.sources.length === 0) makeFolders(pathInRoot(args.root, args.dest), copying.owner);
  let layer: CopyResult;
  for (const source of args.sources) layer = await copyOne(source, copying);
  return layer;
}

function chownOf({ chown, root, style }: CopyArgs): Owner {
  if (chown === undefined) return { uid: 0, gid: 0 };
  if (style === 'buildkit') return buildkitOwner(chown, root);
  try {
    return resolveOwner(chown, root);
  } catch (error) {
    const message = `unable to convert uid/gid chown string to host mapping: ${(error as Error).message}`;
    throw invalid(message, { cause: error });
  }
}

async function copyOne(source: CopySourceFile, copying: CopyContext): Promise<CopyResult> {
  if ('content' in source) {
    const bytes = Buffer.from(source.content);
    const generatedEntry = { ...EMPTY_FILE_ENTRY, size: bytes.length, mtime: copying.args.mtime };
    writeFile(source.name, generatedEntry, [bytes], copying.args.dest, copying);
    return undefined;
  }
  const wanted = source.dest ?? copying.args.dest;
  const dest = pathInRoot(copying.args.root, wanted);
  const real = pathInRoot(source.root, source.path);
  const stats = lstatSync(real);
  if (stats.isDirectory()) return await copyTo(dest, real, source.exclude, copying);
  if (source.unpack && stats.isFile() && (await isArchive(real))) {
    await unpackInto(real, dest, copying);
    return undefined;
  }
  const entry = entryOf('', nameOf(real), stats, typeOf(stats));
  const content = entry.type === 'file' ? contentOf({ entry, path: nameOf(real) }) : [];
  writeFile(basename(source.path), entry, content, wanted, copying);
  return undefined;
}

/** Copies a folder to the destination folder, which is created if necessary. Other files in the destination stay. */
async function copyTo(
  dest: string,
  from: string,
  exclude: readonly string[],
  copying: CopyContext,
): Promise<CopyResult> {
  const { args, owner, fileOwner, mode, context } = copying;
  makeFolders(dest, owner);
  const copy = { from, to: dest, exclude, owner: fileOwner, mode };
  if (args.layer && args.sources.length === 1) {
    const folder = placeFolder(copy, { root: args.root, chmod: args.chmod, ...args.layer });
    // Folders with extended attributes are copied here: their Buffers would reach another thread as plain Uint8Arrays.
    if (args.isShared && folder.below.size === 0) return { prepared: folder };
    const packed = await copyAsLayer(folder, 'both', context);
    return packed && { packed };
  }
  copyFolder(copy, context);
  return undefined;
}

function fileOwnerOf({ fileOwner }: CopyContext): { readonly owner?: Owner } {
  return fileOwner === undefined ? {} : { owner: fileOwner };
}

/** Writes a file: below the destination under its own name if that is a folder, otherwise at the destination path. */
function writeFile(
  name: string,
  entry: TarEntry,
  content: Iterable<Buffer>,
  wanted: string,
  copying: CopyContext,
): void {
  const dest = pathInRoot(copying.args.root, wanted);
  const isFolder = wanted.endsWith('/') || lstatIfExists(nameOf(dest))?.isDirectory() === true;
  const path = isFolder ? join(dest, name) : dest;
  makeFolders(dirname(path), copying.owner);
  using writer = new TreeWriter({ root: dirname(path), whiteouts: false, ...fileOwnerOf(copying) });
  writer.entry(withMode({ ...entry, name: nameOf(basename(path)) }, copying));
  for (const piece of content) {
    copying.context.check();
    writer.data(piece);
  }
  writer.endEntry();
}

function withMode(entry: TarEntry, { mode }: CopyContext): TarEntry {
  if (mode === undefined || entry.type === 'symlink') return entry;
  return { ...entry, mode: mode(entry.mode, entry.type === 'directory') };
}

async function unpackInto(
  archive: string,
  dest: string,
  { owner, args, context }: CopyContext,
): Promise<void> {
  makeFolders(dest, owner);
  // Without `--chown`, unpacked files keep the owners recorded in the archive.
  const owned = args.chown === undefined || args.style === 'buildkit' ? {} : { owner };
  using writer = new TreeWriter({ root: dest, whiteouts: false, ...owned });
  const reader = new TarReader(writer);
  for await (const chunk of decompressed(archive)) {
    context.check();
    reader.write(chunk);
  }
  reader.end();
  writer.finish();
}

const HEADER_BYTES = 512;

/** True if the file's content is a tar archive, compressed or not. */
async function isArchive(path: string): Promise<boolean> {
  let head = Buffer.alloc(0);
  try {
    for await (const chunk of decompressed(path)) {
      head = Buffer.concat([head, chunk.subarray(0, HEADER_BYTES)]);
      if (head.length >= HEADER_BYTES) break;
    }
  } catch {
    return false;
  }
  return isTarHeader(head.subarray(0, HEADER_BYTES));
}

/** Creates a folder and its missing parents. The new folders belong to `owner`. */
function makeFolders(path: string, owner: Owner): void {
  const existing = lstatIfExists(nameOf(path));
  if (existing?.isDirectory()) return;
  if (existing) throw invalid(`cannot copy to non-directory: ${path}`);
  makeFolders(dirname(path), owner);
  mkdirSync(path, { mode: 0o755 });
  lchownSync(path, owner.uid, owner.gid);
}
