import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { LogRecord, LogRecords, LogRequest } from '#proto/gen/shoal.ts';
import type { Node } from '#proto/types/objects.ts';
import { type LogRange, parseTimestampNs } from './records.ts';

/* Reading one log from one node. */

export const RECONNECT = { firstMs: 200, maxMs: 5_000 };
/** Time limit for the next message when not following. */
const SILENCE_MS_MAX = 10_000;

export interface NodeRecord extends Pick<LogRecord, 'stderr' | 'at' | 'data'> {
  readonly atNs: bigint;
  readonly isBacklog: boolean;
  readonly isWarning: boolean;
}

export type WireRange = Pick<LogRequest, 'follow' | 'sinceNs' | 'untilNs' | 'tail'>;

/** Returns host:port of a node's log services; undefined if the node is down. */
export function logAddrOf({ status, description }: Node): string | undefined {
  return status.state === 'down' ? undefined : description?.peerAddr;
}

/**
 * Yields the records of each message of the call that `read` makes. Throws DEADLINE_EXCEEDED if the node is silent without `follow`, or within
 * the backlog of a log that marks it.
 */
export async function* nodeRecords(
  read: (range: WireRange, signal: AbortSignal) => AsyncIterable<LogRecords>,
  range: LogRange & { readonly marksBacklog?: boolean },
  clock: Pick<Clock, 'timer'>,
  signal: AbortSignal,
): AsyncGenerator<NodeRecord[]> {
  const silent = new AbortController();
  const iterator = read(toWire(range), AbortSignal.any([signal, silent.signal]))[Symbol.asyncIterator]();
  let isBacklog = range.marksBacklog ?? false;
  try {
    for (;;) {
      const cancel =
        range.follow && !isBacklog
          ? undefined
          : timerWithoutStalls(clock, SILENCE_MS_MAX, () => silent.abort(silence()));
      const next = await iterator.next().finally(() => cancel?.());
      if (next.done) return;
      const records = withTimes(next.value);
      isBacklog = records.at(-1)?.isBacklog ?? isBacklog;
      if (records.length > 0) yield records;
    }
  } finally {
    void iterator.return?.().catch(() => undefined);
  }
}

function withTimes({ records }: LogRecords): NodeRecord[] {
  // Lines that are written at once share their time.
  let [lastAt, atNs] = ['', 0n];
  return records.map(({ stderr, at, data, isBacklog, isWarning }) => {
    if (at !== lastAt) [lastAt, atNs] = [at, parseTimestampNs(at)];
    return { stderr, at, atNs, data, isBacklog: isBacklog ?? false, isWarning: isWarning ?? false };
  });
}

function silence(): ShoalError {
  return new ShoalError('DEADLINE_EXCEEDED', `no data from the node for ${SILENCE_MS_MAX} ms`);
}

function toWire({ follow, sinceNs, untilNs, tail }: LogRange): WireRange {
  return {
    follow,
    sinceNs: sinceNs === undefined ? '' : String(sinceNs),
    untilNs: untilNs === undefined ? '' : String(untilNs),
    tail: tail ?? -1,
  };
}

/** How far a log was read: a timestamp and a count, because lines that are written at once share a timestamp. */
export class Position {
  #lastNs: bigint | undefined;
  /** `#read`: records read with timestamp `#lastNs`. `#repeated`: how many of these the node has yet to send again. */
  #read = 0;
  #repeated = 0;

  get isAtStart(): boolean {
    return this.#lastNs === undefined;
  }

  /** Returns the range of the next request. */
  resume(range: LogRange): LogRange {
    if (this.#lastNs === undefined) return range;
    this.#repeated = this.#read;
    const { tail: _, ...rest } = range;
    return { ...rest, sinceNs: this.#lastNs };
  }

  /** Notes that all records before a time were read. */
  pass(atNs: bigint): void {
    if (this.#lastNs === undefined || atNs > this.#lastNs)
      [this.#lastNs, this.#read, this.#repeated] = [atNs, 0, 0];
  }

  /** Returns false for a record that was read before. */
  advance({ atNs }: NodeRecord): boolean {
    if (atNs !== this.#lastNs) [this.#lastNs, this.#read, this.#repeated] = [atNs, 0, 0];
    if (this.#repeated-- > 0) return false;
    this.#read++;
    return true;
  }
}
