import { invalid } from '../base/errors.ts';

/** A label with a meaning to Shoal. */
export interface KnownLabel {
  /** The values for error messages. */
  readonly allowed: string;
  /** Returns undefined for a value that is not allowed. */
  readonly parse: (value: string) => unknown;
}

/** Returns the items of a label with a list, such as `db, cache`. */
export function itemsOf(value: string): string[] {
  return value
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '');
}

/** Throws INVALID_ARGUMENT if a label that starts with `prefix` is unknown or has a wrong value. */
export function checkKnownLabel(
  known: Readonly<Record<string, KnownLabel>>,
  prefix: string,
  name: string,
  value: string,
): void {
  const label = Object.hasOwn(known, name) ? known[name] : undefined;
  if (label === undefined)
    throw invalid(
      `unknown label ${name}=${value}: allowed are ${Object.keys(known).join(', ')}, and others that do not start with ${prefix}`,
    );
  if (label.parse(value) === undefined)
    throw invalid(`invalid label ${name}=${value}: expected ${label.allowed}`);
}
