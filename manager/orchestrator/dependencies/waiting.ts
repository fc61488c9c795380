import { taskVersionOf } from '#proto/types/job-schedule.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { resultOfRun } from '../jobs.ts';
import { ServiceState } from '../service-state.ts';
import { isLost, isUnconfirmed } from '../slots.ts';

type Condition = Dependency['condition'];

const REASONS: Readonly<Record<Condition, string>> = {
  started: 'to start',
  healthy: 'to be healthy',
  completed: 'to complete',
};

/**
 * Returns why new tasks of a service must wait for its dependencies; undefined if they need not. Only the first tasks of a
 * service, or of each run of a job, wait. If a dependency fails later, no task is stopped, and replacements do not wait.
 */
export function whyWaiting(view: StoreView, service: Service): string | undefined {
  const dependencies = settingsOf(service.spec).dependsOn;
  if (dependencies === undefined || hasBegun(view, service)) return undefined;
  for (const dependency of dependencies) {
    const reason = whyUnmet(view, dependency);
    if (reason !== undefined) return reason;
  }
  return undefined;
}

/** Whether a task of the service (for a job: of the current run) has already passed the dependency check. */
function hasBegun({ tasks }: StoreView, service: Service): boolean {
  const run = isJob(service.spec.mode) ? taskVersionOf(service) : undefined;
  return tasks.lazyByService(service.id).some(({ state, specVersion }) => {
    // Orphaned proves nothing: a global task has a node from the start, so it can be orphaned while it still waits.
    const isNew = state === TaskState.New || state === TaskState.Orphaned;
    return !isNew && (run === undefined || specVersion === run);
  });
}

function whyUnmet(view: StoreView, dependency: Dependency): string | undefined {
  const { service: name, condition } = dependency;
  const service = findByNames(view.services, dependency.fullNames);
  if (service === undefined) return `waits for service ${name}, which does not exist`;
  return isMet(view, service, condition) ? undefined : `waits for service ${name} ${REASONS[condition]}`;
}

/** Whether a service meets a condition: all its replicas must. For a job one task is enough, except for `completed`. */
function isMet(view: StoreView, service: Service, condition: Condition): boolean {
  const { mode } = service.spec;
  if (service.withoutRun) return true;
  if (isJob(mode) && condition === 'completed') return hasCompleted(view, service);
  const run = isJob(mode) ? taskVersionOf(service) : undefined;
  const met = new Set<number | string>();
  const unmet = new Set<number | string>();
  for (const task of view.tasks.lazyByService(service.id)) {
    if (run !== undefined && task.specVersion !== run) continue;
    const slot = task.slot || (task.nodeId ?? '');
    const isKnown = task.state === TaskState.Complete || !isUnconfirmed(task, view.nodes);
    if (isKnown && meets(task, condition)) met.add(slot);
    else if (!isAskedToStop(task) && !isLost(task, view.nodes)) unmet.add(slot);
  }
  if (mode.kind === 'global') return met.size > 0 && unmet.isSubsetOf(met);
  return met.size >= (mode.kind === 'replicated' ? Math.max(1, mode.replicas) : 1);
}

function meets(task: LazyTask, condition: Condition): boolean {
  if (task.state === TaskState.Complete) return condition !== 'healthy';
  if (isAskedToStop(task)) return false;
  if (task.state === TaskState.Running) return condition !== 'completed';
  return task.state === TaskState.Starting && condition === 'started';
}

/** Whether the last run of a job has completed. */
function hasCompleted(view: StoreView, service: Service): boolean {
  if (service.schedule !== undefined) return service.schedule.runs.at(-1)?.result === 'completed';
  return resultOfRun(new ServiceState(view, service), 0) === 'completed';
}
