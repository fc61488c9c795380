import type { TaskId } from '#proto/types/ids.ts';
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
  records: AsyncIterable<LogRecord>,
  heldBytesMax = HELD_BYTES_MAX,
): AsyncGenerator<LogRecord> {
  const open = new OpenLines();
  for await (const record of records) {
    const key = keyOf(record.taskId, record.stderr);
    if (endsLine(record) && !open.has(key)) {
      yield record;
      continue;
    }
    // The memory limit has already flushed this line, so the end marker has nothing left to complete.
    if (record.isLast && !open.has(key)) continue;
    open.add(key, record);
    if (endsLine(record) || record.isLast) yield open.take(key);
    while (open.bytes > heldBytesMax) yield open.take(open.longest());
  }
}

function keyOf(taskId: TaskId, stderr: boolean): string {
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
export async function* withClosedLines(records: AsyncIterable<LogRecord>): AsyncGenerator<LogRecord> {
  const unfinished = new Map<boolean, LogRecord>();
  for await (const record of records) {
    if (endsLine(record)) unfinished.delete(record.stderr);
    else unfinished.set(record.stderr, record);
    yield record;
  }
  for (const last of unfinished.values()) yield { ...last, data: new Uint8Array(), isLast: true };
}
