import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { currentUpdateOf } from '../../orchestrator/service-state.ts';
import { isUnchangedButScaled } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';

/** What has happened to a service apart from its deployment. Scaling does not count. */
export type Interference = 'removed' | 'changed' | 'rolled-back';

/** Returns how a service differs from what the deployment has written; undefined if it does not. */
export function interferenceWith(
  view: StoreView,
  { spec }: Deployment,
  entry: ChangedService,
): Interference | undefined {
  if (entry.action === 'remove') return undefined;
  const service = presentService(view, entry.serviceId);
  if (service === undefined) return 'removed';
  const wanted = entry.isPending ? undefined : spec.services.find(({ name }) => name === entry.name);
  if (wanted === undefined || isUnchangedButScaled(service, wanted)) return undefined;
  return currentUpdateOf(service)?.state.startsWith('rollback') ? 'rolled-back' : 'changed';
}

/** Returns a wanted service that existed when the deployment began, and that a user has removed since. */
export function removedService({ services }: StoreView, { status }: Deployment): string | undefined {
  return status.existing?.find((name) => services.byName(name) === undefined);
}

export function interferenceMessage(name: string, what: 'removed' | 'changed'): string {
  return `service ${name} was ${what} by another request during the deployment`;
}
