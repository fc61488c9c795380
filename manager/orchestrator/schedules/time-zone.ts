import { memoize } from '#proto/base/memoize.ts';

const MINUTE_MS = 60_000;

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
export function offsetAt(zone: string, atMs: number): number {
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
