/* Formats numbers in the units of a Compose file. */

const UNITS_NS: readonly (readonly [unit: string, ns: number])[] = [
  ['h', 3_600e9],
  ['m', 60e9],
  ['s', 1e9],
  ['ms', 1e6],
  ['us', 1e3],
  ['ns', 1],
];

/** Formats nanoseconds as a Go duration such as `1m30s`. */
export function durationOf(ns: number | undefined): string | undefined {
  if (ns === undefined || ns <= 0) return ns === undefined ? undefined : `${ns}ns`;
  let rest = ns;
  let text = '';
  for (const [unit, size] of UNITS_NS) {
    const count = Math.floor(rest / size);
    rest -= count * size;
    if (count > 0) text += `${count}${unit}`;
  }
  return text;
}

const BYTE_UNITS: readonly (readonly [unit: string, bytes: number])[] = [
  ['G', 2 ** 30],
  ['M', 2 ** 20],
  ['K', 2 ** 10],
];

/** Formats a byte count exactly, in the largest unit that divides it: `512M`. */
export function bytesOf(bytes: number | undefined): string | undefined {
  if (bytes === undefined) return undefined;
  const [unit, size] = BYTE_UNITS.find(([, each]) => bytes % each === 0) ?? ['', 1];
  return `${bytes / size}${unit}`;
}

const NANO_DIGITS = 9;

/** Formats billionths of a CPU as CPUs: `0.5`. */
export function cpusOf(nanoCpus: number | undefined): string | undefined {
  return nanoCpus === undefined ? undefined : (nanoCpus / 1e9).toFixed(NANO_DIGITS).replace(/\.?0+$/, '');
}
