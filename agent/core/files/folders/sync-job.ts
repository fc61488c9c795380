import {
  closeSync,
  constants,
  fsyncSync,
  lchownSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { invalid, refused } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY } from '#proto/image/tar-writer.ts';
import type { FolderOwner } from '#proto/types/settings/folder-table.ts';
import { FILES } from '#proto/types/volumes/folders.ts';
import { setTime } from '../../image/tree/attributes.ts';
import { contentOf, filesOf } from '../../image/tree/tree-reader.ts';
import { syncToDiskNow } from '../../linux/files/durable.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { syncFileSystemNow } from '../../linux/sys.ts';
import type { JobContext } from '../helpers/container-view.ts';
import { FolderTree, setOwner } from './folder-tree.ts';
import { type Action, actionFor, FOLDER, type Version } from './merge.ts';

export interface SyncArgs {
  /** The volume's data folder. */
  readonly volume: string;
  /** The mounted path in the volume. */
  readonly subpath: string;
  /** The project's files for that path, mounted at `root`. */
  readonly image?: { readonly id: string; readonly root: string } | undefined;
  readonly owner?: FolderOwner | undefined;
}

/** The paths that tasks and the project have both changed, relative to the volume's folder of the project. */
export interface Conflicts {
  readonly count: number;
  readonly first: readonly string[];
}

const CONFLICTS_NAMED_MAX = 10;
/** In the volume, so that a rename puts each file in place whole. */
const INCOMING = 'incoming';

/** Writes what the project has changed to a path of a volume, and creates that path if it is missing. */
export function syncFolder({ volume, image, owner, ...args }: SyncArgs, { progress }: JobContext): Conflicts {
  const subpath = nameOf(args.subpath);
  using tree = new FolderTree(volume, progress);
  const record = readRecord(volume);
  const isDue = image !== undefined && record.images.get(subpath) !== image.id;
  using source = isDue ? new FolderTree(image.root, progress) : undefined;
  const conflicts = image && source ? merge({ volume, subpath, tree, source, record, progress }, image) : [];
  if (tree.at(subpath, (_, stats) => stats) === undefined) tree.makeFolder(subpath);
  if (owner !== undefined) tree.maybeSetOwner(subpath, owner);
  const first = conflicts
    .slice(0, CONFLICTS_NAMED_MAX)
    .map((name) => decodeFileName(name.slice(FILES.length)));
  return { count: conflicts.length, first };
}

interface Merging extends Pick<JobContext, 'progress'> {
  readonly volume: string;
  readonly subpath: string;
  readonly tree: FolderTree;
  readonly source: FolderTree;
  readonly record: FillRecord;
}

interface Change {
  readonly name: string;
  readonly wanted: Version | undefined;
  readonly action: Action;
}

/** Returns the conflicts. The record lists old and new versions while files change, so that a crash makes none look like a task's. */
function merge(merging: Merging, image: NonNullable<SyncArgs['image']>): string[] {
  const { volume, subpath, record } = merging;
  const changes = changesOf(merging, versionsOf(merging, image.root));
  const writes = changes.filter(({ action }) => action === 'write');
  const incoming = join(volume, INCOMING);
  rmSync(incoming, { recursive: true, force: true });
  try {
    mkdirSync(incoming, 0o700);
    for (const [index, { name }] of writes.entries()) stage(merging, name, join(incoming, String(index)));
    syncFileSystemNow(volume);
    record.images.delete(subpath);
    for (const { name, wanted } of writes)
      if (wanted) record.written.set(name, [...(record.written.get(name) ?? []), wanted]);
    writeRecord(volume, record);
    const conflicts = apply(merging, changes, incoming);
    syncFileSystemNow(volume);
    if (conflicts.length === 0) record.images.set(subpath, image.id);
    writeRecord(volume, record);
    return conflicts;
  } finally {
    rmSync(incoming, { recursive: true, force: true });
  }
}

/** Returns the project's files by their names in the volume, each folder before its content. */
function versionsOf({ subpath, source }: Merging, root: string): Map<string, Version> {
  const versionOf = (path: string, stats: Stats): Version => [
    source.contentAt(path, stats),
    stats.mode & 0o755,
  ];
  const top = source.at(FILES, (path, stats) => stats && versionOf(path, stats));
  if (top === undefined) throw invalid(`expected /${FILES} in the image of a folder: deploy the stack again`);
  const versions = new Map([[subpath, top]]);
  if (top[0] !== FOLDER) return versions;
  for (const { name, path, stats } of filesOf(nameOf(join(root, FILES))))
    versions.set(`${subpath}/${name}`, versionOf(path, stats));
  return versions;
}

