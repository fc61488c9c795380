import { messageOf } from '#proto/base/errors.ts';
import { isDamageError, mayBeDiskFullError } from '#proto/base/sqlite/errors.ts';
import { BlockStore } from './block-store.ts';
import { fairShareBytes, type KeptLogLimits, waitingBytesMax } from './limits.ts';
import { BLOCK_BYTES, LogFile, release } from './log-file.ts';
import { type FileKey, LogQueue } from './queue.ts';
import { type Stamp, stampOfMs } from './stamps.ts';
import { type LoggedTask, shareOf } from './tasks.ts';

/* Moves files from the queue into the store. All of it is synchronous, and runs in a thread of its own. */

/** Services take turns with this much, so that a noisy one delays no other. */
const TURN_BYTES = 16 * BLOCK_BYTES;
/** Limits of one transaction. */
const ROUND_BYTES = 8 * TURN_BYTES;
const ROUND_FILES = 1_000;
/** More than a round stores, so that the scan catches up with blocks that have no span. */
const SCAN_BYTES = 3 * ROUND_BYTES;
/** A file is queued again if the daemon was killed while it removed the container. The next daemon repeats that at its start. */
const REMEMBER_FILES_MS = 24 * 3_600_000;

export interface CompressJob {
  readonly folder: string;
  /** Queued files to which nothing is written any more, as `LogQueue.list` sorts them. */
  readonly files: readonly FileKey[];
  readonly limits: KeptLogLimits;
  readonly nowMs: number;
}

export interface CompressResult {
  /** Whether files of the job are still in the queue, or blocks are still to be scanned. */
  readonly hasMore: boolean;
  /** Time of the oldest block; undefined if there is none. */
  readonly oldestMs: number | undefined;
  /** What was lost, and why. */
  readonly losses: readonly string[];
}

interface Waiting {
  readonly key: FileKey;
  readonly task: LoggedTask;
  readonly size: number;
  /** The bytes before this offset are given up. */
  readonly from: number;
}

/**
 * Stores a part of the files and applies the limits, in one transaction. A file leaves the queue only after the commit, and the
 * store knows how far it has come, so a crash at any point neither loses nor repeats a line.
 */
export function compress(job: CompressJob): CompressResult {
  const queue = new LogQueue(job.folder);
  const losses: string[] = [];
  const services = waitingByService(job, queue, losses);
  try {
    using store = BlockStore.forWriting(job.folder);
    const { done, oldestMs, hasUnscanned } = store.transaction(() => ({
      done: storeRound(services, { store, queue, losses, now: stampOfMs(job.nowMs) }),
      oldestMs: applyLimits(store, job),
      hasUnscanned: store.scanBlocks(SCAN_BYTES),
    }));
    for (const key of done) queue.remove(key);
    return { hasMore: hasUnscanned || done.length < services.flat().length, oldestMs, losses };
  } catch (error) {
    return { oldestMs: 0, ...recover(error, job, queue) };
  }
}

function recover(error: unknown, job: CompressJob, queue: LogQueue): Omit<CompressResult, 'oldestMs'> {
  if (isDamageError(error)) {
    BlockStore.remove(job.folder);
    return { hasMore: true, losses: [`all kept logs: their database is damaged (${messageOf(error)})`] };
  }
  if (!mayBeDiskFullError(error)) throw error;
  // The links in the queue must not keep a disk full whose containers were removed to free it.
  for (const key of job.files) queue.remove(key);
  return { hasMore: false, losses: [`${job.files.length} log files: ${messageOf(error)}`] };
}

/** Returns the files of each service, oldest first; the service with the least to store comes first. */
function waitingByService({ files, limits }: CompressJob, queue: LogQueue, losses: string[]): Waiting[][] {
  const known = files.flatMap((key) => {
    const task = queue.taskOf(key);
    if (task === undefined) queue.remove(key);
    return task ? [{ key, task, size: queue.sizeOf(key), from: 0 }] : [];
  });
  const bytesOf = (list: readonly Waiting[]): number => list.reduce((sum, { size }) => sum + size, 0);
  return [...Map.groupBy(known, ({ task }) => shareOf(task)).values()]
    .map((list) => list.sort((a, b) => (a.key.name < b.key.name ? -1 : 1)))
    .sort((a, b) => bytesOf(a) - bytesOf(b))
    .map((list) => withoutOldest(list, bytesOf(list) - waitingBytesMax(limits), queue, losses));
}

/** Gives up the oldest bytes of a service that writes faster than they can be stored. */
function withoutOldest(
  files: readonly Waiting[],
  bytes: number,
  queue: LogQueue,
  losses: string[],
): Waiting[] {
  let left = bytes;
  return files.flatMap((file) => {
    const lost = Math.max(0, Math.min(left, file.size));
    left -= lost;
    if (lost < file.size) return [{ ...file, from: lost - (lost % BLOCK_BYTES) }];
    queue.remove(file.key);
    losses.push(tooMuch(file));
    return [];
  });
}

function tooMuch({ task }: Waiting): string {
  return `the oldest lines of service ${task.service}: too many wait to be compressed`;
}

interface Round {
  readonly store: BlockStore;
  readonly queue: LogQueue;
  readonly losses: string[];
  readonly now: Stamp;
}

/** Returns the files that were stored to their end. */
function storeRound(services: readonly (readonly Waiting[])[], round: Round): FileKey[] {
  const done: FileKey[] = [];
  const turnBytes = Math.max(TURN_BYTES, ROUND_BYTES / services.length);
  let total = 0;
  for (const files of services) {
    const turnEnd = total + turnBytes;
    for (const file of files) {
      if (total >= ROUND_BYTES || done.length >= ROUND_FILES) return done;
      const { bytes, isDone } = storePart(file, turnEnd - total, round);
      total += bytes;
      if (!isDone) break;
      done.push(file.key);
    }
  }
  return done;
}

function storePart(
  waiting: Waiting,
  bytesMax: number,
  { store, queue, losses, now }: Round,
): { bytes: number; isDone: boolean } {
  const { key, task, from } = waiting;
  using file = LogFile.open(queue.pathOf(key));
  if (file === undefined) return { bytes: 0, isDone: true };
  const handled = store.handledBytes(key);
  if (from > handled) losses.push(tooMuch(waiting));
  const start = Math.max(from, handled);
  let offset = start;
  while (offset < file.size && offset - start < bytesMax) {
    const bytes = file.readFrom(offset);
    store.add(task, key.name, offset, bytes);
    offset += bytes.length;
    release(bytes);
  }
  store.setHandled(key, offset, now);
  return { bytes: offset - start, isDone: offset >= file.size };
}

/** Removes blocks by age and then by size. Returns a time before which none remains. */
function applyLimits(store: BlockStore, { limits, nowMs, files }: CompressJob): number | undefined {
  const expired = stampOfMs(nowMs - limits.ageMsMax);
  for (const { share, oldest } of store.shares()) if (oldest < expired) store.removeBefore(share, expired);
  const shares = store.shares();
  const allowed = fairShareBytes(
    shares.map(({ bytes }) => bytes),
    limits,
  );
  for (const { share, bytes } of shares) if (bytes > allowed) store.removeOldest(share, bytes - allowed);
  for (const key of files) store.setHandled(key, store.handledBytes(key), stampOfMs(nowMs));
  store.forgetFilesHandledBefore(stampOfMs(nowMs - REMEMBER_FILES_MS));
  const [oldest] = shares.map((share) => share.oldest).sort();
  return oldest === undefined ? undefined : Date.parse(`${oldest}Z`) || 0;
}
