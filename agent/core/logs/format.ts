import type { LogRecord } from '../engine.ts';
import { HEADER_PATTERN, MIDDLE, SECOND_MIDDLE_FROM, withGapsMarked } from './gaps.ts';
import { EARLIEST, LATEST, type Span, STAMP_CHARS, type Stamp } from './kept/stamps.ts';

/*
 * The log format that conmon writes, which is that of Kubernetes: `2026-11-21T09:17:12.162750287+00:00 stdout F
 * text`. F marks the end of a line, P a part of a line that continues in the next record.
 */

const STREAM_LETTER_AT = STAMP_CHARS + MIDDLE.length;
const FLAG_AT = STAMP_CHARS + '+00:00 stdout '.length;
const TEXT_AT = FLAG_AT + 'F '.length;
const [LETTER_E, LETTER_F] = [0x65, 0x46];
const HEADER = new RegExp(HEADER_PATTERN, 'y');
/** conmon gives the same time to all lines of one read, so one match usually covers many records. */
const RECORDS_OF_ONE_TIME = new RegExp(`(${HEADER_PATTERN})[^\\n]*\\n(?:\\1[^\\n]*\\n)*`, 'y');
const NEXT_HEADER = new RegExp(HEADER_PATTERN, 'g');

/** A log record that may be a part of a line. */
export interface ParsedRecord extends LogRecord {
  /** True if the record ends a line. */
  readonly full: boolean;
}

/**
 * Returns the records in a part of a log that begins with a line. Their data are views of `bytes`. Leaves out text that is no
 * record, such as a line that a crash cut off.
 */
export function parseRecords(bytes: Buffer): ParsedRecord[] {
  const text = bytes.toString('latin1');
  const records: ParsedRecord[] = [];
  let middle = 0;
  for (let from = 0, end = text.indexOf('\n'); end >= 0; from = end + 1, end = text.indexOf('\n', from)) {
    if (middle < from + SECOND_MIDDLE_FROM) middle = indexOfMiddle(text, from);
    const record =
      middle < end
        ? recordWithGaps(text.slice(from, end))
        : recordAt(bytes, text, from, end, records.at(-1)?.at);
    if (record !== undefined) records.push(record);
  }
  return records;
}

/** Finds the first header that does not begin at `from`. If it is in the same line, a record was truncated. */
function indexOfMiddle(text: string, from: number): number {
  const index = text.indexOf(MIDDLE, from + SECOND_MIDDLE_FROM);
  return index < 0 ? text.length : index;
}

function recordWithGaps(line: string): ParsedRecord | undefined {
  const text = `${withGapsMarked(line)}\n`;
  return recordAt(Buffer.from(text, 'latin1'), text, 0, text.length - 1, undefined);
}

/** `end` is the index of the newline. Records of the same time share the string `lastAt`. */
function recordAt(
  bytes: Buffer,
  text: string,
  from: number,
  end: number,
  lastAt: string | undefined,
): ParsedRecord | undefined {
  HEADER.lastIndex = from;
  if (!HEADER.test(text)) return undefined;
  const full = bytes[from + FLAG_AT] === LETTER_F;
  return {
    stream: bytes[from + STREAM_LETTER_AT] === LETTER_E ? 'stderr' : 'stdout',
    full,
    at: hasTime(bytes, from, lastAt) ? lastAt : `${bytes.toString('latin1', from, from + STAMP_CHARS)}Z`,
    data: bytes.subarray(from + TEXT_AT, full ? end + 1 : end),
  };
}

function hasTime(bytes: Buffer, from: number, at: string | undefined): at is string {
  if (at === undefined) return false;
  for (let index = STAMP_CHARS - 1; index >= 0; index--)
    if (bytes[from + index] !== at.charCodeAt(index)) return false;
  return true;
}

/** Returns the span of the times of the records that `parseRecords` would return, several times faster. */
export function spanIn(bytes: Buffer): Span {
  const text = bytes.toString('latin1');
  // These are offsets, because a string for each record would cost more than the scan.
  let [earliest, latest] = [-1, -1];
  for (let at = 0; at < text.length;) {
    RECORDS_OF_ONE_TIME.lastIndex = at;
    if (RECORDS_OF_ONE_TIME.test(text)) {
      if (latest < 0) earliest = at;
      if (latest < 0 || !isBefore(bytes, at, latest)) latest = at;
      else if (isBefore(bytes, at, earliest)) earliest = at;
      at = RECORDS_OF_ONE_TIME.lastIndex;
    } else {
      NEXT_HEADER.lastIndex = at + 1;
      at = NEXT_HEADER.exec(text)?.index ?? text.length;
    }
  }
  if (latest < 0) return { earliest: LATEST, latest: EARLIEST };
  const stampAt = (at: number): Stamp => bytes.toString('latin1', at, at + STAMP_CHARS);
  return { earliest: stampAt(earliest), latest: stampAt(latest) };
}

/** Compares the times at two offsets. */
function isBefore(bytes: Buffer, a: number, b: number): boolean {
  let index = 0;
  while (index < STAMP_CHARS - 1 && bytes[a + index] === bytes[b + index]) index++;
  return (bytes[a + index] as number) < (bytes[b + index] as number);
}
