import { DAY_MS, HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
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
    startMs = offsetChange(zone, startMs, local - offset);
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
  return offsetChange(zone, later, earlier);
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

/** Cached, because creating a formatter is much slower than using it. The cache stays small: there are about 600 zones. */
const formatterOf = memoize(
  new Map<string, Intl.DateTimeFormat>(),
  (timeZone) => new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }),
);

/** Whether this is the name of a time zone, such as `Europe/Berlin`. */
export function isTimeZone(name: string): boolean {
  try {
    return formatterOf(name) !== undefined;
  } catch {
    return false;
  }
}

/** Returns the UTC offset of a zone at a time, in milliseconds: local time minus UTC. */
function offsetAt(zone: string, atMs: number): number {
  if (zone === 'UTC') return 0;
  const parts = formatterOf(zone).formatToParts(atMs);
  const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? '';
  const [, sign, hours, minutes] = /^GMT([+-])(\d\d):(\d\d)/.exec(name) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours ?? 0) * 60 + Number(minutes ?? 0)) * MINUTE_MS;
}

/**
 * Returns the first minute after `fromMs` at which the zone's UTC offset has changed. `fromMs` and `toMs` must be whole
 * minutes with different offsets. If the offset changes several times between them, returns any of the changes.
 */
function offsetChange(zone: string, fromMs: number, toMs: number): number {
  const offset = offsetAt(zone, fromMs);
  let before = fromMs;
  let after = toMs;
  while (after - before > MINUTE_MS) {
    const middle = before + Math.floor((after - before) / 2 / MINUTE_MS) * MINUTE_MS;
    if (offsetAt(zone, middle) === offset) before = middle;
    else after = middle;
  }
  return after;
}
