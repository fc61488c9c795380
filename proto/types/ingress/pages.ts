import type { HttpRoute } from './route.ts';

/* A route's own error pages, and the key that lets staff past its maintenance page. */

export const ERROR_STATUSES = [502, 503, 504] as const;
type ErrorStatus = (typeof ERROR_STATUSES)[number];

/** HTML, by status. */
export type ErrorPages = Readonly<Partial<Record<ErrorStatus, string>>>;

/** In UTF-8. HAProxy sends an error page from one buffer, and this fits its smallest. */
const ERROR_PAGE_BYTES_MAX = 24 * 1_024;
/** Hexadecimal and both kinds of base64. These characters need no escaping in a query or a cookie. */
const BYPASS_KEY = /^[\w.~+/=-]{16,256}$/;

/** Returns the name of the config with the route's page for a status. */
export function errorConfigOf(route: HttpRoute, status: ErrorStatus): string | undefined {
  return route[`error${status}Config`] ?? route.errorConfig;
}

/** Returns why a text cannot be an error page. */
export function errorPageProblem(text: string): string | undefined {
  const bytes = new TextEncoder().encode(text).length;
  if (bytes <= ERROR_PAGE_BYTES_MAX) return undefined;
  return `expected at most ${ERROR_PAGE_BYTES_MAX} bytes, found ${bytes}. Load its images and fonts from another host`;
}

/** Returns the key in the text of a secret; undefined if it has no valid one. */
export function bypassKeyIn(text = ''): string | undefined {
  return BYPASS_KEY.exec(text.trim())?.[0];
}

/** Returns why a text is no key, without quoting it. */
export function bypassKeyProblem(text: string): string | undefined {
  if (bypassKeyIn(text) !== undefined) return undefined;
  const { length } = text.trim();
  const found = length < 16 || length > 256 ? `${length} characters` : 'other characters';
  return `expected one line of 16 to 256 letters, digits and . ~ + / = _ -, found ${found}. Make one with "openssl rand -hex 16"`;
}
