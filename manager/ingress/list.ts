import { implement } from '#proto/api/routes.ts';
import type { Route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Handlers } from '../api/handlers.ts';
import type { ClusterApiModules } from '../api/manager.ts';
import { findService } from '../control/lookup.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { StoreView } from '../store/view.ts';
import { RouteViews } from './view.ts';

/** Returns the route of the API that lists HTTP routes. */
export function httpRouteListRoutes(
  { reads }: Handlers,
  { clock }: Pick<ClusterApiModules, 'clock'>,
): Route[] {
  return [
    implement(
      'GET /shoal/routes',
      reads((view, { query }) => {
        const views = new RouteViews(view, clock.wallMs());
        return json(chosenServices(view, query).flatMap((service) => views.of(service)));
      }),
    ),
  ];
}

/** Returns the services in order of name. Those with only invalid routes are in no index. */
function chosenServices(view: StoreView, query: URLSearchParams): Service[] {
  const [ref, stack] = [query.get('service'), query.get('stack')];
  const services = ref ? [findService(view, ref)] : view.services.byPrefix('');
  return services.filter((service) => !stack || stackOf(service) === stack);
}
