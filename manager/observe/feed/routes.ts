import { implement } from '#proto/api/routes.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { Route } from '#proto/http/router.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from '../../api/manager.ts';
import type { AcceptViewer } from './sockets.ts';

/** Returns the route of the live feed. */
export function watchRoutes(modules: ClusterApiModules): Route[] {
  // Loaded on demand: most managers have no viewer.
  const feedOf = memoize(new WeakMap<ManagerApiModules, Promise<AcceptViewer>>(), async (manager) =>
    (await import('./sockets.ts')).serveFeed(manager, modules),
  );
  return [
    implement('GET /shoal/watch', async ({ caller, upgrade }) => {
      const manager = requireManager(modules);
      const connection = upgrade('websocket');
      (await feedOf(manager))(caller, connection);
      return { kind: 'hijacked' };
    }),
  ];
}
