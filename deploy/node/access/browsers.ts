import { ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { sessionIn, withoutSessionKey } from '#proto/http/session.ts';
import type { RawRequest } from '#proto/http/types.ts';

/* What the HTTPS port does because browsers use it. */

/** Replies contain users' bytes, such as logs and archives: no browser may run, embed or store them. */
export const BROWSER_HEADERS = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': "sandbox; default-src 'none'; frame-ancestors 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
};

/** Refuses what the pages of other sites ask for, and returns the request without what a session may not do. */
export function admitBrowser(request: RawRequest, { action }: Pick<Route, 'action'>): RawRequest {
  const { method, target, headers } = request;
  if (sessionIn(headers, target) === undefined) {
    if (action === 'login' && headers.origin !== undefined) requireOwnOrigin(request);
    return request;
  }
  const onlyReads = (method === 'GET' || method === 'HEAD') && headers.upgrade === undefined;
  if (!onlyReads || headers.origin !== undefined) requireOwnOrigin(request);
  if (action === 'build') refuseSession();
  return {
    ...request,
    target: withoutSessionKey(target),
    hijack: refuseSession,
    upgrade: (protocol) => (protocol === 'websocket' ? request.upgrade(protocol) : refuseSession()),
  };
}

function requireOwnOrigin({ headers: { origin, host = '' } }: RawRequest): void {
  const own = `https://${host}`;
  if (origin === own) return;
  throw new ShoalError(
    'FORBIDDEN',
    `the request is not from the console's page: expected the Origin ${own}, found ${origin ?? 'none'}. Programs use a token`,
  );
}

function refuseSession(): never {
  throw new ShoalError(
    'FORBIDDEN',
    'the session of a browser opens neither builds nor raw connections: use "shoal login" or a token',
  );
}
