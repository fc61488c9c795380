import { InvalidArgumentError, Option } from 'commander';
import { unixSecondsOf } from '../logs/log-stream.ts';

export function atOption(): Option {
  const help = 'take the newest backups up to this time: 2h, 3d, or 2026-01-31T13:00:00Z';
  return new Option('--at <time>', help).argParser((text) => isoTimeOf(text, Date.now()));
}

/** Refuses a bare number, which may mean a year, a date, hours or seconds since 1970. */
export function isoTimeOf(text: string, nowMs: number): string {
  if (/^[\d.]+$/.test(text))
    throw new InvalidArgumentError('Expected a unit, as in 2h, or a time such as 2026-01-31T13:00:00Z.');
  return new Date(Number(unixSecondsOf(text, nowMs)) * 1_000).toISOString();
}

export function undoOption(): Option {
  return new Option('--undo', 'bring back the data that the last restore has replaced').conflicts('at');
}
