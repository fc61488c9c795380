import { memoize } from '#proto/base/memoize.ts';
import type { NodeAssignments, ServiceInfo } from '#proto/types/assignments.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';

export interface OwnedRoute {
  readonly service: ServiceInfo;
  readonly route: HttpRoute;
}

/**
 * Returns the routes of all services, sorted by service id and route name, so that no two take the same requests. Managers
 * refuse conflicts, but one lasts while a deployment moves a host to another service. The older service keeps the host, so that
 * the new one takes over only when it runs.
 */
export const ownedRoutes = memoize(
  new WeakMap<NodeAssignments['services'], readonly OwnedRoute[]>(),
  (services) => {
    const routed = [...services.values()].filter(({ routeLabels }) => routeLabels !== undefined);
    const taken = new TakenHosts();
    const owned = routed
      .sort((a, b) => (a.createdAtMs ?? 0) - (b.createdAtMs ?? 0) || compareIds(a, b))
      .flatMap((service) =>
        routesOf({ labels: service.routeLabels }).map((route) => ({ service, route: taken.take(route) })),
      );
    return owned
      .filter(({ route }) => route.hosts.length > 0)
      .sort((a, b) => compareIds(a.service, b.service));
  },
);

function compareIds(a: ServiceInfo, b: ServiceInfo): number {
  return Number(a.id > b.id) - Number(a.id < b.id);
}

class TakenHosts {
  readonly #routes = new Map<string, HttpRoute[]>();

  /** Returns the route without the hosts on which it conflicts with an earlier one. */
  take(route: HttpRoute): HttpRoute {
    const hosts = route.hosts.filter(
      (host) => !this.#routes.get(host)?.some((other) => conflict(route, other)),
    );
    for (const host of hosts) this.#routes.set(host, [...(this.#routes.get(host) ?? []), route]);
    return hosts.length === route.hosts.length ? route : { ...route, hosts };
  }
}

/** A route that passes TLS through takes all paths of its hosts. */
function conflict(a: HttpRoute, b: HttpRoute): boolean {
  return a.path === b.path || a.protocol === 'tls' || b.protocol === 'tls';
}
