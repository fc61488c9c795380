import type { IncomingHttpHeaders } from 'node:http';

/*
 * A browser's session has two halves. Scripts cannot read the cookie, but browsers send it to all ports of a host (RFC 6265,
 * section 8.5), and so to users' services. The key is in the page's storage, which belongs to one port. Neither works alone.
 */

const COOKIE = '__Host-shoal';
const KEY_HEADER = 'shoal-session-key';
/** Browsers cannot add headers to a WebSocket. */
const KEY_PARAMETER = 'session-key';

/** Returns the value of `Set-Cookie`. A lifetime of 0 removes the cookie. */
export function sessionCookie(value: string, lifetimeMs: number): string {
  return `${COOKIE}=${value}; Max-Age=${Math.ceil(lifetimeMs / 1_000)}; Path=/; Secure; HttpOnly; SameSite=Strict`;
}

/** Returns undefined unless a request has both halves. */
export function sessionIn(
  headers: IncomingHttpHeaders,
  target: string,
): { readonly cookie: string; readonly key: string } | undefined {
  const pair = headers.cookie?.split(/; */).find((each) => each.startsWith(`${COOKIE}=`));
  if (pair === undefined) return undefined;
  const key = headers.upgrade === undefined ? headers[KEY_HEADER] : queryOf(target).get(KEY_PARAMETER);
  return typeof key === 'string' ? { cookie: pair.slice(COOKIE.length + 1), key } : undefined;
}

/** Returns a request's target without the key, for logs and for other nodes. */
export function withoutSessionKey(target: string): string {
  const [path = ''] = target.split('?', 1);
  const parameters = queryOf(target);
  if (!parameters.has(KEY_PARAMETER)) return target;
  parameters.delete(KEY_PARAMETER);
  return `${path}?${parameters.toString()}`;
}

function queryOf(target: string): URLSearchParams {
  return new URLSearchParams(target.replace(/^[^?]*/, ''));
}
