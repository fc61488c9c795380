import { readdir, stat } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import type { LogRecord } from '../engine.ts';
import type { ParsedRecord } from './format.ts';
import { GAP_TEXT } from './gaps.ts';
import { followed, openOldest } from './reading/follow.ts';
import { OpenLog } from './reading/open-log.ts';
import { type ReadOpts, Selection } from './reading/selection.ts';
import { findStart } from './reading/start.ts';

/** Times of files are coarser than those of records. */
const FILE_TIME_SLACK_MS = 2_000;

/**
 * Yields the kept output of a container, oldest record first, from all rotated files. With `follow`, continues with
 * new output until `ended` aborts (the container wrote its last output) or the caller's `signal` aborts.
 *
 * Each read of a file gives one batch. It is empty if it has no selected record, and then only shows that reading goes on.
 */
export async function* readLog(
  path: string,
  opts: ReadOpts,
  ended: AbortSignal,
  signal: AbortSignal,
): AsyncGenerator<readonly LogRecord[]> {
  for await (const records of selectedRecords(path, opts, ended, signal)) {
    if (signal.aborted) return;
    yield records;
  }
}

async function* selectedRecords(
  path: string,
  opts: ReadOpts,
  ended: AbortSignal,
  signal: AbortSignal,
): AsyncGenerator<readonly LogRecord[]> {
  await using stack = new AsyncDisposableStack();
  const files = await openAll(path, stack);
  const { index, offset, skip } = yield* findStart(files, opts);
  await Promise.all(files.splice(0, index).map((file) => file.close()));
  if (files[0]) files[0].position = offset;
  const newest = opts.follow ? files.pop() : undefined;
  async function* all(): AsyncGenerator<ParsedRecord[]> {
    for (const file of files) {
      // Without a bound, the request would not end while the container writes faster than the client reads.
      yield* file.records(opts.follow ? Infinity : file.stats.size);
      await file.close();
    }
    if (opts.follow) yield* followed(path, async () => newest, ended, signal);
  }
  const selection = new Selection(opts, skip);
  for await (const records of all()) {
    yield selection.select(records);
    if (selection.isOver) return;
  }
  yield selection.flush();
  if (ended.aborted && opts.tail !== 0)
    yield new Selection(opts, { stdout: 0, stderr: 0 }).select(await finalGap(path));
}

/** Returns a mark if the last record of an ended container is truncated. No later record shows that gap. */
async function finalGap(path: string): Promise<ParsedRecord[]> {
  const file = await OpenLog.open(path);
  if (file === undefined || !(await file.isTruncated().finally(() => file.close()))) return [];
  const at = file.stats.mtime.toISOString().replace('Z', '000000Z');
  return [{ stream: 'stderr', full: true, at, data: Buffer.from(`${GAP_TEXT}\n`) }];
}

/**
 * Yields the records of all files that were written since `sinceMs`, which may begin earlier, and then new output, like
 * `readLog`.
 */
export async function* followLog(
  path: string,
  sinceMs: number,
  ended: AbortSignal,
  signal: AbortSignal,
): AsyncGenerator<ParsedRecord> {
  const isRecent = async ({ stats }: OpenLog): Promise<boolean> =>
    stats.mtimeMs + FILE_TIME_SLACK_MS >= sinceMs;
  for await (const records of followed(path, () => openOldest(path, isRecent), ended, signal)) {
    if (signal.aborted) return;
    yield* records;
  }
}

/** Returns the size of all files of a log. */
export async function logBytes(path: string): Promise<number> {
  const files = await Promise.all((await logFiles(path)).map((file) => stat(file).catch(() => undefined)));
  return files.reduce((sum, file) => sum + (file?.size ?? 0), 0);
}

/** Opens the files of a log, so that a rotation cannot move them under the reader. Returns the oldest first. */
async function openAll(path: string, stack: AsyncDisposableStack): Promise<OpenLog[]> {
  const files: OpenLog[] = [];
  const paths = await logFiles(path);
  // A rotation meanwhile raises the numbers: a file is then found twice, and the oldest has one more.
  for (const each of [...paths, `${path}.${paths.length}`]) {
    const file = await OpenLog.open(each);
    if (file === undefined) continue;
    stack.defer(() => file.close());
    if (files.some(({ stats }) => stats.ino === file.stats.ino)) await file.close();
    else files.unshift(file);
  }
  return files;
}

/** Returns the paths of the files of a log, newest first: `log`, `log.1`, `log.2`. */
async function logFiles(path: string): Promise<string[]> {
  const prefix = `${basename(path)}.`;
  const numbers = (await readdir(dirname(path)).catch(() => []))
    .filter((entry) => entry.startsWith(prefix) && /^\d+$/.test(entry.slice(prefix.length)))
    .map((entry) => Number(entry.slice(prefix.length)));
  return [path, ...numbers.sort((a, b) => a - b).map((number) => `${path}.${number}`)];
}
