import { parseByteSize } from '#proto/base/bytes.ts';
import { NS_PER_MS, parseDuration } from '#proto/base/duration.ts';
import type { Report } from '#proto/text/deployment-problems.ts';

/*
 * Reads the numbers of a Compose model. Each reader returns undefined for an absent value, and refuses an invalid one.
 */

type Reader = (report: Report, key: string, text: string | undefined) => number | undefined;

function reader(expected: string, parse: (text: string) => number | undefined): Reader {
  return (report, key, text) => {
    if (text === undefined) return undefined;
    const value = parse(text);
    if (value !== undefined && Number.isFinite(value)) return value;
    report.refuse(key, `expected ${expected}, found ${JSON.stringify(text)}`);
    return undefined;
  };
}

function scaled(value: number | undefined, factor: number): number | undefined {
  return value === undefined ? undefined : Math.round(value * factor);
}

export const readInteger = reader('a whole number', (text) =>
  /^-?\d+$/.test(text) ? Number(text) : undefined,
);

export const readFraction = reader('a number', Number);

export const readNanoCpus = reader('a number of CPUs', (text) => scaled(Number(text), 1e9));

/** -1 means no limit. */
export const readBytes = reader('a size such as 64m', (text) => (text === '-1' ? -1 : parseByteSize(text)));

export const readNanoseconds = reader('a duration such as 1m30s', (text) =>
  scaled(parseDuration(text), NS_PER_MS),
);

/** Compose 2 prints the mode of a secret as a decimal number, Compose 5 as an octal one with a leading 0. */
export const readMode = reader('a file mode such as 0440', (text) => {
  if (/^0[0-7]*$/.test(text)) return Number.parseInt(text, 8);
  return /^[1-9]\d*$/.test(text) ? Number(text) : undefined;
});

/** Orders texts by code unit, whatever the machine's language. */
export function compareText(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

/** Splits at the first match of the separator. The second part is undefined if there is none. */
export function splitOnce(text: string, separator: string): readonly [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + separator.length)];
}
