import { ShoalError } from '#proto/base/errors.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { servicesOfStack, stackOf } from '../orchestrator/stacks.ts';
import type { StoreView } from '../store/view.ts';
import { nextDeploymentNumber } from './revisions.ts';

/* A plan names the version that it was made on, and the request that carries it out is refused on another one. Pure. */

/**
 * Returns a text that changes when a user changes the stack, but not with its tasks or by autoscaling. A plan counts on the
 * deployments in progress, so during those the version leaves out the services, which they change.
 */
export function stackVersionOf(view: StoreView, stack: string): string {
  const services = servicesOfStack(view, stack);
  const stopped = services.flatMap(({ id, stopped: isStopped }) => (isStopped ? id : []));
  const ofRequests = digestOf(nextDeploymentNumber(view, stack), lastDeploymentOf(view, stack), stopped);
  if (view.deployments.unfinishedOf(stack).length > 0) return ofRequests;
  return `${ofRequests}-${digestOf(services.map(({ id, specVersion }) => [id, specVersion]))}`;
}

/** Throws CONFLICT if the stack has changed since the plan with this version. */
export function refuseStaleStack(view: StoreView, stack: string, plannedOn: string | null | undefined): void {
  if (!plannedOn) return;
  const version = stackVersionOf(view, stack);
  if (version !== plannedOn && !version.startsWith(`${plannedOn}-`))
    throw stale(`stack ${stack}`, `shoal stack history ${stack}`);
}

/** Any deployment of its stack counts, because it may have added services that a command for the whole stack lacks. */
export function serviceVersionOf(view: StoreView, service: Service): string {
  return digestOf(service.id, service.specVersion, lastDeploymentOf(view, stackOf(service) ?? ''));
}

/** Throws CONFLICT if the service has changed since the plan with this version. */
export function refuseStaleService(view: StoreView, service: Service, plannedOn: string | undefined): void {
  const { name } = service.spec;
  if (plannedOn && plannedOn !== serviceVersionOf(view, service))
    throw stale(`service ${name} or its stack`, `shoal service history ${name}`);
}

function lastDeploymentOf({ deployments }: StoreView, stack: string): string | undefined {
  return deployments.byStack(stack).at(-1)?.id;
}

function digestOf(...parts: unknown[]): string {
  return deriveId(JSON.stringify(parts));
}

function stale(subject: string, history: string): ShoalError {
  return new ShoalError(
    'CONFLICT',
    `${subject} has changed since the plan was made, so the plan was not applied: see "${history}", and try again for a new plan`,
  );
}
