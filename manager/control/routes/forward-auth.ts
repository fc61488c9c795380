import { routesOf } from '#proto/types/ingress/labels.ts';
import { authRouteOf, findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { ByName } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';

type Services = ByName<{ readonly spec: ServiceSpec }>;

/** Returns why no service can answer the forward authentication of a route, which then refuses all requests. */
export function authProblemOf(services: Services, spec: ServiceSpec, route: HttpRoute): string | undefined {
  if (route.forwardAuth === undefined) return undefined;
  const { service, path } = route.forwardAuth;
  const label = `label ${routeLabel(route.name, ROUTE_SETTINGS.forwardAuth.label)}=${service}${path}`;
  const auth = findNamedBy(services, spec, service)?.spec;
  if (auth === undefined)
    return `${label}: the route needs service ${service}: add or keep that, or remove the label`;
  return authRouteOf(auth) === undefined
    ? `${label}: service ${auth.name} needs an HTTP route of its own, whose tasks and port are asked: give it the label ${ROUTE_SETTINGS.hosts.label}`
    : undefined;
}

export function authWarnings({ services }: StoreView, spec: ServiceSpec): string[] {
  return routesOf(spec)
    .flatMap((route) => authProblemOf(services, spec, route) ?? [])
    .map((problem) => `${problem}. Until then the route refuses all requests`);
}
