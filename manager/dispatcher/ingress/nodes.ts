import { ACCESS_PORT_ID, type AccessPort } from '#proto/types/access/login.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { IngressSettings } from '#proto/types/ingress/state.ts';
import type { Node } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { acmeThumbprintOf } from '../../certificates/served.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the settings with which a node serves routes; undefined if it serves none. */
export function ingressSettingsOf(view: StoreView, node: Node | undefined): IngressSettings | undefined {
  const isNeeded =
    view.services.withRoutes.size > 0 || answersChallenges(view.accessPorts.get(ACCESS_PORT_ID));
  if (node === undefined || !isNeeded || !isIngressNode(node, view.cluster)) return undefined;
  const { httpPort, httpsPort, trustedProxies = [], accessLog } = swarmSettingsOf(view.cluster?.spec);
  const acmeThumbprint = acmeThumbprintOf(view);
  return { httpPort, httpsPort, trustedProxies, accessLog, ...(acmeThumbprint && { acmeThumbprint }) };
}

/** Whether ingress nodes must answer ACME's challenges for the port for users, also in a cluster without routes. */
export function answersChallenges(port: AccessPort | undefined): boolean {
  return port?.isEnabled === true && port.source === 'acme';
}
