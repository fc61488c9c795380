import { type Route, route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import { findService } from '../control/lookup.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { explainService } from '../orchestrator/explain/service.ts';
import { scheduleView } from '../orchestrator/schedules/view.ts';
import type { Handlers } from './handlers.ts';
import type { ClusterApiModules } from './manager.ts';

/** Returns the routes that explain the managers' decisions. */
export function explainRoutes({ reads }: Handlers, { clock }: Pick<ClusterApiModules, 'clock'>): Route[] {
  return [
    route(
      'GET /shoal/services/{id}/explain',
      'view',
      reads(async (view, request) => {
        const service = findService(view, request.ref);
        return json(explainService(view, await countedUsage(view), service, clock.wallMs()));
      }),
      'Returns why the tasks of a service are where they are, or wait.',
    ),
    route(
      'GET /shoal/services/{id}/schedule',
      'view',
      reads((view, request) => json(scheduleView(findService(view, request.ref), clock.wallMs()))),
      'Returns the next time and the last runs of a scheduled job.',
    ),
  ];
}
