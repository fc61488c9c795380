import { memoize } from '#proto/base/memoize.ts';
import type { EndpointInfo, NodeAssignments, ServiceInfo } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { CERTIFICATE_PREFIX, DEFAULT_CERTIFICATE_KEY, routeFileKey } from '#proto/types/ingress/files.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import {
  bypassKeyIn,
  ERROR_STATUSES,
  type ErrorPages,
  errorConfigOf,
  errorPageProblem,
} from '#proto/types/ingress/pages.ts';
import { authRouteOf, findNamedBy } from '#proto/types/ingress/references.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import type { CanaryRouting, IngressState, RouteTask, ServedRoute } from '#proto/types/ingress/state.ts';
import { addressOfTask } from '#proto/types/ingress/task-target.ts';
import { meshSubnet } from '#proto/types/mesh.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';

type Assigned = Pick<NodeAssignments, 'self' | 'services' | 'endpoints' | 'ingressFiles'>;

/**
 * Returns what a node serves according to its assignments; undefined if it is no ingress node, or the cluster has no routes.
 * Each route, the list of routes, the settings, the map of certificates and the whole state are the objects of `previous` if
 * they have not changed, so that a plan can skip them.
 */
export function ingressStateOf(
  assigned: Assigned,
  previous?: IngressState,
  bridgeSubnets: readonly string[] = [],
): IngressState | undefined {
  const { ingress: settings, meshPool, meshIndex } = assigned.self;
  if (settings === undefined) return undefined;
  const defaultCertificate = assigned.ingressFiles.get(DEFAULT_CERTIFICATE_KEY)?.text;
  const state = {
    settings: unlessEqual(settings, previous?.settings),
    routes: servedRoutes(assigned, previous?.routes ?? []),
    certificates: unlessSameEntries(certificatesIn(assigned.ingressFiles), previous?.certificates),
    ...(defaultCertificate !== undefined && { defaultCertificate }),
    containerSubnets: unlessEqual(
      [meshSubnet(meshPool, meshIndex), ...bridgeSubnets],
      previous?.containerSubnets,
    ),
  };
  const isSame = previous !== undefined && STATE_KEYS.every((key) => state[key] === previous[key]);
  return isSame ? previous : state;
}

const STATE_KEYS = ['settings', 'routes', 'certificates', 'defaultCertificate', 'containerSubnets'] as const;

function servedRoutes(assigned: Assigned, previous: readonly ServedRoute[]): readonly ServedRoute[] {
  const before = Map.groupBy(previous, ({ serviceId }) => serviceId);
  const routes = ownedRoutes(assigned.services).map(({ service, route }) =>
    unlessEqual(
      servedRoute(assigned, service, route),
      before.get(service.id)?.find((each) => each.route.name === route.name),
    ),
  );
  const isSame = routes.length === previous.length && routes.every((route, at) => route === previous[at]);
  return isSame ? previous : routes;
}

function servedRoute(assigned: Assigned, service: ServiceInfo, route: HttpRoute): ServedRoute {
  const textOf = (kind: 'secret' | 'config', name: string | undefined): string | undefined =>
    name && assigned.ingressFiles.get(routeFileKey(kind, name, service.routeLabels))?.text;
  const tasks = tasksOf(assigned, service.id, route.name);
  const canary = canaryRoutingOf(service, tasks);
  const users = textOf('secret', route.basicAuthSecret);
  const maintenancePage = textOf('config', route.maintenanceConfig);
  const bypassKey = bypassKeyIn(textOf('secret', route.bypassSecret));
  const errorPages = errorPagesOf(route, (name) => textOf('config', name));
  const authRoute = authRouteFor(assigned, service, route);
  return {
    serviceId: service.id,
    serviceName: service.name,
    route,
    tasks,
    ...(canary && { canary }),
    ...(users !== undefined && { users }),
    ...(authRoute && { authRoute }),
    ...(maintenancePage !== undefined && { maintenancePage }),
    ...(bypassKey && { bypassKey }),
    ...(errorPages && { errorPages }),
    ...(service.preferLocal && !route.redirectTo && { localTaskIds: localTaskIdsOf(assigned, tasks) }),
  };
}

