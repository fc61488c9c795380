import { invalid, messageOf } from '#proto/base/errors.ts';
import { isScheduled, NEVER } from '#proto/types/job-schedule.ts';
import type { Cluster, Service } from '#proto/types/objects.ts';
import { type ServiceSettings, settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { isTrial } from '#proto/types/trial.ts';
import { type CronExpression, parseCron } from './cron.ts';
import { isTimeZone, nextTime } from './next-time.ts';

/** What the labels of a scheduled job ask for. */
export interface ScheduleSettings extends Pick<ServiceSettings, 'timeZone' | 'concurrency' | 'suspended'> {
  readonly expression: string;
  /** Undefined if the job runs only when a user starts it. */
  readonly cron: CronExpression | undefined;
  readonly deadlineMs: number | undefined;
}

/** Returns undefined for a service without a schedule. Throws INVALID_ARGUMENT for a wrong expression or time zone. */
export function parseSchedule(spec: Pick<ServiceSpec, 'labels'>): ScheduleSettings | undefined {
  const { schedule: expression, timeZone, concurrency, suspended, runDeadlineMs } = settingsOf(spec);
  if (expression === undefined) return undefined;
  const { label, type } = SERVICE_SETTINGS.timeZone;
  if (!isTimeZone(timeZone)) throw invalid(`invalid label ${label}=${timeZone}: expected ${type.expected}`);
  try {
    const cron = expression === NEVER ? undefined : parseCron(expression);
    if (cron && nextTime(cron, 'UTC', 0) === undefined) throw invalid('no date matches it');
    return { expression, cron, timeZone, concurrency, suspended, deadlineMs: runDeadlineMs };
  } catch (error) {
    throw invalid(`invalid label ${SERVICE_SETTINGS.schedule.label}=${expression}: ${messageOf(error)}`);
  }
}

/** Returns the first scheduled time after `afterMs`, also of a suspended schedule; undefined if there is none. */
export function nextRunMs({ cron, timeZone }: ScheduleSettings, afterMs: number): number | undefined {
  return cron && nextTime(cron, timeZone, afterMs);
}

/** Returns the settings of a scheduled job; undefined for other services, or if an older release has stored invalid labels. */
export function scheduleOf(spec: Pick<ServiceSpec, 'mode' | 'labels'>): ScheduleSettings | undefined {
  const hasInvalid = settingsOf(spec).invalidLabels.some((label) => label.startsWith('shoal.schedule'));
  try {
    return isScheduled(spec) && !hasInvalid ? parseSchedule(spec) : undefined;
  } catch {
    return undefined;
  }
}

/** Like `scheduleOf`. The schedule is suspended in a trial, and while the job is stopped. */
export function scheduleIn(
  cluster: Cluster | undefined,
  { spec, stopped }: Pick<Service, 'spec' | 'stopped'>,
): ScheduleSettings | undefined {
  const settings = scheduleOf(spec);
  return settings && (stopped || isTrial(cluster)) ? { ...settings, suspended: true } : settings;
}
