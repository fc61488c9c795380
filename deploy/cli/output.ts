import { createRequire } from 'node:module';
import { printable, printableJson } from './printable.ts';

export { humanSize } from '#proto/base/bytes.ts';

const COLUMN_GAP = 3;

/** Prints a table in Docker's format: headings, columns separated by three spaces, no borders. Cells are `printable`. */
export function printTable(headings: readonly string[], rows: readonly (readonly string[])[]): void {
  console.log(tableLines(headings, rows).join('\n'));
}

/** Returns the lines that `printTable` prints. */
export function tableLines(headings: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const lines = [...(headings.length > 0 ? [headings] : []), ...rows.flatMap(linesOf)];
  const widths: number[] = [];
  for (const line of lines)
    for (const [at, cell] of line.entries()) widths[at] = Math.max(widths[at] ?? 0, widthOf(cell));
  const padded = (cell: string, at: number): string =>
    cell + ' '.repeat((widths[at] ?? 0) - widthOf(cell) + COLUMN_GAP);
  return lines.map((line) => line.map(padded).join('').trimEnd());
}

/** A row has as many lines as its highest cell. */
function linesOf(row: readonly string[]): string[][] {
  const cells = row.map((cell) => printable(cell).split('\n'));
  const height = Math.max(...cells.map(({ length }) => length));
  return Array.from({ length: height }, (_, line) => cells.map((cell) => cell[line] ?? ''));
}

/** Returns the columns that a text takes on a terminal. The library is loaded on demand, because most tables are ASCII. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length;
  return (createRequire(import.meta.url)('string-width') as typeof import('string-width')).default(text);
}

export function printJson(value: unknown): void {
  console.log(printableJson(JSON.stringify(value, null, 4)));
}

/** Formats a time of the API to the minute; empty if there is none. */
export function minuteOf(time: string | undefined): string {
  return time === undefined ? '' : `${time.slice(0, 'YYYY-MM-DDTHH:MM'.length).replace('T', ' ')} UTC`;
}
