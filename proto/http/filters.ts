import { parseDuration } from '../base/duration.ts';
import { invalid } from '../base/errors.ts';
import { isJsonObject, maybeParseJson } from '../base/json.ts';
import { parseBoolean } from '../base/text.ts';
import { searchTexts } from '../base/user-pattern.ts';

/** The `filters` parameter of a list or prune request: values by key. */
export type Filters = ReadonlyMap<string, readonly string[]>;

type Labels = Readonly<Record<string, string>> | null | undefined;

/**
 * Parses the `filters` parameter: JSON of the form `{"key": ["value"]}` or the older `{"key": {"value": true}}`.
 * INVALID_ARGUMENT with Docker's message for anything else, and for keys that this kind of object does not have.
 */
export function parseFilters(query: URLSearchParams, keys: readonly string[]): Filters {
  const text = query.get('filters') ?? '';
  // Docker's Go SDK sends null for an unset map.
  if (text === '' || text === 'null') return new Map();
  const filters = new Map(Object.entries(parsed(text)).map(([key, values]) => [key, valuesOf(values)]));
  for (const key of filters.keys()) if (!keys.includes(key)) throw invalid(`invalid filter '${key}'`);
  return filters;
}

function parsed(text: string): object {
  const value = maybeParseJson(text);
  if (isJsonObject(value)) return value;
  throw invalid(`invalid filter: ${text}`);
}

function valuesOf(values: unknown): string[] {
  if (values === null) return [];
  if (Array.isArray(values)) return values.map(String);
  if (typeof values === 'object')
    return Object.entries(values).flatMap(([value, on]) => (on === true ? [value] : []));
  throw invalid(`invalid filter: ${JSON.stringify(values)}`);
}

/** Returns true if the request has no such filter, or one of its values matches. */
export function matchesFilter(filters: Filters, key: string, test: (value: string) => boolean): boolean {
  const values = filters.get(key);
  return values === undefined || values.length === 0 || values.some(test);
}

/**
 * Returns the items of which any text matches any of a filter's regular expressions; all items without that filter. An invalid
 * expression matches only an equal text.
 */
export async function selectByRegExp<T>(
  items: readonly T[],
  filters: Filters,
  key: string,
  textsOf: (item: T) => readonly string[],
): Promise<readonly T[]> {
  const patterns = filters.get(key) ?? [];
  if (patterns.length === 0) return items;
  const texts = items.flatMap(textsOf);
  const found = new Set([...patterns, ...(await searchTexts(patterns, texts))]);
  return items.filter((item) => textsOf(item).some((text) => found.has(text)));
}

/** Whether the labels match all `label` filters (`name` or `name=value`). */
export function matchesLabels(filters: Filters, labels: Labels, key = 'label'): boolean {
  return (filters.get(key) ?? []).every((wanted) => hasLabel(labels ?? {}, wanted));
}

/** Whether the labels match none of the `label!` filters of a prune request. */
export function lacksLabels(filters: Filters, labels: Labels): boolean {
  return (filters.get('label!') ?? []).every((unwanted) => !hasLabel(labels ?? {}, unwanted));
}

/** Parses the filters of a container or network prune request. Returns a predicate that selects the objects to prune. */
export function pruneFilter(
  query: URLSearchParams,
  nowMs: number,
): (labels: Labels, createdAtMs: number) => boolean {
  const filters = parseFilters(query, ['label', 'label!', 'until']);
  const [until, ...others] = filters.get('until') ?? [];
  if (others.length > 0) throw invalid('more than one until filter specified');
  const beforeMs = until === undefined ? Number.POSITIVE_INFINITY : parseMoment(until, nowMs);
  return (labels, createdAtMs) =>
    createdAtMs < beforeMs && matchesLabels(filters, labels) && lacksLabels(filters, labels);
}

function hasLabel(labels: Readonly<Record<string, string>>, wanted: string): boolean {
  const at = wanted.indexOf('=');
  if (at < 0) return Object.hasOwn(labels, wanted);
  return labels[wanted.slice(0, at)] === wanted.slice(at + 1);
}

/** Returns the value of a boolean filter (`true`, `1`, `false`, `0`). INVALID_ARGUMENT for anything else. */
export function flagFilter(filters: Filters, key: string): boolean | undefined {
  const [value] = filters.get(key) ?? [];
  if (value === undefined) return undefined;
  const flag = parseBoolean(value);
  if (flag !== undefined) return flag;
  throw invalid(`invalid filter '${key}=[${value}]'`);
}

/**
 * Parses a point in time and returns milliseconds since 1970. Accepts seconds (`1700000000.5`), RFC 3339, or a Go
 * duration before `nowMs` (`10m`, `1h30m`). INVALID_ARGUMENT otherwise.
 */
export function parseMoment(text: string, nowMs: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1000;
  const ago = parseDuration(text);
  if (ago !== undefined) return nowMs - ago;
  const at = Date.parse(text);
  if (Number.isNaN(at)) throw invalid(`failed to parse value as time or duration: "${text}"`);
  return at;
}
