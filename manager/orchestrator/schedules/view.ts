import type { RunView, ScheduleView } from '#proto/api/services.ts';
import { refused } from '#proto/base/errors.ts';
import type { Cluster, JobRun, Service } from '#proto/types/objects.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { nextRunMs, scheduleIn } from './settings.ts';

/** Throws FAILED_PRECONDITION if the service has no schedule. */
export function scheduleView(
  { id, spec, schedule, stopped = false }: Service,
  nowMs: number,
  cluster: Cluster | undefined,
): ScheduleView {
  const settings = scheduleIn(cluster, { spec, stopped });
  if (settings === undefined)
    throw refused(
      `service ${spec.name} has no schedule: jobs get one from the label ${SERVICE_SETTINGS.schedule.label}, such as 0 3 * * *`,
    );
  const { expression, timeZone, concurrency, suspended } = settings;
  const nextMs = suspended ? undefined : nextRunMs(settings, Math.max(nowMs, schedule?.sinceMs ?? 0));
  return {
    ID: id,
    Name: spec.name,
    Schedule: expression,
    TimeZone: timeZone,
    Concurrency: concurrency,
    Suspended: suspended,
    ...(nextMs !== undefined && { Next: timestamp(nextMs) }),
    Runs: (schedule?.runs ?? []).map(runView).reverse(),
  };
}

function runView({ dueMs, startedAtMs, endedAtMs, result, error }: JobRun): RunView {
  return {
    Scheduled: timestamp(dueMs),
    Started: timestamp(startedAtMs),
    ...(endedAtMs !== undefined && { Ended: timestamp(endedAtMs) }),
    Result: result ?? 'running',
    ...(error !== undefined && { Error: error }),
  };
}

function timestamp(ms: number): string {
  return new Date(ms).toISOString();
}
