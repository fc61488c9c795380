import { percentDecoded } from '../base/text.ts';
import type { Action } from './access.ts';
import type { ApiHandler } from './types.ts';

type Method = 'GET' | 'POST' | 'PUT' | 'DELETE' | 'HEAD';

/**
 * Method and path without a version prefix: `GET /containers/{id}/json`. `{name*}` also matches slashes. The first
 * parameter in braces is the request's `ref`.
 */
export type RequestLine = `${Method} /${string}`;

export interface Route {
  readonly line: RequestLine;
  readonly action: Action;
  readonly handle: ApiHandler;
  readonly pattern: RegExp;
}

/** Returns a route of Docker's API, or one between nodes. Shoal's own are declared in proto/api. */
export function route(line: RequestLine, action: Action, handle: ApiHandler): Route {
  const source = line
    .replaceAll('.', '\\.')
    .replaceAll(/\{\w+\*\}/g, '(.+)')
    .replaceAll(/\{\w+\}/g, '([^/]+)');
  return { line, action, handle, pattern: new RegExp(`^${source}$`) };
}

/** Returns the first route that matches method and path, which has no version prefix. */
export function findRoute(
  routes: readonly Route[],
  line: string,
): { readonly route: Route; readonly ref: string; readonly refs: readonly string[] } | undefined {
  for (const route of routes) {
    const match = route.pattern.exec(line);
    if (match)
      return { route, ref: percentDecoded(match[1] ?? ''), refs: match.slice(1).map(percentDecoded) };
  }
  return undefined;
}
