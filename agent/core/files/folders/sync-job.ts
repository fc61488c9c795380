import {
  closeSync,
  lchownSync,
  mkdirSync,
  openSync,
  readlinkSync,
  rmSync,
  type Stats,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import { decodeFileName, nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { EMPTY_FILE_ENTRY } from '#proto/image/tar-writer.ts';
import type { FolderOwner } from '#proto/types/settings/folder-table.ts';
import { deletionRuleOf, FILES, type FolderManifest, isDesktopFile } from '#proto/types/volumes/folders.ts';
import { setTime } from '../../image/tree/attributes.ts';
import { contentOf, filesOf } from '../../image/tree/tree-reader.ts';
import { syncFileSystemNow } from '../../linux/sys.ts';
import type { OciUser } from '../../oci/types.ts';
import type { JobContext } from '../helpers/container-view.ts';
import { type FillRecord, readManifest, readRecord, writeRecord } from './fill-record.ts';
import { FolderTree, setOwner } from './folder-tree.ts';
import { overwrite, undoOverwrite } from './in-place.ts';
import { type Action, actionFor, FOLDER, type Version } from './merge.ts';
import { canWrite, maybeClaim, ownerOfNew } from './owners.ts';

export interface SyncArgs {
  /** The volume's data folder. */
  readonly volume: string;
  /** The mounted path in the volume. */
  readonly subpath: string;
  /** The project's files for that path, mounted at `root`. */
  readonly image?: { readonly id: string; readonly root: string } | undefined;
  /** Also applies the image that this path has had last: the mount of a path above or below it may have written other files since. */
  readonly isForced?: boolean;
  /** A rollback returns to the image, so the files that deployments have added since are deleted, whether Git tracked them or not. */
  readonly isRestored?: boolean;
  /** Running containers use the volume. */
  readonly isInUse?: boolean;
  readonly owner?: FolderOwner | undefined;
  /** The task's user, if it is not root and the mount is writable. */
  readonly writer?: OciUser | undefined;
}

/** Relative to the volume's folder of the project. */
export interface Paths {
  readonly count: number;
  readonly first: readonly string[];
}

export interface SyncResult {
  /** The project's version was not written, because the volume has another that must stay. */
  readonly conflicts: Paths;
  /** The files that stay although the project has just lost them. */
  readonly left: Paths;
  /** The owner of the mounted path, if the writer cannot write to it. */
  readonly closedBy?: number;
}

type Merged = Record<'conflicts' | 'left', string[]>;

const PATHS_NAMED_MAX = 10;
/** In the volume, so that a rename puts each file in place whole. */
const INCOMING = 'incoming';

/**
 * Writes what the project has changed to a path of a volume. A mount needs its path, so a missing one gets all of the project's
 * files, or becomes an empty folder if the project has none.
 */
export function syncFolder(
  { volume, image, owner, writer, isForced, isRestored = false, isInUse = false, ...args }: SyncArgs,
  { progress }: JobContext,
): SyncResult {
  const subpath = nameOf(args.subpath);
  using tree = new FolderTree(volume, progress);
  undoOverwrite(tree, volume);
  const record = readRecord(volume);
  const mounted = tree.at(subpath, (_, stats) => stats);
  const isMissing = mounted === undefined;
  const isDue = image !== undefined && (isForced || isMissing || record.images.get(subpath) !== image.id);
  using source = isDue ? new FolderTree(image.root, progress) : undefined;
  const sent = source?.at(FILES, (_, stats) => stats);
  const ownerOf = (stats: Stats): FolderOwner => ownerOfNew(stats, { mounted, sent, writer });
  const { conflicts = [], left = [] } =
    image && source
      ? merge(
          { volume, subpath, tree, source, record, progress, ownerOf, isInUse, isMissing, isRestored },
          image,
        )
      : {};
  if (tree.at(subpath, (_, stats) => stats) === undefined) tree.makeFolder(subpath);
  if (owner !== undefined) tree.maybeSetOwner(subpath, owner);
  if (writer !== undefined) maybeClaim(tree, subpath, writer, progress);
  const top = tree.at(subpath, (_, stats) => stats);
  const closed = writer && top && !canWrite(top, writer) && { closedBy: top.uid };
  return { conflicts: pathsOf(conflicts), left: pathsOf(left), ...closed };
}

function pathsOf(names: readonly string[]): Paths {
  const first = names.slice(0, PATHS_NAMED_MAX).map((name) => decodeFileName(name.slice(FILES.length)));
  return { count: names.length, first };
}

interface Merging extends Pick<JobContext, 'progress'> {
  readonly volume: string;
  readonly subpath: string;
  readonly tree: FolderTree;
  readonly source: FolderTree;
  readonly record: FillRecord;
  readonly ownerOf: (sent: Stats) => FolderOwner;
  readonly isInUse: boolean;
  readonly isRestored: boolean;
  /** The volume lacks the mounted path, and with it all that deployments have written there. */
  readonly isMissing: boolean;
}

interface Change {
  readonly name: string;
  readonly wanted: Version | undefined;
  readonly action: Action;
}

/** The record lists old and new versions while files change, so that a crash makes none look like a task's. */
function merge(merging: Merging, image: NonNullable<SyncArgs['image']>): Merged {
  const { volume, subpath, record } = merging;
  const [versions, manifest] = [versionsOf(merging, image.root), readManifest(image.root)];
  const { serial, restoredSerial } = noteApplied(merging, image.id);
  const isNewer = (name: string): boolean => (record.added.get(name) ?? 0) > restoredSerial;
  const changes = changesOf(merging, versions, manifest, isNewer);
  for (const change of changes) noteOrigin(merging, change, serial);
  for (const name of versions.keys()) record.tracked.delete(name);
  for (const name of manifest.tracked)
    if (!record.found.has(subpath + name)) record.tracked.add(subpath + name);
  const writes = changes.filter(({ action }) => action === 'write');
  const incoming = join(volume, INCOMING);
  rmSync(incoming, { recursive: true, force: true });
  try {
    mkdirSync(incoming, 0o700);
    for (const [index, { name }] of writes.entries()) stage(merging, name, join(incoming, String(index)));
    syncFileSystemNow(volume);
    record.images.delete(subpath);
    for (const { name, wanted } of writes)
      if (wanted) record.written.set(name, [...writtenAt(record, name), wanted]);
    writeRecord(volume, record);
    const conflicts = apply(merging, changes, incoming);
    syncFileSystemNow(volume);
    if (conflicts.length === 0) record.images.set(subpath, image.id);
    writeRecord(volume, record);
    return { conflicts, left: leftFilesOf(merging, changes) };
  } finally {
    rmSync(incoming, { recursive: true, force: true });
  }
}

/** Far more than the deployments to which a stack can roll back. */
const APPLIED_MAX = 1_000;

/** Numbers this merge. Also returns the number that the image had before, if a rollback restores it; else infinity. */
function noteApplied(
  { subpath, record: { applied, images }, isRestored }: Merging,
  imageId: string,
): Record<'serial' | 'restoredSerial', number> {
  const [key, present] = [`${subpath} ${imageId}`, images.get(subpath)];
  const last = Math.max(0, ...applied.values(), ...(present === undefined ? [] : [1]));
  // A record of 0.6.0 has no numbers.
  if (present !== undefined) applied.getOrInsert(`${subpath} ${present}`, last);
  const restoredSerial = isRestored ? applied.get(key) : undefined;
  applied.delete(key);
  applied.set(key, restoredSerial ?? last + 1);
  for (const old of [...applied.keys()].slice(0, -APPLIED_MAX)) applied.delete(old);
  return { serial: last + 1, restoredSerial: restoredSerial ?? Number.POSITIVE_INFINITY };
}

function writtenAt({ written, left }: FillRecord, name: string): readonly Version[] {
  return written.get(name) ?? left.get(name) ?? [];
}

/** Records what the volume had before the project sent it, so that a rollback leaves it there. */
function noteOrigin(
  { subpath, tree, record }: Merging,
  { name, wanted, action }: Change,
  serial: number,
): void {
  if (wanted === undefined || action === 'conflict') return;
  // The data that a new volume starts with brings all folders of the project.
  if (wanted[0] === FOLDER && !record.written.has(subpath)) return;
  const exists = tree.at(name, (_, stats) => stats) !== undefined;
  // No rollback goes behind the first version.
  if (!exists && serial > 1) record.added.set(name, serial);
  if (!exists) record.found.delete(name);
  else if (!record.written.has(name)) record.found.add(name);
  const earlier = writtenAt(record, name).map(([content]) => content);
  if (exists && earlier.includes(wanted[0])) return;
  if (action === 'record') record.adopted.set(name, earlier);
  else record.adopted.delete(name);
}

/** Whether the project returns to what it had before a task wrote the path. The path then counts as the task's again. */
function undoesTask({ adopted }: FillRecord, name: string, wanted: Version | undefined): boolean {
  const replaced = adopted.get(name);
  return replaced !== undefined && (wanted === undefined || replaced.includes(wanted[0]));
}

function leftFilesOf({ tree }: Merging, changes: readonly Change[]): string[] {
  return changes
    .flatMap(({ name, action }) => (action === 'leave' && !isDesktopFile(name) ? name : []))
    .filter((name) => tree.at(name, (_, stats) => stats?.isDirectory()) === false)
    .sort();
}

/** Returns the project's files by their names in the volume, each folder before its content. */
function versionsOf({ subpath, source }: Merging, root: string): Map<string, Version> {
  const versionOf = (path: string, stats: Stats): Version => [
    source.contentAt(path, stats),
    stats.mode & 0o755,
  ];
  const top = source.at(FILES, (path, stats) => stats && versionOf(path, stats));
  if (top === undefined)
    throw invalid(`expected /${FILES} in the image of a directory: deploy the stack again`);
  const versions = new Map([[subpath, top]]);
  if (top[0] !== FOLDER) return versions;
  for (const { name, path, stats } of filesOf(nameOf(join(root, FILES))))
    versions.set(`${subpath}/${name}`, versionOf(path, stats));
  return versions;
}

/** Removals come first, the deepest first, because they may make room for another kind of file. */
function changesOf(
  { subpath, tree, record, isMissing }: Merging,
  versions: ReadonlyMap<string, Version>,
  manifest: FolderManifest,
  isNewer: (name: string) => boolean,
): Change[] {
  const deletes = deletionRuleOf(manifest);
  const gone = [...new Set([...record.written.keys(), ...record.left.keys()])].filter(
    (name) => name.startsWith(`${subpath}/`) && !versions.has(name),
  );
  const changeOf = (name: string): Change => {
    const facts = {
      wanted: versions.get(name),
      written: isMissing || undoesTask(record, name, versions.get(name)) ? [] : writtenAt(record, name),
      wasLeft: record.left.has(name) && !record.written.has(name),
      mayDelete: () => isNewer(name) || deletes(name.slice(subpath.length), record.tracked.has(name)),
      current: () => tree.content(name),
    };
    return { name, wanted: facts.wanted, action: actionFor(facts) };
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
      const { uid, gid } = merging.ownerOf(stats);
      lchownSync(file, uid, gid);
    } else if (stats?.isFile()) copyFile(merging, { path, stats }, file);
  });
}

