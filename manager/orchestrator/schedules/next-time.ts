import { DAY_MS, HOUR_MS, MINUTE_MS, NS_PER_MS } from '#proto/base/duration.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { CronExpression } from './cron.ts';

/* A local time is represented as a number: the timestamp in milliseconds of the same date and time of day in UTC. */

/** Limit of the search. The rarest date, 29 February on a given day of the week, recurs within this many years. */
const YEARS_MAX = 50;

/**
 * Returns the first time after `afterMs` that matches a cron expression in a time zone; undefined if there is none, as for
 * 30 February. At a daylight saving change, a skipped local time is due at the moment of the change, and a repeated local
 * time is due once. Expressions that match every hour follow elapsed time instead: they are not due for a skipped hour, and
 * are due in both occurrences of a repeated hour.
 */
export function nextTime(cron: CronExpression, zone: string, afterMs: number): number | undefined {
  const fromMs = Math.floor(afterMs / MINUTE_MS) * MINUTE_MS + MINUTE_MS;
  return cron.hours.length === 24 ? nextPassed(cron, zone, fromMs) : nextShown(cron, zone, fromMs);
}

/** Returns the next time of an expression that matches every hour, by elapsed time. */
function nextPassed(cron: CronExpression, zone: string, fromMs: number): number | undefined {
  for (let startMs = fromMs; ;) {
    const offset = offsetAt(zone, startMs);
    const local = firstMatch(cron, startMs + offset);
    if (local === undefined) return undefined;
    if (offsetAt(zone, local - offset) === offset) return local - offset;
    startMs = offsetChange(zone, startMs);
  }
}

/** Returns the next time of an expression that matches only some hours, by local time. */
function nextShown(cron: CronExpression, zone: string, fromMs: number): number | undefined {
  // After the clocks go back, local times repeat. The loop skips a time whose first occurrence has passed.
  let local = firstMatch(cron, fromMs - MINUTE_MS + offsetAt(zone, fromMs - MINUTE_MS) + MINUTE_MS);
  while (local !== undefined) {
    const atMs = firstShownAt(zone, local);
    if (atMs >= fromMs) return atMs;
    local = firstMatch(cron, local + MINUTE_MS);
  }
  return undefined;
}

/**
 * Returns the first occurrence of a local time in a zone or, if a clock change skips that time, the moment of the change.
 */
function firstShownAt(zone: string, local: number): number {
  const earlier = local - offsetAt(zone, local - DAY_MS);
  if (earlier + offsetAt(zone, earlier) === local) return earlier;
  const later = local - offsetAt(zone, local + DAY_MS);
  if (later + offsetAt(zone, later) === local) return later;
  return offsetChange(zone, later);
}

/** Returns the first local time from `from` on that matches. */
function firstMatch(cron: CronExpression, from: number): number | undefined {
  const firstDay = Math.floor(from / DAY_MS) * DAY_MS;
  const lastDay = firstDay + YEARS_MAX * 366 * DAY_MS;
  for (let day = firstDay; day < lastDay; day += DAY_MS) {
    if (!matchesDay(cron, new Date(day))) continue;
    const time = timeOfDay(cron, Math.max(0, from - day));
    if (time !== undefined) return day + time;
  }
  return undefined;
}

function matchesDay(cron: CronExpression, date: Date): boolean {
  if (!cron.months.includes(date.getUTCMonth() + 1)) return false;
  const isInMonth = cron.daysOfMonth.includes(date.getUTCDate());
  const isInWeek = cron.daysOfWeek.includes(date.getUTCDay());
  return cron.eitherDay ? isInMonth || isInWeek : isInMonth && isInWeek;
}

/** Returns the first matching time of the day, in milliseconds since midnight, that is not before `from`. */
function timeOfDay({ hours, minutes }: CronExpression, from: number): number | undefined {
  for (const hour of hours) {
    if ((hour + 1) * HOUR_MS <= from) continue;
    const minute = minutes.find((each) => hour * HOUR_MS + each * MINUTE_MS >= from);
    if (minute !== undefined) return hour * HOUR_MS + minute * MINUTE_MS;
  }
  return undefined;
}

/**
 * Returns the IANA name of a zone, which may be given by an abbreviation such as `PST`. Cached, because creating a formatter is
 * slow. The cache stays small: there are about 600 zones.
 */
const ianaNameOf = memoize(
  new Map<string, string>(),
  (timeZone) => new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone,
);

function zonedAt(zone: string, atMs: number): Temporal.ZonedDateTime {
  return Temporal.Instant.fromEpochMilliseconds(atMs).toZonedDateTimeISO(ianaNameOf(zone));
}

/** Whether this is the name of a time zone, such as `Europe/Berlin`. */
export function isTimeZone(name: string): boolean {
  try {
    return zonedAt(name, 0) !== undefined;
  } catch {
    return false;
  }
}

/** Returns the UTC offset of a zone at a time, in milliseconds: local time minus UTC. */
function offsetAt(zone: string, atMs: number): number {
  return zonedAt(zone, atMs).offsetNanoseconds / NS_PER_MS;
}

/** Returns the next change of the zone's UTC offset after `fromMs`. */
function offsetChange(zone: string, fromMs: number): number {
  return zonedAt(zone, fromMs).getTimeZoneTransition('next')?.epochMilliseconds ?? Number.POSITIVE_INFINITY;
}
