import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { leavingServices, servicesOfStack } from '../../orchestrator/stacks.ts';
import { stepsEndAtMs, withPrerequisites } from '../../orchestrator/steps.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { TransitionInput } from './transition.ts';

/* A deployment ends while a step that no service waits for still runs. The next deployment must not cut that step short. */

/** Returns the running steps for which a deployment waits before it begins, with the end of each wait. Those of a replaced one have had their time. */
export function stepsLeftRunning(
  view: StoreView,
  deployment: Deployment,
  sinceMs: number,
): { readonly name: string; readonly untilMs: number }[] {
  const { stack, spec, status } = deployment;
  const leaving = leavingServices(view, deployment);
  const isStopped = (service: Service): boolean =>
    leaving.includes(service) ||
    spec.services.some((wanted) => wanted.name === service.spec.name && changesTasks(service, wanted));
  return servicesOfStack(view, stack)
    .filter(({ id, spec: own }) => !isJob(own.mode) && !status.changed.some((each) => each.serviceId === id))
    .filter((service) => isStep(service) && [...withPrerequisites(view, [service])].some(isStopped))
    .map((service) => ({ name: service.spec.name, untilMs: stepsEndAtMs(stateOf(view, service), sinceMs) }))
    .filter(({ untilMs }) => untilMs > sinceMs);
}

/** Marks a step whose tasks a deployment stops now, and tells whether one of them has not finished. */
export function cutMarkOf(
  { view, deployment, nowMs }: TransitionInput,
  service: Service,
): Pick<ChangedService, 'isCutShort' | 'wasStep'> {
  if (!isStep(service)) return {};
  const inherited = deployment.status.changed.find((each) => each.serviceId === service.id && each.isPending);
  const isOwnWork = !isJob(service.spec.mode) || inherited?.action === 'run';
  return {
    wasStep: true,
    ...(isOwnWork && stepsEndAtMs(stateOf(view, service), nowMs) > 0 && { isCutShort: true }),
  };
}
