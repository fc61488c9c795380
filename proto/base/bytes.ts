const UNITS = 'bkmgtp';

/**
 * Returns the number of bytes in a size such as `64m` or `1.5g`, as Docker's clients write it. Units are powers of 1024.
 * Undefined if the text is not a size.
 */
export function parseByteSize(text: string): number | undefined {
  const [, amount, unit = 'b'] = /^(\d+(?:\.\d+)?) ?([bkmgtp])?(?:(?<=[kmgtp])i?b)?$/i.exec(text) ?? [];
  if (amount === undefined) return undefined;
  return Math.floor(Number(amount) * 1024 ** UNITS.indexOf(unit.toLowerCase()));
}

/** Formats a byte count in Docker's units: `1.23MB`. */
export function humanSize(bytes: number, digits = 3): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = bytes < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log10(bytes) / 3));
  return `${Number((bytes / 1_000 ** power).toPrecision(digits))}${units[power]}`;
}