function copyFile(
  { progress, ownerOf }: Merging,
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
  setOwner(nameOf(file), ownerOf(stats));
  setTime(nameOf(file), stats.mtimeMs / 1000);
}

/** Changes the volume and the record in memory, and returns the conflicts. */
function apply(merging: Merging, changes: readonly Change[], incoming: string): string[] {
  const { tree, record } = merging;
  const conflicts: string[] = [];
  let staged = 0;
  for (const change of changes) {
    const { name, action } = change;
    const file = action === 'write' ? join(incoming, String(staged++)) : undefined;
    if (action === 'remove' && isUntouched(merging, name) && !isMountedFolder(merging, name))
      tree.remove(name);
    if (action === 'conflict' || (file && !write(merging, change, file))) conflicts.push(name);
    else note(record, change);
  }
  return conflicts;
}

/** With it, the record stays readable however many files the project has had. One that is forgotten counts as a task's. */
const LEFT_MAX = 200_000;

function note(record: FillRecord, { name, wanted, action }: Change): void {
  if (action === 'leave' && record.left.size < LEFT_MAX) record.left.set(name, writtenAt(record, name));
  else record.left.delete(name);
  if (wanted !== undefined) record.written.set(name, [wanted]);
  else for (const names of [record.written, record.tracked, record.found]) names.delete(name);
  if (writtenAt(record, name).length === 0)
    for (const names of [record.adopted, record.added]) names.delete(name);
}

