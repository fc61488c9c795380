import type { LogRecord } from '../../engine.ts';
import type { ParsedRecord } from '../format.ts';
import type { Line } from './messages.ts';

/** A position in a log: after the first `count` records with the time `at`. Times stay valid when files are rotated. */
export interface LogMark {
  readonly at: string;
  readonly count: number;
}

export const LOG_START: LogMark = { at: '', count: 0 };
/** Docker sends longer lines in parts of this size, too. */
const LINE_BYTES_MAX = 16 * 1024;

/** A line to send. `mark` is the position after it; absent while the other stream is in the middle of a line. */
export interface UnsentLine {
  readonly line: Line;
  readonly mark: LogMark | undefined;
}

/** Yields the lines of the records after a mark. Joins the parts in which conmon has written a line. */
export async function* unsentLines(
  records: AsyncIterable<ParsedRecord>,
  sent: LogMark,
): AsyncGenerator<UnsentLine> {
  const begun = new Map<LogRecord['stream'], Line>();
  let mark = LOG_START;
  let isPast = false;
  for await (const record of records) {
    mark = { at: record.at, count: record.at === mark.at ? mark.count + 1 : 1 };
    // Once past the mark, times are not compared any more: the clock may have been set back.
    const isSent: boolean =
      !isPast && (mark.at < sent.at || (mark.at === sent.at && mark.count <= sent.count));
    isPast = !isSent || (mark.at === sent.at && mark.count === sent.count);
    if (isSent) continue;
    const line = continued(begun.get(record.stream), record);
    begun.delete(record.stream);
    if (line.isPartial && line.data.length < LINE_BYTES_MAX) begun.set(record.stream, line);
    else yield { line, mark: begun.size === 0 ? mark : undefined };
  }
  for (const [stream, line] of begun) {
    begun.delete(stream);
    yield { line: { ...line, isPartial: false }, mark: begun.size === 0 ? mark : undefined };
  }
}

function continued(begun: Line | undefined, { stream, at, data, full }: ParsedRecord): Line {
  const text = full ? data.subarray(0, -1) : data;
  if (begun === undefined) return { stream, at, data: text, isPartial: !full };
  return { ...begun, data: Buffer.concat([begun.data, text]), isPartial: !full };
}
