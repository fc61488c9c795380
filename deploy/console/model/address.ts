import { percentDecoded } from '#proto/base/text.ts';

/** What follows `#` in the console's URL, such as `/services/web?tab=logs&since=1h`. */
export interface Address {
  readonly segments: readonly string[];
  readonly query: Readonly<Record<string, string>>;
}

/** Parameters that are empty or undefined are left out. */
export type Query = Readonly<Record<string, string | number | boolean | undefined>>;

/** The first segments of the pages of single objects. */
const PAGES = { service: 'services', stack: 'stacks', node: 'nodes', volume: 'volumes' };

export function parseAddress(hash: string): Address {
  const [, path = '', search] = /^#?([^?]*)\??(.*)$/s.exec(hash) ?? [];
  return {
    segments: path.split('/').filter(Boolean).map(percentDecoded),
    query: Object.fromEntries(new URLSearchParams(search)),
  };
}

/** Returns `?a=1&b=2`, or an empty text without parameters. */
export function queryText(query: Query): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== '');
  return given.length === 0 ? '' : `?${new URLSearchParams(given.map(([key, value]) => [key, `${value}`]))}`;
}

export function hrefOf(segments: readonly string[], query: Query = {}): string {
  return `#/${segments.map(encodeURIComponent).join('/')}${queryText(query)}`;
}

/** Returns the link to the page of an object. */
export function objectHref(type: keyof typeof PAGES, name: string, query: Query = {}): string {
  return hrefOf([PAGES[type], name], query);
}

/** Matches an address with a pattern such as `services/:name`. Returns the name, empty without one; else undefined. */
export function matchedName(pattern: string, { segments }: Address): string | undefined {
  const parts = pattern.split('/').filter(Boolean);
  const isMatch =
    parts.length === segments.length && parts.every((part, at) => part === ':name' || part === segments[at]);
  return isMatch ? (segments[parts.indexOf(':name')] ?? '') : undefined;
}
