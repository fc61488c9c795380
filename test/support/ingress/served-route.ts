import type { ServiceId } from '#proto/types/ids.ts';
import { invalidRoutesOf, routesOf } from '#proto/types/ingress/labels.ts';
import type { RouteTask, ServedRoute } from '#proto/types/ingress/state.ts';

/** Labels of a route without their prefix. */
export type RouteKeys = Readonly<Record<string, string>>;

function routeLabels(keys: RouteKeys): Record<string, string> {
  return Object.fromEntries(Object.entries(keys).map(([key, value]) => [`shoal.http.${key}`, value]));
}

export function isValidRoute(keys: RouteKeys): boolean {
  return routesOf({ labels: routeLabels({ host: 'any.test', ...keys }) }).length === 1;
}

/** Returns the route of the service `name`, by default for the host NAME.test. */
export function servedRoute(
  name: string,
  tasks: readonly RouteTask[],
  keys: RouteKeys = {},
  more: Partial<ServedRoute> = {},
): ServedRoute {
  const spec = { labels: routeLabels({ host: `${name}.test`, ...keys }) };
  const [route] = routesOf(spec);
  if (route === undefined) throw new Error(invalidRoutesOf(spec)[0]?.problem);
  // The tasks of labs also have functions.
  const plain = tasks.map(({ id, address, port, isCanary }) => ({ id, address, port, isCanary }));
  return { serviceId: name as ServiceId, serviceName: name, route, tasks: plain, ...more };
}