/** A page that HAProxy would reject is left out, since it would close its route. */
function errorPagesOf(
  route: HttpRoute,
  textOf: (config: string | undefined) => string | undefined,
): ErrorPages | undefined {
  const pages = ERROR_STATUSES.flatMap((status) => {
    const text = textOf(errorConfigOf(route, status));
    return text === undefined || errorPageProblem(text) ? [] : [[status, text] as const];
  });
  return pages.length > 0 ? Object.fromEntries(pages) : undefined;
}

function localTaskIdsOf({ self, endpoints }: Assigned, tasks: readonly RouteTask[]): TaskId[] {
  return tasks.map(({ id }) => id).filter((id) => endpoints.get(id)?.nodeId === self.nodeId);
}

/** As in the routing mesh, standby tasks get requests only if there is no active one. */
function tasksOf({ self, endpoints }: Assigned, serviceId: ServiceId, routeName: string): RouteTask[] {
  const targets = targetsByService(endpoints).get(serviceId) ?? [];
  const asTasks = ({ taskId, meshAddr, routeTarget }: EndpointInfo): RouteTask[] => {
    const address = addressOfTask({ meshAddr, hostAddr: routeTarget?.hostAddr }, self.meshIndex);
    const port = routeTarget?.ports.find(({ route }) => route === routeName)?.port;
    if (routeTarget === undefined || address === undefined || port === undefined) return [];
    return [{ id: taskId as TaskId, address, port, isCanary: routeTarget.isCanary }];
  };
  const active = targets.filter((each) => each.active).flatMap(asTasks);
  return active.length > 0 ? active : targets.filter(({ standby }) => standby).flatMap(asTasks);
}

/** Returns undefined unless there are both canaries and other tasks, and the labels say how to choose between them. */
function canaryRoutingOf(service: ServiceInfo, tasks: readonly RouteTask[]): CanaryRouting | undefined {
  if (!tasks.some(({ isCanary }) => isCanary) || tasks.every(({ isCanary }) => isCanary)) return undefined;
  const { canaryPercent: percent, canaryHeader: header } = settingsOf({ labels: service.routeLabels });
  if (percent === undefined && header === undefined) return undefined;
  return { ...(percent !== undefined && { percent }), ...(header && { header }) };
}

function authRouteFor(
  { services }: Assigned,
  { routeLabels: labels }: ServiceInfo,
  { forwardAuth }: HttpRoute,
): ServedRoute['authRoute'] {
  const byName = (name: string): ServiceInfo | undefined => servicesByName(services).get(name);
  const service = findNamedBy({ byName }, { labels }, forwardAuth?.service);
  const route = authRouteOf({ labels: service?.routeLabels });
  return service && route && { serviceId: service.id, name: route.name };
}

const servicesByName = memoize(
  new WeakMap<Assigned['services'], ReadonlyMap<string, ServiceInfo>>(),
  (services) => new Map(services.values().map((service) => [service.name, service])),
);

/** Returns the endpoints of the running tasks of each service with routes, in the order of their ids. */
const targetsByService = memoize(
  new WeakMap<Assigned['endpoints'], ReadonlyMap<ServiceId, readonly EndpointInfo[]>>(),
  (endpoints) => {
    const targets = endpoints
      .values()
      .filter(({ routeTarget }) => routeTarget !== undefined)
      .toArray();
    return Map.groupBy(
      targets.sort((a, b) => (a.taskId < b.taskId ? -1 : 1)),
      ({ serviceId }) => serviceId,
    );
  },
);

const certificatesIn = memoize(
  new WeakMap<Assigned['ingressFiles'], ReadonlyMap<string, string>>(),
  (files) => {
    const certificates = [...files.values()].filter(({ key }) => key.startsWith(CERTIFICATE_PREFIX));
    certificates.sort((a, b) => (a.key < b.key ? -1 : 1));
    return new Map(certificates.map(({ key, text }) => [key.slice(CERTIFICATE_PREFIX.length), text]));
  },
);

function unlessEqual<T>(value: T, previous: T | undefined): T {
  return previous !== undefined && sameValue(value, previous) ? previous : value;
}

function unlessSameEntries(
  map: ReadonlyMap<string, string>,
  previous: ReadonlyMap<string, string> | undefined,
): ReadonlyMap<string, string> {
  if (map === previous || map.size !== previous?.size) return map;
  return map.entries().every(([key, text]) => previous.get(key) === text) ? previous : map;
}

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
