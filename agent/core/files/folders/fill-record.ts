import {
  closeSync,
  constants,
  fsyncSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import type { SentFiles } from '#proto/api/node.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { type FolderManifest, MANIFEST, NO_MANIFEST } from '#proto/types/volumes/folders.ts';
import { syncToDiskNow } from '../../linux/files/durable.ts';
import { Handle, unlessMissing } from '../../linux/files/handle.ts';
import { type Content, FOLDER, type Version } from './merge.ts';

/** Beside `files` in the volume, where tasks do not see it. So it moves, and is backed up, with the data. */
const RECORD = 'deployed.json';
/** Above the record of the most files that a client sends, with paths of 200 bytes. */
const RECORD_BYTES_MAX = 500 * 1024 * 1024;

/** What deployments have written to a volume. Paths start at its top, and are in latin1 form (../../image/tar/entry.ts). */
export interface FillRecord {
  readonly written: Map<string, readonly Version[]>;
  /** The written paths that were known to be the project's when they were last sent. */
  readonly tracked: Set<string>;
  /** What the project no longer has, and has stayed. The files in `written` may be deleted; these are not. */
  readonly left: Map<string, readonly Version[]>;
  /** The paths that the volume already had when a deployment added them. They never count as tracked. */
  readonly found: Set<string>;
  /** The paths that a task had written just as the project then sent them, with the contents that the task had replaced. */
  readonly adopted: Map<string, readonly Content[]>;
  /** By mounted path and image id: the number of the last merge with which a deployment applied it. */
  readonly applied: Map<string, number>;
  /** The paths that a merge after the first has created, with its number. */
  readonly added: Map<string, number>;
  /** By mounted path: the id of the image that was applied there without a conflict. */
  readonly images: Map<string, string>;
}

/** Returns undefined if the file is missing, and an empty object if it is damaged. */
function readObject(path: string): Readonly<Record<string, unknown>> | undefined {
  using file = unlessMissing(() => Handle.openUnfollowed(path));
  if (file === undefined) return undefined;
  const stats = file.stat();
  const isReadable = stats.isFile() && stats.size <= RECORD_BYTES_MAX;
  const found = isReadable ? maybeParseJson(readFileSync(file.path, 'utf8')) : undefined;
  return isJsonObject(found) ? found : {};
}

export function readManifest(imageRoot: string): FolderManifest {
  const { tracked, owned, spared } = readObject(join(imageRoot, MANIFEST)) ?? NO_MANIFEST;
  if (isNames(tracked) && isNames(owned) && isNames(spared)) return { tracked, owned, spared };
  throw invalid(
    `expected lists of names in /${MANIFEST} of the image of a directory: deploy the stack again`,
  );
}

function isNames(list: unknown): list is string[] {
  return Array.isArray(list) && list.every((name) => typeof name === 'string');
}

/** Returns the files that deployments have written to a volume, without folders. */
export function sentFiles(volume: string): SentFiles {
  const { written, tracked, left } = readRecord(volume);
  const filesOf = (paths: FillRecord['written']): string[] =>
    [...paths].flatMap(([name, versions]) => (versions.at(-1)?.[0] === FOLDER ? [] : name));
  const files = filesOf(written);
  return {
    Tracked: files.filter((name) => tracked.has(name)),
    Untracked: files.filter((name) => !tracked.has(name)),
    Left: filesOf(left),
  };
}

export function readRecord(volume: string): FillRecord {
  const {
    written,
    images,
    tracked = [],
    left = [],
    found = [],
    adopted = [],
    applied = [],
    added = [],
  } = readObject(join(volume, RECORD)) ?? { written: [], images: [] };
  const hasMaps =
    Array.isArray(written) && Array.isArray(images) && Array.isArray(left) && Array.isArray(adopted);
  if (hasMaps && Array.isArray(applied) && Array.isArray(added) && isNames(tracked) && isNames(found))
    return {
      written: new Map(written),
      images: new Map(images),
      tracked: new Set(tracked),
      left: new Map(left),
      found: new Set(found),
      adopted: new Map(adopted),
      applied: new Map(applied),
      added: new Map(added),
    };
  throw refused(
    `${join(volume, RECORD)} is damaged: delete it. Files that differ from the project's then count as written by tasks`,
  );
}

export function writeRecord(volume: string, record: FillRecord): void {
  const lists = Object.entries(record).map(([key, entries]) => [key, [...entries]]);
  const next = join(volume, `${RECORD}.new`);
  rmSync(next, { force: true });
  const fd = openSync(next, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, 0o600);
  try {
    writeFileSync(fd, JSON.stringify(Object.fromEntries(lists)));
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
  renameSync(next, join(volume, RECORD));
  syncToDiskNow(volume);
}
