import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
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
    implement(
      'GET /shoal/services/{id}/explain',
      reads(async (view, request) => {
        const service = findService(view, request.ref);
        return json(explainService(view, await countedUsage(view), service, clock.wallMs()));
      }),
    ),
    implement(
      'GET /shoal/services/{id}/schedule',
      reads((view, request) => json(scheduleView(findService(view, request.ref), clock.wallMs()))),
    ),
  ];
}
