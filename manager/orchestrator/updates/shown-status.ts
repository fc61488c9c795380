import { MINUTE_MS } from '#proto/base/duration.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { JobRun, Service, UpdateStatus } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import { failureOf } from '../dependencies/conditions.ts';
import { waitOfFirstTasks } from '../dependencies/waiting.ts';
import { currentUpdateOf, ServiceState } from '../service-state.ts';

/*
 * Docker's client waits until the tasks of a service run or those of a job have completed, for ever if need be. It ends
 * earlier only if the update status is `completed`, or with an error if it is `paused`.
 */

export const SCHEDULED = 'the job runs at its scheduled times';
export const STOPPED = 'the service is stopped: "shoal start" starts it';
export const ASLEEP = 'the service is asleep: the next request starts it';

/** Returns the update status that the API shows: the stored one, or one that ends a wait that would not end otherwise. */
export function shownUpdateOf(view: StoreView, service: Service): UpdateStatus | undefined {
  const stored = currentUpdateOf(service);
  const status = (state: 'completed' | 'paused', message: string): UpdateStatus => {
    const { id, specVersion: targetVersion, updatedAtMs } = service;
    const startedAtMs = view.revision(id, targetVersion)?.createdAtMs ?? updatedAtMs;
    return {
      state,
      message,
      startedAtMs,
      targetVersion,
      ...(state === 'completed' && { completedAtMs: startedAtMs }),
    };
  };
  if (isScheduled(service.spec) && !isForced(service)) return status('completed', SCHEDULED);
  if (service.withoutRun && isJob(service.spec.mode))
    return status('completed', 'the spec was restored without a run');
  if (service.asleep) return status('completed', service.stopped ? STOPPED : ASLEEP);
  const failure = failureOfStart(view, service);
  if (failure !== undefined) return status('paused', failure);
  return isScheduled(service.spec) ? undefined : stored;
}

/** Whether a user has forced a run of a scheduled job that is yet to start, or that no update or other run has followed. */
function isForced(service: Service): boolean {
  const { schedule, spec, specVersion } = service;
  if (schedule === undefined) return false;
  if ((spec.task.forceUpdate ?? 0) > schedule.forceUpdate) return true;
  const run = schedule.runs.at(-1);
  const isLatest = run?.specVersion === specVersion && !wasScheduled(run);
  return isLatest && currentUpdateOf(service)?.state !== 'completed';
}

/** Scheduled times are whole minutes. */
function wasScheduled({ dueMs }: JobRun): boolean {
  return dueMs % MINUTE_MS === 0;
}

/** Returns why a job does not complete, or why the first tasks of a service do not start, without a user's help. */
function failureOfStart(view: StoreView, service: Service): string | undefined {
  const { spec, schedule, specVersion, previousSpec } = service;
  if (isScheduled(spec)) {
    const hasStarted = schedule?.runs.at(-1)?.specVersion === specVersion;
    return hasStarted ? failureOf(new ServiceState(view, service), false) : undefined;
  }
  if (!isJob(spec.mode) && settingsOf(spec).dependsOn === undefined) return undefined;
  const state = new ServiceState(view, service);
  const own = isJob(spec.mode) ? failureOf(state, false) : undefined;
  if (own !== undefined || state.tasks.length === 0) return own;
  // A job that is restarted without end stops the updates that depend on it, so their client must not wait for it.
  const repeated = isJob(spec.mode) && previousSpec !== undefined ? failureOf(state, true) : undefined;
  if (repeated !== undefined && hasDependents(view, service)) return repeated;
  // A client waits only after its last write, so no further one is expected.
  const wait = waitOfFirstTasks(view, service, { nowMs: Number.POSITIVE_INFINITY });
  return wait?.failure && `no task starts because ${wait.failure}`;
}

function hasDependents({ services }: StoreView, { spec: { name } }: Service): boolean {
  return [...services.all()].some(({ spec }) =>
    settingsOf(spec).dependsOn?.some(({ fullNames }) => fullNames.includes(name)),
  );
}
