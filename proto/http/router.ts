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
  /** One sentence for docs/api.md, if Docker's API does not have the route. */
  readonly summary: string | undefined;
  readonly pattern: RegExp;
}

/** Declares a route. Routes under /shoal/ need a summary. */
export function route<Line extends RequestLine>(
  line: Line,
  action: Action,
  handle: ApiHandler,
  ...[summary]: Line extends `${Method} /shoal/${string}` ? [summary: string] : [summary?: string]
): Route {
  const source = line
    .replaceAll('.', '\\.')
    .replaceAll(/\{\w+\*\}/g, '(.+)')
    .replaceAll(/\{\w+\}/g, '([^/]+)');
  return { line, action, handle, summary, pattern: new RegExp(`^${source}$`) };
}

/** Returns the first route that matches method and path, which has no version prefix. */
export function findRoute(
  routes: readonly Route[],
  line: string,
): { readonly route: Route; readonly ref: string } | undefined {
  for (const route of routes) {
    const match = route.pattern.exec(line);
    if (match) return { route, ref: decoded(match[1] ?? '') };
  }
  return undefined;
}

/** An invalid escape stays unchanged, so that the request fails with "not found". */
function decoded(value: string): string {
  try {
    return decodeURIComponent(value);
  } catch {
    return value;
  }
}
