/*
 * On a full disk, conmon writes as much of a record as fits, and drops all output until there is room again. The next record
 * then continues the line of the truncated one. Readers mark the gap, because only conmon can write to its open file.
 */

export const GAP_TEXT = '[shoal: output was lost here, because the disk was full or the node crashed]';

/** Follows the time of a record. A line that has no such text from `SECOND_MIDDLE_FROM` on has no gap. */
export const MIDDLE = '+00:00 std';
const TIME_CHARS = '2026-11-21T09:17:12.162750287'.length;
export const SECOND_MIDDLE_FROM = TIME_CHARS + 1;

export const HEADER_PATTERN = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}\+00:00 std(?:out|err) [FP] /.source;
const HEADER = new RegExp(HEADER_PATTERN, 'g');

/** Returns a line of a log file as one record, with GAP_TEXT wherever a record was truncated. */
export function withGapsMarked(line: string): string {
  const [first] = line.matchAll(HEADER);
  if (first === undefined) return line;
  const [header] = first;
  // A container that prints a log file prints headers, too, but those are older than its own.
  const isLater = (other: string): boolean => other.slice(0, TIME_CHARS) > header.slice(0, TIME_CHARS);
  const text = line
    .slice(first.index + header.length)
    .replace(HEADER, (other) => (isLater(other) ? ` ${GAP_TEXT} ` : other));
  return first.index > 0 ? `${header}${GAP_TEXT} ${text}` : header + text;
}
