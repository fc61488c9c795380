import { spanIn } from '../format.ts';
import { type ReadFrom, readRange, release } from './log-file.ts';
import type { Span, Stamp } from './stamps.ts';

/*
 * A clock can be set back, so the times in a log need not rise, and a bisection could miss lines. Instead, each block is scanned
 * once for the span of its times, and a search reads the blocks whose span overlaps its range.
 */

/** Several of conmon's records, because truncated ones are joined with the next. */
const LEAD_IN_BYTES = 32 * 1024;
const NEWLINE = 0x0a;

/** The spans of the full blocks of a task's uncompressed files, by the name of the file. */
export type FileSpans = ReadonlyMap<Stamp, readonly Span[]>;

/** Returns the span of the records that end between two offsets of a file. */
export function spanBetween(read: ReadFrom, start: number, end: number): Span {
  const from = Math.max(0, start - LEAD_IN_BYTES);
  const withLeadIn = readRange(read, from, end);
  // The block before may be lost.
  const bytes = withLeadIn.length === end - from ? withLeadIn : readRange(read, start, end);
  const leadIn = bytes.subarray(0, Math.max(0, bytes.length - (end - start)));
  const span = spanIn(bytes.subarray(leadIn.lastIndexOf(NEWLINE) + 1));
  release(bytes);
  return span;
}
