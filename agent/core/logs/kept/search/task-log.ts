import type { BlockStore, FileRange, StoredBlock } from '../block-store.ts';
import { BLOCK_BYTES, LogFile, type ReadFrom, readRange } from '../log-file.ts';
import type { LogQueue } from '../queue.ts';
import { type FileSpans, spanBetween } from '../spans.ts';
import type { Span, Stamp } from '../stamps.ts';
import type { PresentTask } from '../tasks.ts';
import type { Block } from './blocks.ts';

/** The three places of a log, and what is known of the files in the first two. */
export interface LogPlaces {
  readonly present: (taskId: string) => PresentTask | undefined;
  readonly queue: LogQueue;
  readonly store: () => BlockStore | undefined;
  readonly spansOf: (taskId: string) => FileSpans | undefined;
  readonly noteSpans: (taskId: string, spans: FileSpans) => void;
}

interface ListedFile extends FileRange {
  readonly isStored?: true;
}

/**
 * The log of one task, wherever its parts are. A file moves from the container to the queue and then into the store, and is in
 * the next place before it leaves the last. Every call looks in this order, so it misses nothing and needs no lock.
 */
export class TaskLog {
  readonly #taskId: string;
  readonly #places: LogPlaces;
  #listed: readonly ListedFile[] = [];

  constructor(taskId: string, places: LogPlaces) {
    this.#taskId = taskId;
    this.#places = places;
  }

  get isRunning(): boolean {
    return this.#places.present(this.#taskId)?.isRunning ?? false;
  }

  /**
   * Returns the blocks that no earlier call has, in the order in which they were written. With `scans`, the full blocks of
   * uncompressed files have spans too, and it pauses after each that it must scan for that.
   */
  *newBlocks(scans: boolean): Generator<undefined, Block[]> {
    const ends = new Map(this.#listed.map(({ name, end }) => [name, end]));
    this.#listed = this.#files();
    const spans = scans ? yield* this.#scan(this.#listed.filter(({ isStored }) => !isStored)) : undefined;
    return this.#listed.flatMap((file) => {
      const from = ends.get(file.name) ?? 0;
      const parts = from < file.end ? this.#partsOf(file, from, spans?.get(file.name)) : [];
      return parts.map(({ start, end, span }, index) => {
        const offset = Math.max(from, start);
        const isAfterGap = offset > (parts[index - 1]?.end ?? from);
        return { name: file.name, offset, bytes: end - offset, span, isAfterGap };
      });
    });
  }

  /** Returns the bytes of a block; fewer if it was removed meanwhile. */
  read({ name, offset, bytes }: Block): Buffer {
    return readRange(this.#readerOf(name), offset, offset + bytes);
  }

  /** A name is a time, so only the files of the queue, which have no other order, are sorted by it. */
  #files(): ListedFile[] {
    const { queue, store } = this.#places;
    using current = this.#openCurrent();
    const name = current?.name();
    const newest = (): ListedFile[] => (current && name !== undefined ? [{ name, end: current.size }] : []);
    if (name !== undefined && name === this.#listed.at(-1)?.name)
      return [...this.#listed.slice(0, -1), ...newest()];
    const queued = queue
      .list()
      .filter(({ taskId }) => taskId === this.#taskId)
      .map((key) => ({ name: key.name, end: queue.sizeOf(key) }))
      .filter(({ end }) => end > 0);
    const stored = (store()?.filesOf(this.#taskId) ?? []).map((file) => ({
      ...file,
      isStored: true as const,
    }));
    const older = new Map<Stamp, ListedFile>([...stored, ...queued].map((file) => [file.name, file]));
    return [...older.values().filter((file) => file.name !== name), ...newest()];
  }

  /** Returns the parts of a file that end after an offset. */
  #partsOf({ name, end, isStored }: ListedFile, from: number, spans: readonly Span[] = []): StoredBlock[] {
    if (isStored) return this.#places.store()?.blocksOf({ taskId: this.#taskId, name }, from, end) ?? [];
    const parts: StoredBlock[] = [];
    for (let start = from - (from % BLOCK_BYTES); start < end; start += BLOCK_BYTES)
      parts.push({ start, end: Math.min(end, start + BLOCK_BYTES), span: spans[start / BLOCK_BYTES] });
    return parts;
  }

  *#scan(files: readonly FileRange[]): Generator<undefined, FileSpans> {
    const known = this.#places.spansOf(this.#taskId);
    const all = new Map<Stamp, Span[]>();
    for (const { name, end } of files) {
      const spans = [...(known?.get(name) ?? [])];
      all.set(name, spans);
      for (let start = spans.length * BLOCK_BYTES; start + BLOCK_BYTES <= end; start += BLOCK_BYTES) {
        spans.push(spanBetween(this.#readerOf(name), start, start + BLOCK_BYTES));
        this.#places.noteSpans(this.#taskId, all);
        yield;
      }
    }
    return all;
  }

  #readerOf(name: Stamp): ReadFrom {
    const key = { taskId: this.#taskId, name };
    return (offset) => {
      using current = this.#openCurrent();
      if (current?.name() === name) return current.readFrom(offset);
      using queued = LogFile.open(this.#places.queue.pathOf(key));
      return queued?.readFrom(offset) ?? this.#places.store()?.readFrom(key, offset);
    };
  }

  #openCurrent(): LogFile | undefined {
    const present = this.#places.present(this.#taskId);
    return present && LogFile.open(present.path);
  }
}
