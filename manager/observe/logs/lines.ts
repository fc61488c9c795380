import { endsLine, type LogRecord } from './records.ts';

/** Memory limit for the unfinished lines of one request. Above it, the longest line is sent incomplete. */
const HELD_BYTES_MAX = 32 * 1024 * 1024;
/** Memory per piece in addition to its data. */
const PIECE_BYTES = 128;

interface OpenLine {
  readonly pieces: Uint8Array[];
  last: LogRecord;
  bytes: number;
}

/**
 * Joins partial records into whole lines, per task and stream, because the Docker CLI treats every frame as a line. A line
 * gets the time of its last piece. It lacks a newline only if it ends its task's output or hit the memory limit.
 */
export async function* wholeLines(
  batches: AsyncIterable<readonly LogRecord[]>,
  heldBytesMax = HELD_BYTES_MAX,
): AsyncGenerator<LogRecord[]> {
  const open = new OpenLines();
  for await (const records of batches) {
    const lines: LogRecord[] = [];
    for (const record of records) {
      const isOpen = open.bytes > 0 && open.has(keyOf(record));
      if (endsLine(record) && !isOpen) lines.push(record);
      // An end marker has nothing left to complete if the memory limit has flushed its line.
      else if (isOpen || !record.isLast) {
        open.add(keyOf(record), record);
        if (endsLine(record) || record.isLast) lines.push(open.take(keyOf(record)));
        while (open.bytes > heldBytesMax) lines.push(open.take(open.longest()));
      }
    }
    if (lines.length > 0) yield lines;
  }
}

function keyOf({ taskId, stderr }: LogRecord): string {
  return `${taskId}/${stderr}`;
}

class OpenLines {
  readonly #lines = new Map<string, OpenLine>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  has(key: string): boolean {
    return this.#lines.has(key);
  }

  add(key: string, record: LogRecord): void {
    const line = this.#lines.getOrInsertComputed(key, () => ({ pieces: [], last: record, bytes: 0 }));
    // The data is copied, because a view would keep its whole message in memory.
    line.pieces.push(new Uint8Array(record.data));
    line.last = record;
    line.bytes += record.data.length + PIECE_BYTES;
    this.#bytes += record.data.length + PIECE_BYTES;
  }

  take(key: string): LogRecord {
    const { pieces, last, bytes } = this.#lines.get(key) as OpenLine;
    this.#lines.delete(key);
    this.#bytes -= bytes;
    return { ...last, data: Buffer.concat(pieces) };
  }

  longest(): string {
    return [...this.#lines].reduce((a, b) => (b[1].bytes > a[1].bytes ? b : a))[0];
  }
}

/** Adds an empty record with `isLast` for each stream of a task that ends within a line. */
export async function* withClosedLines(
  batches: AsyncIterable<readonly LogRecord[]>,
): AsyncGenerator<readonly LogRecord[]> {
  const unfinished = new Map<boolean, LogRecord>();
  for await (const records of batches) {
    for (const record of records)
      if (endsLine(record)) unfinished.delete(record.stderr);
      else unfinished.set(record.stderr, record);
    yield records;
  }
  for (const last of unfinished.values()) yield [{ ...last, data: new Uint8Array(), isLast: true }];
}
