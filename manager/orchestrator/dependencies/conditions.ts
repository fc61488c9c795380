import { isScheduled, taskVersionOf } from '#proto/types/job-schedule.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { hasFailed } from '#proto/types/verdict.ts';
import { failedTaskOf, resultOfRun } from '../jobs.ts';
import { isUnhealthy } from '../lifecycle.ts';
import { mayEnd } from '../roles.ts';
import { slotsWithoutRoom } from '../rollout/room.ts';
import { currentVerdictOf } from '../rollout/verdicts.ts';
import { currentUpdateOf, isPaused, type ServiceState } from '../service-state.ts';
import { isLost, isUnconfirmed, taskNameOf } from '../slots.ts';

type Condition = Dependency['condition'];

/** The end of a sentence such as `waits for service db to be healthy`. */
export const AWAITED: Readonly<Record<Condition, string>> = {
  started: 'to start',
  healthy: 'to be healthy',
  completed: 'to complete',
};

/**
 * Whether a service meets a condition: all its replicas must. Except for `completed`, replicas without room do not count, and
 * for a job one task is enough. With `anySpec`, tasks that an update has yet to replace count, too.
 */
export function isMet(state: ServiceState, condition: Condition, anySpec: boolean): boolean {
  const { view, service } = state;
  const { mode } = service.spec;
  if (service.withoutRun && isJob(mode)) return true;
  // A script without replicas has nothing to do. Compose skips such a dependency, too.
  if (mode.kind === 'replicated' && mode.replicas === 0 && mayEnd(service)) return true;
  // Only a service that was healthy falls asleep.
  if (service.asleep) return !service.stopped && condition !== 'completed';
  if (isJob(mode) && condition === 'completed') return hasCompleted(state);
  const run = isJob(mode) ? taskVersionOf(service) : undefined;
  const met = new Set<number | string>();
  const unmet = new Set<number | string>();
  for (const task of state.tasks) {
    if (run !== undefined && task.specVersion !== run) continue;
    const slot = task.slot || (task.nodeId ?? '');
    const isKnown = task.state === TaskState.Complete || !isUnconfirmed(task, view.nodes);
    const isCurrent = anySpec || run !== undefined || !state.isOutdated(task);
    if (isKnown && isCurrent && meets(task, condition)) met.add(slot);
    else if (!isAskedToStop(task) && !isLost(task, view.nodes)) unmet.add(slot);
  }
  const waiting = new Set(condition === 'completed' ? [] : slotsWithoutRoom(state).map(({ key }) => key));
  if (mode.kind === 'global') return met.size > 0 && unmet.difference(waiting).isSubsetOf(met);
  return met.size >= (mode.kind === 'replicated' ? Math.max(1, mode.replicas - waiting.size) : 1);
}

function meets(task: LazyTask, condition: Condition): boolean {
  if (task.state === TaskState.Complete) return condition !== 'healthy';
  if (isAskedToStop(task)) return false;
  if (task.state === TaskState.Running)
    return condition === 'started' || (condition === 'healthy' && !isUnhealthy(task.task));
  return task.state === TaskState.Starting && condition === 'started';
}

/** Whether the last run of a job has completed. */
function hasCompleted(state: ServiceState): boolean {
  const { schedule } = state.service;
  if (schedule !== undefined) return schedule.runs.at(-1)?.result === 'completed';
  return resultOfRun(state, 0) === 'completed';
}

/**
 * Returns why a service cannot be expected to meet a condition without a user's help; undefined if it may. With
 * `countsRestarts`, a job that keeps failing has failed, although its restart policy never gives up.
 */
export function failureOf(state: ServiceState, countsRestarts: boolean): string | undefined {
  const { service } = state;
  const { name, mode } = service.spec;
  if (!isJob(mode)) {
    const isStopped = isPaused(service) && hasFailed(currentVerdictOf(state.view, service));
    return isStopped ? `service ${name} reports: ${currentUpdateOf(service)?.message}` : undefined;
  }
  if (isScheduled(service.spec)) {
    const run = service.schedule?.runs.at(-1);
    return run?.result === 'failed'
      ? `job ${name} has failed: ${run.error ?? 'no task completed'}`
      : undefined;
  }
  const task = failedTaskOf(state, countsRestarts);
  const cause = task && (task.status.error ?? task.status.message);
  return task && `job ${name} has failed in task ${taskNameOf(service, task)}: ${cause}`;
}
