import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { keepsData } from '../../orchestrator/lifecycle.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isCurrent } from '../../orchestrator/rollout/readiness.ts';
import { activeOf } from '../../orchestrator/slots.ts';
import { stepMsMaxOf, stepsEndAtMs, withPrerequisites } from '../../orchestrator/steps.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { TransitionInput } from './transition.ts';

/* Decides which tasks a rollback spares, because stopping them could leave data half written. Compose stops none. */

/** Returns the service of an entry if the deployment has created it, and has yet to remove it. */
export function newService(
  { view }: TransitionInput,
  { serviceId, before, action, isLeft }: ChangedService,
): Service | undefined {
  return before !== undefined || action === 'restart' || isLeft ? undefined : presentService(view, serviceId);
}

/** Returns the tasks of the new spec whose process runs or may begin at any moment, without the restarts of the failed service. */
export function workingTasksOf({ view, deployment }: TransitionInput, service: Service): Task[] {
  const { failure } = deployment.status;
  const state = stateOf(view, service);
  const works = ({ id, status, attempt }: Task): boolean =>
    failure?.service === service.spec.name
      ? status.state >= TaskState.Starting && (!attempt || id === failure.task?.id)
      : status.state >= TaskState.Assigned;
  return state.slots
    .flatMap((slot) => [...activeOf(slot), ...(slot.lost ?? [])])
    .filter((task) => task.desired > TaskState.Ready && isCurrent(state, task) && works(task));
}

/**
 * Returns until when a service is left to finish its work on data after another one has failed: a new version may convert its
 * volume while it starts, and a step may migrate a database. Returns 0 if it has no such work, or the user has aborted.
 */
export function busyUntilMs(input: TransitionInput, entry: ChangedService): number {
  const { view, deployment } = input;
  const { failure, abortRequested, stageSinceMs } = deployment.status;
  const service = presentService(view, entry.serviceId);
  if (service === undefined || abortRequested || !stopsTasks(entry, service)) return 0;
  const involved = [...withPrerequisites(view, [service])];
  if (involved.some(({ spec }) => spec.name === failure?.service)) return 0;
  const limitMs = workingTasksOf(input, service).reduce(
    (ms, task) => Math.max(ms, workMsMaxOf(view, service, task)),
    0,
  );
  return limitMs && stageSinceMs + limitMs;
}

/**
 * Returns the running steps of a deployment, such as migrations, with the time until which each delays a successor that has
 * waited since `sinceMs`. As in a rollback, an abort ends the wait, and so does a failure of what the step needs.
 */
export function awaitedSteps(
  view: StoreView,
  { status }: Deployment,
  sinceMs: number,
): { readonly name: string; readonly untilMs: number }[] {
  if (status.abortRequested) return [];
  const hasFailed = ({ spec }: Service): boolean => spec.name === status.failure?.service;
  return status.changed
    .flatMap(({ serviceId }) => presentService(view, serviceId) ?? [])
    .filter((service) => ![...withPrerequisites(view, [service])].some(hasFailed))
    .map((service) => ({ name: service.spec.name, untilMs: stepsEndAtMs(stateOf(view, service), sinceMs) }))
    .filter(({ untilMs }) => untilMs > sinceMs);
}

export function stopsTasks({ before }: ChangedService, service: Service): boolean {
  return (
    before === undefined ||
    isJob(service.spec.mode) ||
    changesTasks(service, before) ||
    !sameValue(before.mode, service.spec.mode)
  );
}

export function workMsMaxOf(view: StoreView, service: Service, task: Task): number {
  const mayConvert = !task.attempt && task.status.state < TaskState.Running && keepsData(view, service);
  return mayConvert ? settingsOf(service.spec).updateDeadlineMs : stepMsMaxOf(view, service);
}
