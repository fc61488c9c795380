import type { BlockStore, FileRange } from '../block-store.ts';
import { BLOCK_BYTES, LogFile } from '../log-file.ts';
import type { LogQueue } from '../queue.ts';
import { firstStampIn, type Stamp } from '../stamps.ts';
import type { PresentTask } from '../tasks.ts';

/** A byte of a task's log. It stays valid when its file is rotated or compressed. */
export interface LogPosition {
  readonly name: Stamp;
  readonly offset: number;
}

export interface Block extends LogPosition {
  readonly bytes: number;
}

/**
 * Returns the index at which reading must begin, so that the lines that end in a block are whole. That fails only for a line
 * that stays unfinished while the task writes more than a block to its other stream.
 */
export function leadInOf(blocks: readonly Block[], index: number): number {
  let from = Math.max(0, index);
  for (let bytes = 0; from > 0 && bytes < BLOCK_BYTES;) bytes += blocks[--from]?.bytes ?? 0;
  return from;
}

/** The three places of a log. */
export interface LogPlaces {
  readonly present: (taskId: string) => PresentTask | undefined;
  readonly queue: LogQueue;
  readonly store: () => BlockStore | undefined;
}

/**
 * The log of one task, wherever its parts are. A file moves from the container to the queue and then into the store, and is in
 * the next place before it leaves the last. Every call looks in this order, so it misses nothing and needs no lock.
 */
export class TaskLog {
  readonly #taskId: string;
  readonly #places: LogPlaces;

  constructor(taskId: string, places: LogPlaces) {
    this.#taskId = taskId;
    this.#places = places;
  }

  get isRunning(): boolean {
    return this.#places.present(this.#taskId)?.isRunning ?? false;
  }

  /** Returns the files from the oldest to the newest. */
  files(): FileRange[] {
    const { queue } = this.#places;
    using current = this.#openCurrent();
    const name = current?.name();
    const queued = queue.list().filter(({ taskId }) => taskId === this.#taskId);
    const all = [
      ...(current && name !== undefined ? [{ name, start: 0, end: current.size }] : []),
      ...queued
        .map((key) => ({ name: key.name, start: 0, end: queue.sizeOf(key) }))
        .filter(({ end }) => end > 0),
      ...(this.#places.store()?.filesOf(this.#taskId) ?? []),
    ];
    const firstFound = new Map(all.toReversed().map((file) => [file.name, file]));
    return [...firstFound.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  blocks(): Block[] {
    const blocks: Block[] = [];
    for (const { name, start, end } of this.files())
      for (let offset = start; offset < end;) {
        const bytes = Math.min(end - offset, BLOCK_BYTES - (offset % BLOCK_BYTES));
        blocks.push({ name, offset, bytes });
        offset += bytes;
      }
    return blocks;
  }

  /** Returns the bytes from a position to the end of its block. `isCurrent`: the container has no later file. */
  read({ name, offset }: LogPosition): { readonly bytes: Buffer; readonly isCurrent: boolean } {
    const key = { taskId: this.#taskId, name };
    using current = this.#openCurrent();
    if (current?.name() === name) return { bytes: current.readFrom(offset), isCurrent: true };
    using queued = LogFile.open(this.#places.queue.pathOf(key));
    const bytes = queued?.readFrom(offset) ?? this.#places.store()?.readFrom(key, offset);
    return { bytes: bytes ?? Buffer.alloc(0), isCurrent: false };
  }

  /**
   * Returns the number of blocks at the beginning whose first record passes `isEarly`, by bisection. `unknown` is assumed for a
   * block without a record, or one that was removed meanwhile.
   */
  countEarly(blocks: readonly LogPosition[], isEarly: (first: Stamp) => boolean, unknown: boolean): number {
    let [low, high] = [0, blocks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const first = firstStampIn(this.read(blocks[middle] as LogPosition).bytes);
      if (first === undefined ? unknown : isEarly(first)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #openCurrent(): LogFile | undefined {
    const present = this.#places.present(this.#taskId);
    return present && LogFile.open(present.path);
  }
}
