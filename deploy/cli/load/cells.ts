import { humanSize } from '../output.ts';

type Format = (value: number) => string;

export const percent: Format = (value) => `${value.toFixed(1)}%`;
export const bytesPerSecond: Format = (value) => `${humanSize(value)}/s`;
export const decimal: Format = (value) => String(Number(value < 1 ? value.toPrecision(2) : value.toFixed(1)));
export const milliseconds: Format = (value) => `${decimal(value)}ms`;

/** Returns a dash for a value that was not measured. */
export function cell(value: number | undefined, format: Format = String): string {
  return value === undefined ? '-' : format(value);
}

/** Returns a text such as `1.2GB of 4GB`. */
export function partOf(
  used: number | undefined,
  total: number | undefined,
  format: Format,
  unit = '',
): string {
  return used === undefined || total === undefined ? '-' : `${format(used)} of ${format(total)}${unit}`;
}