/** A task that mounts a single file would go on with the old one after a rename, and its writes would be lost. */
function mayBeMounted({ isInUse, subpath, record }: Merging, name: string): boolean {
  return isInUse && (name === subpath || record.images.has(name));
}

/** A task that mounts a removed folder could never use it again, even if a rollback created another in its place. */
function isMountedFolder({ tree, record }: Merging, name: string): boolean {
  return record.images.has(name) && tree.content(name) === FOLDER;
}

/** Reads the volume again: a running task may have written while the files were staged. */
function isUntouched({ tree, record }: Merging, name: string): boolean {
  const found = tree.content(name);
  return found === undefined || writtenAt(record, name).some(([content]) => content === found);
}

function write(merging: Merging, { name, wanted }: Change, file: string): boolean {
  const { tree, source, volume } = merging;
  const isFolder = wanted?.[0] === FOLDER;
  if (wanted?.[0] === 'other' || !isUntouched(merging, name)) return false;
  const hasOtherKind = tree.at(name, (_, stats) => stats !== undefined && stats.isDirectory() !== isFolder);
  if (hasOtherKind) tree.remove(name);
  if (!isFolder)
    return (mayBeMounted(merging, name) && overwrite(tree, volume, name, file)) || tree.put(name, file);
  return tree.makeFolder(
    name,
    source.at(inImage(merging, name), (_, stats) => stats && merging.ownerOf(stats)),
  );
}
