import { codeOf, FAILURES, messageOf, ShoalError } from '../base/errors.ts';
import { type AccessCheck, isAnonymous, lackOfRight, unauthenticated } from './access.ts';
import type { AuditEntry, AuditedRequest } from './audit.ts';
import { readJson } from './body.ts';
import { findRoute, type Route } from './router.ts';
import type { CompleteReply, RawRequest, Reply } from './types.ts';
import { answeredVersion, splitVersion } from './version.ts';

/** The routes of one entry point, such as a listener, and the access check for its callers. */
export interface Api {
  readonly routes: readonly Route[];
  /** Returns the routes of code that is loaded on demand. Called for requests that `routes` do not match. */
  readonly lazyRoutes?: () => Promise<readonly Route[]>;
  readonly permits: AccessCheck;
  /** Applies the listener's own rules: throws, or returns the request that the handler gets. */
  readonly admit?: (request: RawRequest, route: Route) => RawRequest;
  /** Absent where requests are part of another one, which is recorded: forwarded ones, and those of a plan. */
  readonly audit?: { begin(request: AuditedRequest): AuditEntry };
}

/**
 * Finds the route of a request, checks that its caller may take the route's action, and calls the handler. Requests from all
 * entry points pass through here. Throws UNAUTHENTICATED, NOT_FOUND, FORBIDDEN or the handler's failure.
 */
export async function dispatch(api: Api, raw: RawRequest): Promise<Reply> {
  const { routes, lazyRoutes, permits, admit, audit } = api;
  const { method, target, headers, caller } = raw;
  if (method === 'OPTIONS') return { kind: 'empty', status: 200 };
  const [pathname = '/'] = target.split('?', 1);
  const { path, version } = splitVersion(pathname);
  const line = `${method} ${path}`;
  const {
    route,
    ref = '',
    refs = [],
  } = findRoute(routes, line) ?? findRoute((await lazyRoutes?.()) ?? [], line) ?? {};
  const query = new URLSearchParams(target.slice(pathname.length));
  const entry = audit?.begin({ caller, route, ref, query });
  try {
    if (isAnonymous(caller) && route?.action !== 'login') throw unauthenticated();
    if (route === undefined) throw new ShoalError('NOT_FOUND', 'page not found');
    const { action, handle } = route;
    if (!permits(caller, action)) throw lackOfRight(caller, action, line);
    const reply = await handle({
      ...(admit?.(raw, route) ?? raw),
      ref,
      refs,
      action,
      note: entry?.note ?? raw.note ?? (() => undefined),
      recordCall: entry?.recordCall,
      query,
      version: answeredVersion(version, headers['user-agent']),
      json: <T>() => readJson<T>(headers, raw.body),
    });
    entry?.end(reply);
    return reply;
  } catch (error) {
    entry?.end(failureReply(error));
    throw error;
  }
}

/** Returns the reply for a failure: the HTTP status of its code, and Docker's error body. */
export function failureReply(error: unknown): CompleteReply {
  const { http } = FAILURES[codeOf(error)];
  if (http === 304) return { kind: 'empty', status: http };
  return { kind: 'json', status: http, body: { message: messageOf(error) } };
}
