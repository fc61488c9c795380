import type { Route } from '#proto/http/router.ts';
import type { ScopeModules } from './scope.ts';

/** Returns the routes with the rules of rules.ts for all callers but administrators. The rules are loaded on demand. */
export function guardedRoutes(routes: readonly Route[], modules: ScopeModules): Route[] {
  return routes.map((route) => ({
    ...route,
    handle: (request) =>
      request.caller.rights.isAdministrator
        ? route.handle(request)
        : import('./rules.ts').then(({ answerByRule }) => answerByRule(route, request, modules)),
  }));
}
