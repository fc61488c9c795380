import { RESTART_DEFAULTS } from '#proto/types/defaults.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { isActive, runningSinceMs } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { hasComposeLifecycle, hasHealthCheck, keepsData, predecessorsOf } from './lifecycle.ts';
import type { ServiceState } from './service-state.ts';
import { endedByItself, hasSucceeded } from './slots.ts';

/* Tells how long a step, such as a migration, is left to finish. A second run often takes half of the work for all of it. */

/** Until it has ended once, a step without `restart: "no"` looks like a worker, which never ends. */
const UNCERTAIN_STEP_MS = 60_000;

export function isServer(spec: ServiceSpec): boolean {
  return Boolean(spec.endpoint?.ports?.length || settingsOf(spec).loopbackPorts || routesOf(spec).length);
}

/** Whether a task that exits with 0 is not restarted. */
export function mayEnd(spec: ServiceSpec): boolean {
  const { condition } = { ...RESTART_DEFAULTS, ...spec.task.restart };
  return isJob(spec.mode) || condition !== 'any' || settingsOf(spec).runsOnce;
}

/** Whether a service writes data or depends on one that does, and shows no sign of being a server. */
function mayBeDataStep(view: StoreView, service: Service): boolean {
  const { spec } = service;
  if (!isJob(spec.mode) && (!followsCompose(spec) || isServer(spec) || hasHealthCheck(spec))) return false;
  return [...withPrerequisites(view, [service])].some((each) => keepsData(view, each));
}

/** Whether a failure repeats what may be a step, although its file has not asked for restarts. */
export function repeatsUnasked(view: StoreView, service: Service): boolean {
  return settingsOf(service.spec).runsOnce && mayBeDataStep(view, service);
}

/** Whether a service that is no job may be a step, which runs when the service is created. */
export function mayBeScript(view: StoreView, service: Service): boolean {
  return !isJob(service.spec.mode) && mayEnd(service.spec) && mayBeDataStep(view, service);
}

/** Returns how long a task may take to finish its work on data; 0 if it is no step. */
export function stepMsMaxOf(view: StoreView, service: Service, task: Task): number {
  if (!mayBeDataStep(view, service)) return 0;
  const { spec } = service;
  const { updateDeadlineMs } = settingsOf(spec);
  if (isJob(spec.mode)) return updateDeadlineMs;
  const earlier = predecessorsOf(view, task);
  if (earlier.some((each) => hasSucceeded(service, each))) return updateDeadlineMs;
  if (!mayEnd(spec) || !earlier.every(endedByItself)) return 0;
  const hasOwnLimit = spec.labels?.[SERVICE_SETTINGS.updateDeadlineMs.label] !== undefined;
  return spec.task.restart?.condition === 'none' || hasOwnLimit ? updateDeadlineMs : UNCERTAIN_STEP_MS;
}

/** Returns until when a task stays on a node that it has to leave, in order to finish; 0 if it does not. */
export function finishesUntilMs(state: ServiceState, task: Task): number {
  const { view, service } = state;
  const hasBegun =
    isActive(task) && task.desired > TaskState.Ready && task.status.state >= TaskState.Assigned;
  const node = task.nodeId && view.nodes.get(task.nodeId);
  if (!hasBegun || !node || node.reboot?.isForced || state.misfitOf(task) !== 'drained') return 0;
  if (!hasComposeLifecycle(view, service)) return 0;
  if (isJob(service.spec.mode)) return node.updatedAtMs + settingsOf(service.spec).updateDeadlineMs;
  // A service that has run for longer than a step may is a worker, and delays no drain.
  const limitMs = state.isGlobal ? 0 : stepMsMaxOf(view, service, task);
  return limitMs && (runningSinceMs(task) ?? task.createdAtMs) + limitMs;
}

/** Returns until when the running tasks of a step are awaited by something that has waited since this time; 0 without any. */
export function stepsEndAtMs({ view, service, tasks }: ServiceState, sinceMs: number): number {
  const endOf = (task: Task): number => {
    const limitMs = stepMsMaxOf(view, service, task);
    return limitMs && (isJob(service.spec.mode) ? sinceMs : Math.min(sinceMs, task.createdAtMs)) + limitMs;
  };
  return tasks
    .filter(({ state, task }) => state >= TaskState.Starting && isActive(task))
    .reduce((ms, { task }) => Math.max(ms, endOf(task)), 0);
}

/** Returns these services, and all that they depend on directly or indirectly. */
export function withPrerequisites(view: StoreView, services: readonly Service[]): Set<Service> {
  const all = new Set(services);
  for (const { spec } of all) {
    const { dependsOn = [], joins = [] } = settingsOf(spec);
    for (const { fullNames } of [dependsOn, joins].flat()) {
      const service = findByNames(view.services, fullNames);
      if (service !== undefined) all.add(service);
    }
  }
  return all;
}
