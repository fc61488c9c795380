import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Service } from '#proto/types/objects.ts';
import { stackOf } from '#proto/types/stacks.ts';
import { findService } from '../control/lookup.ts';
import { revisionsOf } from '../control/revisions.ts';
import { countedUsage } from '../leader/usage-counters.ts';
import { explainService } from '../orchestrator/explain/service.ts';
import { scheduleView } from '../orchestrator/schedules/view.ts';
import type { StoreView } from '../store/view.ts';
import type { Handlers } from './handlers.ts';
import type { ClusterApiModules } from './manager.ts';

/** Returns the routes that explain the managers' decisions. */
export function explainRoutes({ reads }: Handlers, { clock }: Pick<ClusterApiModules, 'clock'>): Route[] {
  return [
    implement(
      'GET /shoal/services/{id}/explain',
      reads(async (view, request) => {
        const service = findService(view, request.ref);
        const explanation = explainService(view, await countedUsage(view), service, clock.wallMs());
        return json({
          ...explanation,
          ...(stackOf(service.spec.labels) && { Deployments: deploymentsOf(view, service) }),
        });
      }),
    ),
    implement(
      'GET /shoal/services/{id}/schedule',
      reads((view, request) =>
        json(scheduleView(findService(view, request.ref), clock.wallMs(), view.cluster)),
      ),
    ),
  ];
}

function deploymentsOf(view: StoreView, service: Service): Record<string, number> {
  const numbers = new Map(
    revisionsOf(view, service).map(({ specVersion, deployment }) => [specVersion, deployment]),
  );
  const entries = [...view.tasks.byService(service.id)].flatMap(({ id, specVersion }) => {
    const number = numbers.get(specVersion);
    return number === undefined ? [] : [[id, number] as const];
  });
  return Object.fromEntries(entries);
}
