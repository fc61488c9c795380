import type { IngressSettings } from '#proto/types/ingress/state.ts';
import type { Node } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { acmeThumbprintOf } from '../../certificates/served.ts';
import type { StoreView } from '../../store/view.ts';

/** Whether a node serves the routes of the cluster, if it has any. Like published ports, they stay on a drained node. */
export function isIngressNode({ cluster }: Pick<StoreView, 'cluster'>, { spec }: Node): boolean {
  const { ingressNodes } = swarmSettingsOf(cluster?.spec);
  if (ingressNodes === undefined) return true;
  const labels = spec.labels ?? {};
  const { key, value } = ingressNodes;
  return value === undefined ? Object.hasOwn(labels, key) : labels[key] === value;
}

/** Returns the settings with which a node serves routes; undefined if it serves none. */
export function ingressSettingsOf(view: StoreView, node: Node | undefined): IngressSettings | undefined {
  if (node === undefined || view.services.withRoutes.size === 0 || !isIngressNode(view, node))
    return undefined;
  const { httpPort, httpsPort, trustedProxies = [], accessLog } = swarmSettingsOf(view.cluster?.spec);
  const acmeThumbprint = acmeThumbprintOf(view);
  return { httpPort, httpsPort, trustedProxies, accessLog, ...(acmeThumbprint && { acmeThumbprint }) };
}
