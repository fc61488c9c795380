import { memoize } from '#proto/base/memoize.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from '../../api/manager.ts';
import type { AcceptViewer } from './sockets.ts';

/** Returns the route of the live feed. */
export function watchRoutes(modules: ClusterApiModules): Route[] {
  // Loaded on demand: most managers have no viewer.
  const feedOf = memoize(new WeakMap<ManagerApiModules, Promise<AcceptViewer>>(), async (manager) =>
    (await import('./sockets.ts')).serveFeed(manager, modules),
  );
  return [
    route(
      'GET /shoal/watch',
      'view',
      async ({ caller, upgrade }) => {
        const manager = requireManager(modules);
        const connection = upgrade('websocket');
        (await feedOf(manager))(caller, connection);
        return { kind: 'hijacked' };
      },
      'A WebSocket with nodes, tasks and the status, then their changes, and the kinds of objects that have changed.',
    ),
  ];
}
