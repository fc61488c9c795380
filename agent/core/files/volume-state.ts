import { existsSync, lstatSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { VolumeStamp, WriteMark } from '#proto/types/volumes/volume.ts';
import { replaceFile, syncToDisk, syncToDiskNow } from '../linux/files/durable.ts';
import { isEmptyFolder } from '../linux/files/folder.ts';
import { unlessMissing } from '../linux/files/handle.ts';
import { maybeReadText } from '../linux/files/maybe-read.ts';
import { getXattr, SyscallError, setXattrAsync } from '../linux/sys.ts';

/*
 * The folder of a volume has the containers' files in `_data`, and the daemon's files beside it. So one rename moves the
 * data together with its stamp.
 */

export const DATA = '_data';
/** Exists while an image's files are being copied into the volume. */
export const FILLING = '.filling';
const STAMP = 'stamp.json';
const MARK = 'mark.json';
/** Has the mark of a `_data` on a file system of its own, whose snapshots lack the files beside it. Containers cannot see it. */
const MARK_ATTRIBUTE = 'trusted.shoal.mark';
/** Exists if a stamped volume had files when it was last seen. Contains the identity of its `_data`. */
const HAS_FILES = '.has-files';

export interface FolderState {
  readonly stamp?: VolumeStamp;
  readonly mark?: WriteMark;
  /** `missing`: `_data` is gone, or it is stamped and has lost all files while no container used it. */
  readonly content: 'files' | 'empty' | 'missing';
}

/**
 * Returns the state of a volume's folder, or null if there is none. Notes whether a stamped volume has files. With
 * `isInUse`, a container may have deleted them.
 */
export function inspectVolume({ folder, isInUse }: { folder: string; isInUse: boolean }): FolderState | null {
  if (unlessMissing(() => lstatSync(folder)) === undefined) return null;
  const stamp = parseStamp(maybeReadText(join(folder, STAMP)) ?? '');
  const stats = unlessMissing(() => statSync(join(folder, DATA), { bigint: true }));
  if (!stats?.isDirectory()) return { ...(stamp && { stamp }), content: 'missing' };
  const isEmpty = isEmptyFolder(join(folder, DATA));
  if (stamp === undefined) return { content: isEmpty ? 'empty' : 'files' };
  const identity = `${stats.ino} ${stats.birthtimeNs}`;
  const isMissing = isEmpty && !isMeantEmpty(folder, identity, isInUse);
  const mark = readMark(folder, stamp, isMissing);
  const record = { stamp, ...(mark && { mark }) };
  if (isEmpty) return { ...record, content: isMissing ? 'missing' : 'empty' };
  noteFiles(folder, identity);
  return { ...record, content: 'files' };
}

/** A container cannot replace `_data` itself. Another identity means that a disk is not mounted, or a folder was deleted. */
function isMeantEmpty(folder: string, identity: string, isInUse: boolean): boolean {
  const noted = maybeReadText(join(folder, HAS_FILES));
  if (noted === undefined) return true;
  if (!isInUse || noted !== identity) return false;
  rmSync(join(folder, HAS_FILES));
  syncToDiskNow(folder);
  return true;
}

function noteFiles(folder: string, identity: string): void {
  if (maybeReadText(join(folder, HAS_FILES)) === identity || existsSync(join(folder, FILLING))) return;
  try {
    writeFileSync(join(folder, HAS_FILES), identity, { mode: 0o600 });
  } catch {
    // A full or read-only disk must not keep a container from its data. The next inspection tries again.
  }
}

/** Forgets that a volume had files, after its `_data` was replaced on purpose. */
export function forgetFiles(folder: string): void {
  rmSync(join(folder, HAS_FILES), { force: true });
}

/** Stamps a folder whose `_data` is synced. */
export async function writeStamp(folder: string, { uid, generation }: VolumeStamp): Promise<void> {
  forgetFiles(folder);
  await replaceFile(join(folder, STAMP), `${JSON.stringify({ uid, generation })}\n`);
}

/** Writes the attribute first, so that no loss of power leaves a file that names an attribute which `_data` lacks. */
export async function writeMark(folder: string, mark: WriteMark): Promise<void> {
  const isInData = await maybeMarkData(folder, mark);
  await replaceFile(join(folder, MARK), `${JSON.stringify({ ...mark, ...(isInData && { isInData }) })}\n`);
}

/** Returns false if `_data` needs no attribute, or its file system has none. Setting one counts as a change for the next copy. */
async function maybeMarkData(folder: string, mark: WriteMark): Promise<boolean> {
  const path = dataPathOf(folder);
  const isApart = (await stat(path)).dev !== (await stat(folder)).dev;
  if (!isApart && markOfData(folder, mark) === undefined) return false;
  try {
    await setXattrAsync(path, MARK_ATTRIBUTE, Buffer.from(JSON.stringify(mark)));
  } catch (error) {
    if (error instanceof SyscallError && ['EOPNOTSUPP', 'ENOTSUP', 'EPERM'].includes(error.code))
      return false;
    throw error;
  }
  await syncToDisk(path);
  return true;
}

/** Files that have had the attribute and now lack it count as from before the first mark. A disk that is not mounted does not. */
function readMark(folder: string, stamp: VolumeStamp, isMissing: boolean): WriteMark | undefined {
  const text = maybeReadText(join(folder, MARK)) ?? '';
  const value = maybeParseJson(text);
  const isInData = isJsonObject(value) && value['isInData'] === true;
  return markOfData(folder, stamp) ?? (isInData && !isMissing ? undefined : parseMark(text, stamp));
}

function markOfData(folder: string, stamp: VolumeStamp): WriteMark | undefined {
  return parseMark(getXattr(dataPathOf(folder), MARK_ATTRIBUTE)?.toString() ?? '', stamp);
}

/** `_data` may be a symbolic link. */
function dataPathOf(folder: string): string {
  return `${join(folder, DATA)}/.`;
}

/** Ignores the mark of an earlier stamp. */
function parseMark(text: string, stamp: VolumeStamp): WriteMark | undefined {
  const value = maybeParseJson(text);
  if (!isJsonObject(value) || !isSameStamp(parseStamp(text), stamp)) return undefined;
  const { count, atMs } = value;
  return isPositiveInteger(count) && isPositiveInteger(atMs) ? { ...stamp, count, atMs } : undefined;
}

function isPositiveInteger(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0;
}

function parseStamp(text: string): VolumeStamp | undefined {
  const value = maybeParseJson(text);
  if (!isJsonObject(value)) return undefined;
  const { uid, generation } = value;
  return typeof uid === 'string' && isPositiveInteger(generation) ? { uid, generation } : undefined;
}
