import { watch } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ParsedRecord } from '../format.ts';
import { OpenLog } from './open-log.ts';

/**
 * Yields the records of a growing log, file after file, and closes the files. A slow reader misses only the files that rotation
 * has deleted.
 */
export async function* followed(
  path: string,
  openFirst: () => Promise<OpenLog | undefined>,
  ended: AbortSignal,
  signal: AbortSignal,
): AsyncGenerator<ParsedRecord[]> {
  using changes = new Changes(dirname(path), AbortSignal.any([ended, signal]));
  let file = await openFirst();
  let next: OpenLog | undefined;
  try {
    while (!signal.aborted) {
      const last = ended.aborted;
      if (file) yield* file.records();
      next = await (file ? openNext(path, file) : OpenLog.open(path));
      if (next) {
        // conmon writes to a new file by the time that file appears, so the old file is complete. Read its remaining records.
        if (file) yield* file.records();
        await file?.close();
        [file, next] = [next, undefined];
        continue;
      }
      if (last) return;
      await changes.next();
    }
  } finally {
    await Promise.all([file?.close(), next?.close()]);
  }
}

/** Opens the file that was written after `file`; undefined while that one is the newest. */
async function openNext(path: string, { stats, lastAt }: OpenLog): Promise<OpenLog | undefined> {
  if ((await stat(path).catch(() => undefined))?.ino === stats.ino) return undefined;
  // The inode alone is not enough: rotation may have deleted the file, or replaced it by a copy of its end.
  const isLater = async (other: OpenLog): Promise<boolean> =>
    other.stats.ino !== stats.ino && lastAt !== undefined && (await other.firstTime()) > lastAt;
  return await openOldest(path, isLater);
}

/** Goes back from the current file of a log while `isWanted` accepts the rotated files, and opens the last one reached. */
export async function openOldest(
  path: string,
  isWanted: (rotated: OpenLog) => Promise<boolean>,
): Promise<OpenLog | undefined> {
  let oldest = await OpenLog.open(path);
  // Rotation raises the numbers of files, so in this order it cannot make the search miss one.
  for (let number = 1; ; number += 1) {
    const file = await OpenLog.open(`${path}.${number}`).catch(() => undefined);
    const isOlder = file !== undefined && (await isWanted(file).catch(() => false));
    await (isOlder ? oldest : file)?.close();
    if (!isOlder) return oldest;
    oldest = file;
  }
}

/**
 * Reports changes in a folder. `next` resolves if anything has changed since the last call, or the signal has
 * aborted.
 */
class Changes implements Disposable {
  readonly #watcher: ReturnType<typeof watch>;
  readonly #signal: AbortSignal;
  readonly #onAbort = (): void => this.#note();
  #changed = false;
  #wake: () => void = () => undefined;

  constructor(folder: string, signal: AbortSignal) {
    this.#signal = signal;
    this.#watcher = watch(folder, () => this.#note());
    this.#watcher.on('error', () => this.#note());
    signal.addEventListener('abort', this.#onAbort);
    if (signal.aborted) this.#changed = true;
  }

  #note(): void {
    this.#changed = true;
    this.#wake();
  }

  async next(): Promise<void> {
    if (!this.#changed)
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    this.#changed = false;
  }

  [Symbol.dispose](): void {
    this.#watcher.close();
    this.#signal.removeEventListener('abort', this.#onAbort);
  }
}
