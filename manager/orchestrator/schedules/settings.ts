import { parseDuration } from '#proto/base/duration.ts';
import { invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { isScheduled, SCHEDULE_LABEL } from '#proto/types/job-schedule.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { type CronExpression, parseCron } from './cron.ts';
import { nextTime } from './next-time.ts';
import { isTimeZone } from './time-zone.ts';

/** What the labels of a scheduled job ask for. */
export interface ScheduleSettings {
  readonly expression: string;
  readonly cron: CronExpression;
  readonly timeZone: string;
  /** What happens at a scheduled time while a run is in progress: nothing, or the run ends and a new one starts. */
  readonly concurrency: 'forbid' | 'replace';
  /** A run that lasts longer is ended and has failed. */
  readonly deadlineMs?: number;
  readonly suspended: boolean;
}

const DEADLINE_MS_MIN = 1_000;
const DEADLINE_MS_MAX = 30 * 24 * 3_600_000;

const DEFAULTS = { timeZone: 'UTC', concurrency: 'forbid', suspended: false } as const;

/** For each label a function that returns its settings, or throws with the values that are allowed. */
const LABELS: Readonly<Record<string, (value: string) => Partial<ScheduleSettings>>> = {
  [SCHEDULE_LABEL]: parseExpression,
  [`${SCHEDULE_LABEL}.time-zone`]: parseTimeZone,
  [`${SCHEDULE_LABEL}.concurrency`]: parseConcurrency,
  [`${SCHEDULE_LABEL}.deadline`]: parseDeadline,
  [`${SCHEDULE_LABEL}.suspend`]: parseSuspend,
};

/**
 * Returns the settings in the labels of a service that has some which start with SCHEDULE_LABEL. Throws INVALID_ARGUMENT
 * or NOT_IMPLEMENTED for unknown, invalid or missing ones.
 */
export function parseSchedule({ mode, labels = {} }: Pick<ServiceSpec, 'mode' | 'labels'>): ScheduleSettings {
  const names = Object.keys(labels).filter((name) => name.startsWith(SCHEDULE_LABEL));
  const unknown = names.find((name) => !Object.hasOwn(LABELS, name));
  if (unknown !== undefined)
    throw invalid(
      `unknown label ${unknown}=${labels[unknown]}: allowed are ${Object.keys(LABELS).join(', ')}`,
    );
  const [first = SCHEDULE_LABEL] = names;
  if (!isJob(mode))
    throw invalid(
      `label ${first}=${labels[first]}: needs a service of mode replicated-job or global-job, and this one is ${mode.kind}`,
    );
  if (labels[SCHEDULE_LABEL] === undefined)
    throw invalid(`label ${first}=${labels[first]}: needs the label ${SCHEDULE_LABEL}, such as 0 3 * * *`);
  const parts = Object.entries(LABELS).flatMap(([name, parse]) => {
    const value = labels[name];
    return value === undefined ? [] : [parseLabel(name, value, parse)];
  });
  return Object.assign({ ...DEFAULTS }, ...parts);
}

function parseLabel<T>(name: string, value: string, parse: (value: string) => T): T {
  try {
    return parse(value);
  } catch (error) {
    const code = error instanceof ShoalError ? error.code : 'INVALID_ARGUMENT';
    throw new ShoalError(code, `invalid label ${name}=${value}: ${messageOf(error)}`);
  }
}

/**
 * Returns the settings of a scheduled job; undefined for other services, and for labels that are invalid: a release without
 * schedules may have stored them.
 */
export function scheduleOf(spec: Pick<ServiceSpec, 'mode' | 'labels'>): ScheduleSettings | undefined {
  if (!isScheduled(spec)) return undefined;
  try {
    return parseSchedule(spec);
  } catch {
    return undefined;
  }
}

function parseExpression(expression: string): Partial<ScheduleSettings> {
  const cron = parseCron(expression);
  if (nextTime(cron, 'UTC', 0) === undefined) throw invalid('no date matches it');
  return { expression, cron };
}

function parseTimeZone(timeZone: string): Partial<ScheduleSettings> {
  if (!isTimeZone(timeZone)) throw invalid('expected the name of a time zone, such as Europe/Berlin or UTC');
  return { timeZone };
}

function parseConcurrency(concurrency: string): Partial<ScheduleSettings> {
  if (concurrency === 'forbid' || concurrency === 'replace') return { concurrency };
  if (concurrency === 'allow')
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      'not implemented, because a service has one run of its job at a time: use forbid or replace, or several services',
    );
  throw invalid('expected forbid or replace');
}

function parseDeadline(value: string): Partial<ScheduleSettings> {
  const deadlineMs = parseDuration(value);
  if (deadlineMs === undefined || deadlineMs < DEADLINE_MS_MIN || deadlineMs > DEADLINE_MS_MAX)
    throw invalid('expected a duration from 1s to 720h, such as 1h30m');
  return { deadlineMs: Math.round(deadlineMs) };
}

function parseSuspend(value: string): Partial<ScheduleSettings> {
  if (value !== 'true' && value !== 'false') throw invalid('expected true or false');
  return { suspended: value === 'true' };
}
