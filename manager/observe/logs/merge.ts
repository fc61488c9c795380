import type { Clock } from '#proto/base/clock.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';

/** A record with the time by which it is sorted. */
export interface TimedRecord {
  readonly atNs: bigint;
  readonly data: Uint8Array;
  /** The source has more stored records, so the others wait for the next one for `BACKLOG_WAIT_MS`. */
  readonly isBacklog?: boolean;
}

/** How long records of other sources wait for the first record of a new source. */
const FIRST_WAIT_MS = 1_000;
/** Longer than a node may be silent before it is given up (node-stream.ts). */
export const BACKLOG_WAIT_MS = 15_000;
/** How long a record waits for older ones from other sources. */
const WINDOW_MS = 100;
/** Bytes buffered per source. Reading pauses at this limit. */
const BUFFER_BYTES_MAX = 64 * 1024;
/** Memory per record in addition to its data. */
const RECORD_BYTES = 64;
/** Buffered records are merged without waiting for anything, so the event loop runs after this many. */
const RECORDS_PER_TURN = 512;

interface Held<T> {
  readonly record: T;
  readonly arrivedMs: number;
}

/** One source with its buffered records. */
class Source<T extends TimedRecord> {
  readonly iterator: AsyncIterator<readonly T[]>;
  readonly held: Held<T>[] = [];
  isReading = false;
  hasEnded = false;
  emptySinceMs: number;
  patienceMs: number;
  #bytes = 0;

  constructor(iterator: AsyncIterator<readonly T[]>, nowMs: number, firstWaitMs: number) {
    this.iterator = iterator;
    this.patienceMs = firstWaitMs;
    this.emptySinceMs = nowMs;
  }

  get isFull(): boolean {
    return this.#bytes >= BUFFER_BYTES_MAX;
  }

  push(record: T, arrivedMs: number): void {
    this.held.push({ record, arrivedMs });
    this.#bytes += record.data.length + RECORD_BYTES;
    this.patienceMs = record.isBacklog ? BACKLOG_WAIT_MS : WINDOW_MS;
  }

  shift(nowMs: number): T {
    const { record } = this.held.shift() as Held<T>;
    this.#bytes -= record.data.length + RECORD_BYTES;
    if (this.held.length === 0) this.emptySinceMs = nowMs;
    return record;
  }

  /** Time until which the other sources' records wait for this source's next record; 0 if they need not wait. */
  get waitedForUntilMs(): number {
    return this.hasEnded || this.held.length > 0 ? 0 : this.emptySinceMs + this.patienceMs;
  }
}

/**
 * Merges streams of batches that are sorted by time into one sorted stream. A record that arrives more than WINDOW_MS
 * after newer ones of other sources is yielded late, out of order. Sources are read no faster than the result is consumed.
 */
export class StreamMerger<T extends TimedRecord> {
  readonly #clock: Pick<Clock, 'timer' | 'monotonicMs'>;
  readonly #sources = new Set<Source<T>>();
  readonly #wake = new WakeSignal();
  #isClosed = false;
  #failure: { readonly error: unknown } | undefined;

  constructor(modules: { readonly clock: Pick<Clock, 'timer' | 'monotonicMs'> }) {
    this.#clock = modules.clock;
  }

  get size(): number {
    return this.#sources.size;
  }

  add(records: AsyncIterable<readonly T[]>, firstWaitMs = FIRST_WAIT_MS): void {
    const source = new Source(records[Symbol.asyncIterator](), this.#clock.monotonicMs(), firstWaitMs);
    this.#sources.add(source);
    void this.#read(source);
  }

  /** Declares that no more sources will be added: the merged stream ends when the current sources have ended. */
  close(): void {
    this.#isClosed = true;
    this.#wake.up();
  }

  /**
   * Yields the merged records in batches until all sources have ended, one has failed or the signal aborts. Closes
   * the sources in any case.
   */
  async *records(signal: AbortSignal): AsyncGenerator<T[]> {
    let inTurn = 0;
    try {
      while (!signal.aborted && !(this.#isClosed && this.#sources.size === 0)) {
        if (this.#failure !== undefined) throw this.#failure.error;
        const nowMs = this.#clock.monotonicMs();
        const records: T[] = [];
        let next = this.#next();
        for (; next.source && next.untilMs <= nowMs && inTurn < RECORDS_PER_TURN; next = this.#next()) {
          records.push(this.#take(next.source, nowMs));
          inTurn++;
        }
        if (records.length > 0) yield records;
        else if (next.source === undefined) await this.#wake.wait(signal);
        else await this.#wake.within(next.untilMs - nowMs, this.#clock, signal);
        if (inTurn < RECORDS_PER_TURN) continue;
        inTurn = 0;
        await yieldToEventLoop();
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      for (const { iterator } of this.#sources) void iterator.return?.().catch(() => undefined);
      this.#sources.clear();
    }
  }

  /** Returns the source with the oldest record, and the earliest time at which that record may be yielded. */
  #next(): { readonly source?: Source<T>; readonly untilMs: number } {
    let oldest: Source<T> | undefined;
    let waitUntilMs = 0;
    for (const source of this.#sources) {
      waitUntilMs = Math.max(waitUntilMs, source.waitedForUntilMs);
      const head = source.held[0];
      const best = oldest?.held[0];
      if (head !== undefined && (best === undefined || head.record.atNs < best.record.atNs)) oldest = source;
    }
    if (oldest === undefined) return { untilMs: 0 };
    if (waitUntilMs === 0 || oldest.isFull) return { source: oldest, untilMs: waitUntilMs };
    const heldUntilMs = (oldest.held[0] as Held<T>).arrivedMs + WINDOW_MS;
    return { source: oldest, untilMs: Math.max(waitUntilMs, heldUntilMs) };
  }

  #take(source: Source<T>, nowMs: number): T {
    const record = source.shift(nowMs);
    if (source.hasEnded && source.held.length === 0) this.#sources.delete(source);
    else if (!source.isReading && !source.isFull) void this.#read(source);
    return record;
  }

  /** Reads a source until its buffer is full or it has ended. */
  async #read(source: Source<T>): Promise<void> {
    if (source.isReading || source.hasEnded) return;
    source.isReading = true;
    try {
      while (!source.isFull && !source.hasEnded) {
        const next = await source.iterator.next();
        const nowMs = this.#clock.monotonicMs();
        if (next.done) source.hasEnded = true;
        else for (const record of next.value) source.push(record, nowMs);
        this.#wake.up();
      }
    } catch (error) {
      this.#failure = { error };
    }
    source.isReading = false;
    if (source.hasEnded && source.held.length === 0) this.#sources.delete(source);
    this.#wake.up();
  }
}
