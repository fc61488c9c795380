import {
  closeSync,
  constants,
  fstatSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  openSync,
  readSync,
  writeSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { unlessMissing } from '../../../core/linux/files/handle.ts';
import { CHANNEL_FD } from '../../../core/linux/processes/confined/spec.ts';
import { LOCAL_SOURCE, type LocalInput, type PassPlan, PEER_ENDED } from './protocol.ts';
import { maybeReflink, wantsReflink } from './reflinks.ts';
import {
  chooseFiles,
  type Listed,
  listSource,
  settle,
  tracksMappedWrites,
  versionOf,
  writePaths,
} from './source.ts';
import { Survey } from './survey.ts';
import { clearFor } from './target.ts';
import { fileAt } from './walk.ts';

/*
 * A pass between two folders of one node. Tasks may be paused meanwhile, and a database changes a few pages of large files. So
 * the helper compares the files that the copy has already, and writes only the differing pages: several times faster than
 * rsync's delta, and without rewriting the files. Where the file system has reflinks, large files are not read at all.
 * rsync then adds new files, links and attributes.
 */

const [STDIN, STDOUT] = [0, 1];
/** Both blocks stay in the processor's cache. */
const BLOCK_BYTES = 256 * 1024;
/** A reflink locks the file against the tasks, so each covers only a part. */
const RANGE_BYTES = 64 * 1024 ** 2;
const PAGE_BYTES = 4_096;
const PROGRESS_EVERY_BYTES = 256 * 1024 ** 2;
/** A file that running tasks have removed or replaced since the listing. The next pass has it. */
const VANISHED = ['ENOENT', 'ENOTDIR', 'EISDIR', 'ELOOP', 'ENXIO', 'EACCES'];

const [wanted, present] = [Buffer.allocUnsafeSlow(BLOCK_BYTES), Buffer.allocUnsafeSlow(BLOCK_BYTES)];
let comparedBytes = 0;

/** Tells the daemon that it is ready, and waits for its word, so that its own start is no part of a pause. */
export function prepareLocal(input: LocalInput): string[] {
  const survey = input.isLast && tracksMappedWrites(LOCAL_SOURCE) ? new Survey(input.settleMs) : undefined;
  writeSync(CHANNEL_FD, 'r');
  if (readSync(STDIN, Buffer.alloc(1)) === 0) throw new Error(PEER_ENDED);
  const listed: Listed[] = [];
  const listing = listSource(LOCAL_SOURCE, input, listed, survey?.sourceNamesIn);
  const comparison = clearFor(survey ? [...listing] : listing, input.room, survey);
  process.chdir('/');
  const plan = comparison.plan();
  const totalBytes = plan.totalBytes + (survey?.skippedBytes ?? 0);
  const isUnchanged =
    comparison.changed.length + comparison.obsolete.length === 0 && tracksMappedWrites(LOCAL_SOURCE);
  writeSync(STDOUT, `${JSON.stringify({ ...plan, totalBytes, isUnchanged } satisfies PassPlan)}\n`);
  // Without a change, the sync of the pass before still holds.
  if (!isUnchanged) settle(LOCAL_SOURCE, input);
  const chosen = chooseFiles(listed, comparison.changed);
  const patched = new Set(chosen.filter(patchFile));
  writePaths(chosen.filter((entry) => input.isLast || !patched.has(entry) || !isBusy(entry)));
  return [];
}

/**
 * Whether tasks are writing to a file, so that the next pass has it in any case. If its size changed now, rsync would
 * write all of it again, and the tasks' own syncs would wait for the disk.
 */
function isBusy({ path, version, inode }: Listed): boolean {
  const stats = unlessMissing(() => lstatSync(fileAt(path, LOCAL_SOURCE)));
  if (stats === undefined || inode !== undefined) return false;
  return version === '' || (version.startsWith(`${stats.ino} `) && version !== versionOf(stats, 0));
}

/** Returns false if the contents are left to rsync. */
function patchFile(entry: Listed): boolean {
  using stack = new DisposableStack();
  const target = openRegular(fileAt(entry.path), constants.O_RDWR, stack) ?? maybeCreate(entry, stack);
  const source =
    target === undefined
      ? undefined
      : openRegular(fileAt(entry.path, LOCAL_SOURCE), constants.O_RDONLY, stack);
  if (source === undefined || target === undefined) return false;
  const { size } = fstatSync(source);
  if (size !== fstatSync(target).size) ftruncateSync(target, size);
  for (let at = 0; at < size; at += RANGE_BYTES) {
    const length = Math.min(RANGE_BYTES, size - at);
    if (!(wantsReflink(size) && maybeReflink(source, target, at, length)))
      patchRange(source, target, at, at + length);
    noteProgress(length);
  }
  return true;
}

/** Creates a new file for a reflink. rsync gives it and its folders their attributes, and makes the files with hard links. */
function maybeCreate({ path, inode }: Listed, stack: DisposableStack): number | undefined {
  const stats = unlessMissing(() => lstatSync(fileAt(path, LOCAL_SOURCE)));
  if (inode !== undefined || !stats?.isFile() || !wantsReflink(stats.size)) return undefined;
  mkdirSync(fileAt(dirname(path)), { recursive: true, mode: 0o700 });
  return openRegular(fileAt(path), constants.O_RDWR | constants.O_CREAT, stack);
}

function patchRange(source: number, target: number, from: number, end: number): void {
  for (let at = from; at < end; at += BLOCK_BYTES) {
    const length = readSync(source, wanted, 0, Math.min(BLOCK_BYTES, end - at), at);
    readSync(target, present, 0, length, at);
    if (wanted.compare(present, 0, length, 0, length) !== 0) writeDifferences(target, at, length);
  }
}

/** Opens no pipe or device, which could wait for ever. */
function openRegular(file: Buffer, access: number, stack: DisposableStack): number | undefined {
  try {
    const fd = stack.adopt(
      openSync(file, access | constants.O_NOFOLLOW | constants.O_NONBLOCK, 0o600),
      closeSync,
    );
    return fstatSync(fd).isFile() ? fd : undefined;
  } catch (error) {
    if (VANISHED.includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

/** Writes each run of differing pages of the block at `position`. */
function writeDifferences(fd: number, position: number, length: number): void {
  const differs = (at: number): boolean => {
    const end = Math.min(at + PAGE_BYTES, length);
    return at < length && wanted.compare(present, at, end, at, end) !== 0;
  };
  for (let at = 0; at < length; at += PAGE_BYTES) {
    if (!differs(at)) continue;
    let from = at;
    while (differs(at + PAGE_BYTES)) at += PAGE_BYTES;
    const end = Math.min(at + PAGE_BYTES, length);
    while (from < end) from += writeSync(fd, wanted, from, end - from, position + from);
  }
}

/** In the form of rsync's progress. */
function noteProgress(bytes: number): void {
  const stepBefore = Math.floor(comparedBytes / PROGRESS_EVERY_BYTES);
  comparedBytes += bytes;
  if (Math.floor(comparedBytes / PROGRESS_EVERY_BYTES) > stepBefore)
    writeSync(STDOUT, `${comparedBytes} 0%\r`);
}
