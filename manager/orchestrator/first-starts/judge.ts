import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import type { Cut } from '#proto/types/volumes/first-start.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { stateOf } from '../in-scope.ts';
import { hasHealthCheck } from '../lifecycle.ts';
import { isMeantToEnd } from '../rollout/done.ts';
import { readinessOf } from '../rollout/readiness.ts';
import { hasSucceeded, isRunning, isStarting } from '../slots.ts';
import { stackOf } from '../stacks.ts';
import { withPrerequisites } from '../steps.ts';
import { isFilling, placesOf, startsNewVersion } from './records.ts';
import { wasHealthy } from './versions.ts';

/* Decides what the state of one task means for its first start. */

/** A new database without a health check counts as running at once, but takes about this long to create its files. */
export const FIRST_START_MS = 30_000;
/** If a signal ends a process, its exit code is 128 plus the signal's number. */
const SIGNAL_CODES = { min: 129, max: 192 };

/** Whether a running task has opened a port. A task with routes counts as running only then. */
export function listens(task: Task): boolean {
  return task.status.state === TaskState.Running && hasOpenedPort(task);
}

export function hasOpenedPort({ status }: Task): boolean {
  return Boolean(status.hasListened || status.openPorts?.length || status.imagePorts);
}

/**
 * Returns when a task has finished its first start, if it keeps running; Infinity while it is not ready. Databases open their port
 * only after their import. A passed health check proves less: `pg_isready` accepts the temporary server of an import.
 */
export function finishedAtMs(view: StoreView, service: Service, task: Task): number {
  if (!isRunning(task)) return Number.POSITIVE_INFINITY;
  if (listens(task)) return 0;
  const stack = stackOf(service) ?? '';
  const last = view.deployments.byStack(stack).findLast(({ status }) => status.result)?.status;
  const isVouchedFor = last?.result === 'succeeded' || hasHealthCheck(service.spec);
  const wasObserved =
    (last?.endedAtMs ?? 0) > task.createdAtMs || view.deployments.unfinishedOf(stack).length === 0;
  if (isVouchedFor && wasObserved) return 0;
  return (runningSinceMs(task) ?? 0) + settingsOf(service.spec).updateDeadlineMs;
}

/** Whether a stop would cut the first start of a task short, if it has written files. */
export function mayBeCutShort(view: StoreView, { spec }: Service, task: Task): boolean {
  if (isStarting(task) && placesOf(view, task).some((place) => startsNewVersion(view, task, place)))
    return true;
  return (isStarting(task) || (isRunning(task) && !hasHealthCheck(spec))) && isFilling(view, task);
}

/** Returns how a task has cut its first start short, if it has written files; undefined if it has not. */
export function cutBy(view: StoreView, service: Service, task: Task, nowMs: number): Cut | undefined {
  const { state, oomKill, startedAtMs, container } = task.status;
  if (oomKill !== undefined) return 'out-of-memory';
  if (!isTerminal(state) || state === TaskState.Rejected) return undefined;
  if (state === TaskState.Orphaned) return 'lost';
  if (state === TaskState.Shutdown) {
    const revision = view.revision(task.serviceId, task.specVersion);
    return startedAtMs !== undefined && revision && hasHealthCheck(revision) ? undefined : 'stopped';
  }
  // Without an exit code, the container was removed.
  const code = container?.exitCode ?? SIGNAL_CODES.min;
  if (code >= SIGNAL_CODES.min && code <= SIGNAL_CODES.max) return 'killed';
  if (hasSucceeded(service, task) || isMeantToEnd(stateOf(view, service), task)) return undefined;
  return awaitsOther(view, service, nowMs) ? undefined : 'crashed';
}

/**
 * Like `cutBy`, for a new version that has written to data in use. Most such writes are a server's usual ones. So a crash counts only
 * if it leaves a new directory, and an interruption only then or before the task has listened.
 */
export function updateCutBy(
  view: StoreView,
  service: Service,
  task: Task,
  { hasNewDirectory, nowMs }: { readonly hasNewDirectory: boolean; readonly nowMs: number },
): Cut | undefined {
  const { state, fault, container } = task.status;
  if (wasHealthy(task)) return undefined;
  // Its node fails a task that stays unhealthy or opens no port, whatever its exit code.
  const wasStopped = state === TaskState.Failed && (fault === 'unhealthy' || container?.exitCode === 0);
  const cut = wasStopped ? 'stopped' : cutBy(view, service, task, nowMs);
  return hasNewDirectory || (cut !== 'crashed' && !hasOpenedPort(task)) ? cut : undefined;
}

/** Whether a dependency of a service may not answer yet. Many applications exit until their database does. */
function awaitsOther(view: StoreView, service: Service, nowMs: number): boolean {
  const others = [...withPrerequisites(view, [service])].filter(({ id }) => id !== service.id);
  return others.some((other) => {
    const state = stateOf(view, other);
    if (!readinessOf(state).isUp) return true;
    const isNew = (task: Task): boolean =>
      isRunning(task) && (runningSinceMs(task) ?? 0) + FIRST_START_MS > nowMs;
    return !isJob(other.spec.mode) && state.slots.some(({ tasks }) => tasks.some(isNew));
  });
}
