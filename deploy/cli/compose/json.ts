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

/** Escapes `$` as `$$` in string values, where `docker stack deploy` would substitute variables. Keys need no escaping. */
export function withoutVariables(value: unknown): unknown {
  if (typeof value === 'string') return value.replaceAll('$', '$$$$');
  if (Array.isArray(value)) return value.map(withoutVariables);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, withoutVariables(each)]));
}
