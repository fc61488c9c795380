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
  const { stage, isSwitchingOff } = view.cluster?.wireguard ?? {};
  return stage === 'require' && !isSwitchingOff ? undefined : whyNeedsTunnel(view, spec, route);
}

/** Returns why a route must not exist without WireGuard. */
export function whyNeedsTunnel(view: StoreView, spec: ServiceSpec, route: HttpRoute): string | undefined {
  const networks = networkIdsOf(spec.task).flatMap((id) => view.networks.get(id) ?? []);
  const encrypted = networks.find(({ encryption }) => encryption !== undefined);
  if (
    encrypted === undefined ||
    route.protocol === 'tls' ||
    route.redirectTo !== undefined ||
    route.allowsUnencrypted
  )
    return undefined;
  return `label ${labelOf(route, 'hosts')}: network ${encrypted.spec.name} is encrypted, but the requests of routes travel unencrypted between nodes: accept that with the label ${labelOf(route, 'allowsUnencrypted')}=true, or let the tasks end TLS with ${labelOf(route, 'protocol')}=tls`;
}

function labelOf({ name }: HttpRoute, key: keyof typeof ROUTE_SETTINGS): string {
  return routeLabel(name, ROUTE_SETTINGS[key].label);
}
