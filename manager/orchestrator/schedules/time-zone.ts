import { memoize } from '#proto/base/memoize.ts';

const MINUTE_MS = 60_000;

/** Formatters take much longer to create than to use. There are about 600 time zones, and few are in use. */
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

/** Returns what must be added to UTC for the time on the clocks of a zone, in milliseconds. */
export function offsetAt(zone: string, atMs: number): number {
  if (zone === 'UTC') return 0;
  const parts = formatterOf(zone).formatToParts(atMs);
  const name = parts.find(({ type }) => type === 'timeZoneName')?.value ?? '';
  const [, sign, hours, minutes] = /^GMT([+-])(\d\d):(\d\d)/.exec(name) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours ?? 0) * 60 + Number(minutes ?? 0)) * MINUTE_MS;
}

/**
 * Returns the first minute after `fromMs` that has another offset than `fromMs`. Both are whole minutes, and the offset at
 * `toMs` must differ. If the offset changes several times in between, returns one of the changes.
 */
export function offsetChange(zone: string, fromMs: number, toMs: number): number {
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