/** Removals come first, the deepest first, because they may make room for another kind of file. */
function changesOf({ subpath, tree, record }: Merging, versions: ReadonlyMap<string, Version>): Change[] {
  const gone = [...record.written.keys()].filter(
    (name) => name.startsWith(`${subpath}/`) && !versions.has(name),
  );
  const changeOf = (name: string): Change => {
    const [wanted, written = []] = [versions.get(name), record.written.get(name)];
    return { name, wanted, action: actionFor({ wanted, written, current: () => tree.content(name) }) };
  };
  return [...gone.sort().reverse(), ...versions.keys()]
    .map(changeOf)
    .filter(({ action }) => action !== 'keep');
}

function inImage({ subpath }: Merging, name: string): string {
  return FILES + name.slice(subpath.length);
}

/** Copies a file or link of the image. */
function stage(merging: Merging, name: string, file: string): void {
  merging.source.at(inImage(merging, name), (path, stats) => {
    if (stats?.isSymbolicLink()) {
      symlinkSync(readlinkSync(pathOf(path), 'buffer'), file);
      lchownSync(file, stats.uid, stats.gid);
    } else if (stats?.isFile()) copyFile(merging, { path, stats }, file);
  });
}

function copyFile(
  { progress }: Merging,
  { path, stats }: { path: string; stats: Stats },
  file: string,
): void {
  const fd = openSync(file, 'wx', 0o600);
  try {
    for (const piece of contentOf({ entry: { ...EMPTY_FILE_ENTRY, size: stats.size }, path })) {
      writeFileSync(fd, piece);
      progress(piece.length);
    }
  } finally {
    closeSync(fd);
  }
  setOwner(nameOf(file), stats);
  setTime(nameOf(file), stats.mtimeMs / 1000);
}

/** Changes the volume and the record in memory, and returns the conflicts. */
function apply(merging: Merging, changes: readonly Change[], incoming: string): string[] {
  const { tree, record } = merging;
  const conflicts: string[] = [];
  let staged = 0;
  for (const change of changes) {
    const { name, wanted, action } = change;
    const file = action === 'write' ? join(incoming, String(staged++)) : undefined;
    if (action === 'remove' && isUntouched(merging, name)) tree.remove(name);
    if (action === 'conflict' || (file && !write(merging, change, file))) conflicts.push(name);
    else if (wanted === undefined) record.written.delete(name);
    else record.written.set(name, [wanted]);
  }
  return conflicts;
}

/** Reads the volume again: a running task may have written while the files were staged. */
function isUntouched({ tree, record }: Merging, name: string): boolean {
  const found = tree.content(name);
  return found === undefined || (record.written.get(name) ?? []).some(([content]) => content === found);
}

function write(merging: Merging, { name, wanted }: Change, file: string): boolean {
  const { tree, source } = merging;
  const isFolder = wanted?.[0] === FOLDER;
  if (wanted?.[0] === 'other' || !isUntouched(merging, name)) return false;
  const hasOtherKind = tree.at(name, (_, stats) => stats !== undefined && stats.isDirectory() !== isFolder);
  if (hasOtherKind) tree.remove(name);
  if (!isFolder) return tree.put(name, file);
  return tree.makeFolder(
    name,
    source.at(inImage(merging, name), (_, stats) => stats),
  );
}

/** Beside `files` in the volume, where tasks do not see it. So it moves, and is backed up, with the data. */
const RECORD = 'deployed.json';
/** Above the record of the most files that a client sends, with paths of 200 bytes. */
const RECORD_BYTES_MAX = 256 * 1024 * 1024;

/** What deployments have written to a volume. Paths start at its top, and are in latin1 form (../../image/tar/entry.ts). */
interface FillRecord {
  readonly written: Map<string, readonly Version[]>;
  /** By mounted path: the id of the image that was applied there without a conflict. */
  readonly images: Map<string, string>;
}

function readRecord(volume: string): FillRecord {
  using file = unlessMissing(() => Handle.openUnfollowed(join(volume, RECORD)));
  if (file === undefined) return { written: new Map(), images: new Map() };
  const stats = file.stat();
  const isReadable = stats.isFile() && stats.size <= RECORD_BYTES_MAX;
  const found = isReadable ? maybeParseJson(readFileSync(file.path, 'utf8')) : undefined;
  const { written, images } = isJsonObject(found) ? found : {};
  if (Array.isArray(written) && Array.isArray(images))
    return { written: new Map(written), images: new Map(images) };
  throw refused(
    `${join(volume, RECORD)} is damaged: delete it. Files that differ from the project's then count as written by tasks`,
  );
}

function writeRecord(volume: string, { written, images }: FillRecord): void {
  const next = join(volume, `${RECORD}.new`);
  rmSync(next, { force: true });
  const fd = openSync(next, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    writeFileSync(fd, JSON.stringify({ written: [...written], images: [...images] }));
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(next, join(volume, RECORD));
  syncToDiskNow(volume);
}
