import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { ROUTE_SETTINGS, routeLabel } from '#proto/types/settings/http-table.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf, type ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns why the networks of a service do not let a route reach its tasks. */
export function networkProblemOf(view: StoreView, spec: ServiceSpec, route: HttpRoute): string | undefined {
  if (route.redirectTo !== undefined) return undefined;
  const networks = networkIdsOf(spec.task).flatMap((id) => view.networks.get(id) ?? []);
  const hasDriver = (driver: string): boolean => networks.some((network) => network.spec.driver === driver);
  if (hasDriver('null'))
    return `label ${labelOf(route, 'hosts')}: no request can reach tasks on the network none: remove the network or the route`;
  const { httpPort, httpsPort, ingressNodes } = swarmSettingsOf(view.cluster?.spec);
  if (
    hasDriver('host') &&
    ingressNodes === undefined &&
    (route.port === httpPort || route.port === httpsPort)
  )
    return `label ${labelOf(route, 'port')}=${route.port}: the tasks are in the host's network, where ingress nodes listen on this port themselves: let the program listen on another one`;
  return undefined;
}

function labelOf({ name }: HttpRoute, key: keyof typeof ROUTE_SETTINGS): string {
  return routeLabel(name, ROUTE_SETTINGS[key].label);
}
