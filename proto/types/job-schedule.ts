import type { Service } from './objects.ts';
import { SERVICE_SETTINGS } from './settings/table.ts';
import { isJob, type ServiceSpec } from './specs.ts';

/** The schedule of a job that runs only when a user starts it. */
export const NEVER = 'never';

/** Whether a service is a job that runs at scheduled times, not after each update. */
export function isScheduled({ mode, labels }: Pick<ServiceSpec, 'mode' | 'labels'>): boolean {
  return isJob(mode) && labels?.[SERVICE_SETTINGS.schedule.label] !== undefined;
}

/** Returns the spec version of the revision that new tasks of a service run. For a job, it also identifies the run. */
export function taskVersionOf({ schedule, specVersion }: Pick<Service, 'schedule' | 'specVersion'>): number {
  return schedule?.runs.at(-1)?.specVersion ?? specVersion;
}

/**
 * Returns the `JobIteration` by which clients identify a job's run. Until a forced run has started, returns the spec
 * version, so that a waiting client does not mistake the end of the previous run for the end of the forced one.
 */
export function jobIterationOf(service: Service): number {
  const { schedule, spec, specVersion } = service;
  const isForced = schedule !== undefined && schedule.forceUpdate !== (spec.task.forceUpdate ?? 0);
  return isForced ? specVersion : taskVersionOf(service);
}
