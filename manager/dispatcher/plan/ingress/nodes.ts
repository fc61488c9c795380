import { ACCESS_PORT_ID, hostNamesFrom } from '#proto/types/access/login.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { IngressSettings } from '#proto/types/ingress/state.ts';
import type { Node } from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { acmeThumbprintOf } from '../../../orchestrator/certificates/served.ts';
import type { StoreView } from '../../../store/view.ts';

/** Returns the settings with which a node serves routes; undefined if it serves none. */
export function ingressSettingsOf(view: StoreView, node: Node | undefined): IngressSettings | undefined {
  if (node === undefined || !isIngressNode(node, view.cluster)) return undefined;
  const acmeHosts = hostNamesFrom('acme', view.accessPorts.get(ACCESS_PORT_ID));
  if (view.services.withRoutes.size + acmeHosts.length === 0) return undefined;
  const {
    httpPort,
    httpsPort,
    trustedProxies = [],
    proxyProtocolFrom,
    accessLog,
  } = swarmSettingsOf(view.cluster?.spec);
  const acmeThumbprint = acmeThumbprintOf(view);
  const acme = { ...(acmeThumbprint && { acmeThumbprint }), ...(acmeHosts.length > 0 && { acmeHosts }) };
  const balancers = {
    ...(proxyProtocolFrom && { proxyProtocolFrom }),
    ...(isLeaving(node) && { isLeaving: true }),
  };
  return { httpPort, httpsPort, trustedProxies, accessLog, ...acme, ...balancers };
}

export function isLeaving(node: Node | undefined): boolean {
  return node?.spec.availability === 'drain' || isAwayForReboot(node);
}
