import { createRequire } from 'node:module';
import { printable, printableJson } from './printable.ts';

export { humanSize } from '#proto/base/bytes.ts';

const NO_BORDERS = Object.fromEntries(
  [
    ...['top', 'top-mid', 'top-left', 'top-right', 'bottom', 'bottom-mid', 'bottom-left', 'bottom-right'],
    ...['left', 'left-mid', 'mid', 'mid-mid', 'right', 'right-mid'],
  ].map((part) => [part, '']),
);

/** Prints a table in Docker's format: headings, columns separated by three spaces, no borders. Cells are `printable`. */
export function printTable(headings: readonly string[], rows: readonly (readonly string[])[]): void {
  console.log(tableLines(headings, rows).join('\n'));
}

/** Returns the lines that `printTable` prints. */
export function tableLines(headings: readonly string[], rows: readonly (readonly string[])[]): string[] {
  // Loaded on demand: most commands print no table.
  const Table = createRequire(import.meta.url)('cli-table3') as typeof import('cli-table3');
  const table = new Table({
    head: [...headings],
    chars: { ...NO_BORDERS, middle: '   ' },
    style: { 'padding-left': 0, 'padding-right': 0, head: [], border: [] },
  });
  table.push(...rows.map((row) => row.map((cell) => printable(cell))));
  const lines = table.toString().split('\n');
  return lines.map((line) => line.trimEnd());
}

export function printJson(value: unknown): void {
  console.log(printableJson(JSON.stringify(value, null, 4)));
}

/** Formats a time of the API to the minute; empty if there is none. */
export function minuteOf(time: string | undefined): string {
  return time === undefined ? '' : `${time.slice(0, 'YYYY-MM-DDTHH:MM'.length).replace('T', ' ')} UTC`;
}
