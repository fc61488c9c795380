import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { hasSucceeded } from '../../orchestrator/slots.ts';
import { leavingServices, servicesOfStack } from '../../orchestrator/stacks.ts';
import { stepsEndAtMs, withPrerequisites } from '../../orchestrator/steps.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { StepInput } from './step.ts';

/* A deployment ends while a step that no service waits for still runs. The next deployment must not cut that step short. */

/**
 * Returns the running steps for which a deployment waits before it begins, with the end of each wait. A step that has never
 * ended looks like a new worker, so only a rollback waits for it. Those of a replaced deployment have had their time.
 */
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
  const isAtRisk = (state: ServiceState): boolean =>
    hasEndedBefore(state)
      ? [...withPrerequisites(view, [state.service])].some(isStopped)
      : spec.restores !== undefined && isStopped(state.service);
  return servicesOfStack(view, stack)
    .filter(({ id, spec: own }) => !isJob(own.mode) && !status.changed.some((each) => each.serviceId === id))
    .map((service) => stateOf(view, service))
    .filter(isAtRisk)
    .map((state) => ({ name: state.service.spec.name, untilMs: stepsEndAtMs(state, sinceMs) }))
    .filter(({ untilMs }) => untilMs > sinceMs);
}

/** Marks a service whose tasks a deployment stops now, if one of them is a step that has not finished. */
export function cutMarkOf(
  { view, deployment, nowMs }: StepInput,
  service: Service,
): Pick<ChangedService, 'isCutShort'> {
  const state = stateOf(view, service);
  const inherited = deployment.status.changed.find((each) => each.serviceId === service.id && each.isPending);
  const isStep = isJob(service.spec.mode)
    ? inherited?.action === 'run'
    : inherited !== undefined || hasEndedBefore(state);
  return isStep && stepsEndAtMs(state, nowMs) > 0 ? { isCutShort: true } : {};
}

function hasEndedBefore({ service, tasks }: ServiceState): boolean {
  return tasks.some((each) => each.state === TaskState.Complete && hasSucceeded(service, each.task));
}
