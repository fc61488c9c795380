import { InvalidArgumentError, Option } from 'commander';
import { unixSecondsOf } from '../logs/log-stream.ts';

export function atOption(): Option {
  const help =
    'return to this time: 14:02, 2h, 3d, or 2026-01-31T13:00:00Z. A database with an archived log returns to that second, other volumes to their last backup before it';
  return new Option('--at <time>', help).argParser((text) => isoTimeOf(text, Date.now()));
}

/** Refuses a bare number, which may mean a year, a date, hours or seconds since 1970. */
export function isoTimeOf(text: string, nowMs: number): string {
  if (/^[\d.]+$/.test(text))
    throw new InvalidArgumentError('Expected a unit, as in 2h, or a time such as 2026-01-31T13:00:00Z.');
  return new Date(timeOfDayMs(text, nowMs) ?? Number(unixSecondsOf(text, nowMs)) * 1_000).toISOString();
}

/** Returns when the local clock last showed a time such as 14:02 or 14:02:30; undefined for other text. */
function timeOfDayMs(text: string, nowMs: number): number | undefined {
  const [, hours, minutes, seconds = '0'] = /^([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?$/.exec(text) ?? [];
  if (hours === undefined) return undefined;
  const date = new Date(nowMs);
  const setTime = (): number => date.setHours(Number(hours), Number(minutes), Number(seconds), 0);
  if (setTime() <= nowMs) return date.getTime();
  date.setDate(date.getDate() - 1);
  return setTime();
}

/** Returns a time by the local clock with its zone, and in UTC unless that is the same. Milliseconds decide about commits, so they stay. */
export function zonedTimeOf(iso: string): string {
  const utc = new Date(iso).toISOString().replace('.000', '');
  const local = new Date(iso).toLocaleString('sv-SE') + utc.slice(19, -1);
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions();
  return new Date(iso).getTimezoneOffset() === 0 ? `${local} UTC` : `${local} ${timeZone} (${utc})`;
}

export function undoOption(): Option {
  return new Option('--undo', 'bring back the data that the last restore has replaced').conflicts('at');
}
