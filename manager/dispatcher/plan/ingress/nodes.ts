import { ACCESS_PORT_ID, hostNamesFrom } from '#proto/types/access/login.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { IngressSettings } from '#proto/types/ingress/state.ts';
import type { Cluster, Node } from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { acmeThumbprintOf } from '../../../orchestrator/certificates/served.ts';
import type { StoreView } from '../../../store/view.ts';

/** Returns the settings with which a node serves routes; undefined if it serves none. */
export function ingressSettingsOf(view: StoreView, node: Node | undefined): IngressSettings | undefined {
  if (node === undefined || !isIngressNode(node, view.cluster)) return undefined;
  const acmeHosts = hostNamesFrom('acme', view.accessPorts.get(ACCESS_PORT_ID));
  if (view.services.withRoutes.size + acmeHosts.length === 0) return undefined;
  const acmeThumbprint = acmeThumbprintOf(view);
  const acme = { ...(acmeThumbprint && { acmeThumbprint }), ...(acmeHosts.length > 0 && { acmeHosts }) };
  return { ...labelledSettingsOf(view.cluster), ...acme, ...(isLeaving(node) && { isLeaving: true }) };
}

/** Returns the settings that follow from the swarm's labels. */
export function labelledSettingsOf(cluster: Cluster | undefined): IngressSettings {
  const settings = swarmSettingsOf(cluster?.spec);
  const { httpPort, httpsPort, trustedProxies = [], proxyProtocolFrom, accessLog } = settings;
  return {
    ...{ httpPort, httpsPort, trustedProxies, accessLog },
    ...(proxyProtocolFrom && { proxyProtocolFrom }),
    ...(settings.ingressMemoryBytes && { memoryBytesMax: settings.ingressMemoryBytes }),
    ...(settings.ingressBuffers === 'small' && { hasSmallBuffers: true }),
  };
}

export function isLeaving(node: Node | undefined): boolean {
  return node?.spec.availability === 'drain' || isAwayForReboot(node);
}
