/** A part of a stack file. Undefined values and empty objects and lists are left out. */
export type Compose = Readonly<Record<string, unknown>>;

/** Reports something that a stack file or Shoal cannot express. */
export type Report = (what: string) => void;

/** Returns the object without undefined values; undefined if nothing is left. */
export function given(values: Compose): Compose | undefined {
  const entries = Object.entries(values).filter(([, value]) => value !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}

/** Returns the list or object, or undefined if it is empty. */
export function filled<T extends object>(value: T | null | undefined): T | undefined {
  return value && Object.keys(value).length > 0 ? value : undefined;
}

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

/** Escapes `$` as `$$` in string values, where `docker stack deploy` would substitute variables. Keys need no escaping. */
export function withoutVariables(value: unknown): unknown {
  if (typeof value === 'string') return value.replaceAll('$', '$$$$');
  if (Array.isArray(value)) return value.map(withoutVariables);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, withoutVariables(each)]));
}
