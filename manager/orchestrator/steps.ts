import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { hasComposeLifecycle } from './lifecycle.ts';
import { isStep, lacksRestart } from './roles.ts';
import type { ServiceState } from './service-state.ts';
import { endedByItself, isLost } from './slots.ts';

/* Lets a step, such as a migration, finish. A second run often takes half of the work for all of it, or does it twice. */

/** Docker's own commands keep Swarm's rules, which spare no task. */
function isSpared(view: StoreView, service: Service): boolean {
  return isStep(service) && hasComposeLifecycle(view, service);
}

/** Returns how long a rollback or a volume's operation waits for a task of the service; 0 if it is no step. */
export function stepMsMaxOf(view: StoreView, service: Service): number {
  return isSpared(view, service) ? settingsOf(service.spec).updateDeadlineMs : 0;
}

/** Whether a task stays on a node that it has to leave, in order to finish. */
export function isFinishing(state: ServiceState, task: Task): boolean {
  const { view, service } = state;
  const hasBegun =
    isActive(task) && task.desired > TaskState.Ready && task.status.state >= TaskState.Assigned;
  const node = task.nodeId && view.nodes.get(task.nodeId);
  if (!hasBegun || !node || node.reboot?.isForced) return false;
  return isSpared(view, service) && state.misfitOf(task) === 'drained';
}

/**
 * Whether a step may have done a part of its work on a node that is lost, and gets no other task. A restart policy or a schedule
 * declares that the work can be repeated.
 */
export function isLostStep({ view, service }: ServiceState, task: Task): boolean {
  const { state } = task.status;
  if (state < TaskState.Starting || state === TaskState.Shutdown || endedByItself(task)) return false;
  if (state !== TaskState.Orphaned && !isLost(task, view.nodes)) return false;
  const { condition = 'none' } = service.spec.task.restart ?? {};
  return condition === 'none' && !isScheduled(service.spec) && isSpared(view, service);
}

/** Returns why no task follows one that has ended, or is a lost step. */
export function whyFinal(state: ServiceState, task: Task): string {
  if (isLostStep(state, task))
    return 'it is a step whose node was lost, and is not repeated. Check what it has done; "shoal deploy" runs it again';
  return lacksRestart(state.service)
    ? 'it has no "restart", so it stays ended, as with Compose. Write "restart: always" if it should keep running, or "restart: on-failure" if it should be tried until it succeeds'
    : 'the restart policy starts no other task';
}

/** Returns until when the running tasks of a step are awaited by something that has waited since this time; 0 without any. */
export function stepsEndAtMs({ view, service, tasks }: ServiceState, sinceMs: number): number {
  const limitMs = stepMsMaxOf(view, service);
  if (limitMs === 0) return 0;
  const startOf = (task: Task): number =>
    isJob(service.spec.mode) ? sinceMs : Math.min(sinceMs, task.createdAtMs);
  return tasks
    .filter(({ state, task }) => state >= TaskState.Starting && isActive(task))
    .reduce((ms, { task }) => Math.max(ms, startOf(task) + limitMs), 0);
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
