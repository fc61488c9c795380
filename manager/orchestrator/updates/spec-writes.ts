import type { ServiceId } from '#proto/types/ids.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { UpdateStatus } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import type { Change } from '../../store/changes.ts';
import { roomMarkOf } from '../rollout/room.ts';
import type { ServiceState } from '../service-state.ts';
import { stableVersionOf } from './stable-revision.ts';

/** How a deployment writes a spec. */
interface SpecWrite {
  /** The number of the deployment, which the revision gets. */
  readonly deployment: number;
  /** The author of the deployment, or AUTOMATIC while it goes back. */
  readonly author?: string | undefined;
  readonly isConfined?: boolean | undefined;
  /** A job gets the spec without running, and counts as completed. A run in progress is stopped. */
  readonly withoutRun?: boolean;
  /** A service that is no job gets no new task in the slots that have exited with 0. */
  readonly staysFinished?: boolean;
  /** The status with which the update of a service begins, such as `rollback_started`. Its targetVersion is ignored. */
  readonly update?: UpdateStatus;
  /** See `Revision.isRestart`. */
  readonly isRestart?: boolean;
}

/**
 * Returns the changes that create a service or set its spec for a deployment. They must share one transaction. If a service
 * has the spec already, they have no effect; a job then runs again, unless `withoutRun` is set.
 */
export function specWriteChanges(id: ServiceId, spec: ServiceSpec, write: SpecWrite): Change[] {
  const { deployment, author, isConfined, update, isRestart } = write;
  const withoutRun = isJob(spec.mode) ? write.withoutRun && !isScheduled(spec) : write.staysFinished;
  return [
    { kind: 'putService', service: { id, spec, ...(isConfined && { isConfined }) } },
    {
      kind: 'annotateSpec',
      serviceId: id,
      deployment,
      ...(author !== undefined && { author }),
      ...(withoutRun && { withoutRun }),
      ...(isRestart && { isRestart }),
      ...(update && !isJob(spec.mode) && { update }),
    },
  ];
}

/** Returns a spec that replaces all tasks, even if nothing else differs. */
export function forcedSpecOf(spec: ServiceSpec): ServiceSpec {
  return { ...spec, task: { ...spec.task, forceUpdate: (spec.task.forceUpdate ?? 0) + 1 } };
}

/** Returns what marks the write of a forced spec as a restart. The same version needs no canaries. */
export function restartMarkOf(state: ServiceState, nowMs: number): { update: UpdateStatus; isRestart: true } {
  const update: UpdateStatus = {
    state: 'updating',
    message: 'update in progress',
    startedAtMs: nowMs,
    targetVersion: 0,
    promoted: true,
    ...roomMarkOf(state, state.service.spec),
  };
  return { update, isRestart: true };
}

/** The update status of a service whose tasks were never updated. */
export const NOT_UPDATED = { state: 'completed', startedAtMs: 0, message: '', targetVersion: 0 } as const;

/** Returns the change that ends the pause of a service's update, if it is paused. A new update then replaces outdated tasks. */
export function resumeChanges(state: ServiceState): Change[] {
  const { id: serviceId, update } = state.service;
  if (update?.state !== 'paused' && update?.state !== 'rollback_paused') return [];
  const resumed = { ...NOT_UPDATED, stableVersion: stableVersionOf(state, update) };
  return [{ kind: 'setUpdateStatus', serviceId, update: resumed }];
}
