import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';

/** The route needs no quorum: full disks are a reason to lose it. */
export function diskRoutes(modules: ClusterApiModules): Route[] {
  return [
    implement('GET /shoal/disks', async (request) => {
      const { store, dialer } = requireManager(modules);
      const { clusterDisks } = await import('./disks.ts');
      return json(await clusterDisks(store.view(), request, { dialer, clock: modules.clock }));
    }),
  ];
}
