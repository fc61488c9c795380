import { routesOf } from '#proto/types/ingress/labels.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import type { StackRequest } from './request.ts';

/**
 * Marks a service without `restart` whose exit with 0 is final, as with Compose. One that exists without the mark does not get
 * it: its owner may rely on the restarts, as for a worker that ends after each hour.
 */
export function withRunOnce(
  { services }: StoreView,
  { mayEnd }: StackRequest,
  spec: ServiceSpec,
): ServiceSpec {
  const running = services.byName(spec.name)?.spec;
  if (!mayEnd?.includes(spec.name) || isServer(spec)) return spec;
  if (running !== undefined && !settingsOf(running).runsOnce) return spec;
  return { ...spec, labels: { ...spec.labels, [SERVICE_SETTINGS.runsOnce.label]: 'true' } };
}

/** A server that has ended is down, and must not count as done. */
function isServer(spec: ServiceSpec): boolean {
  return Boolean(spec.endpoint?.ports?.length || settingsOf(spec).loopbackPorts || routesOf(spec).length);
}
