import { Option } from 'commander';
import { unixSecondsOf } from '../logs/log-stream.ts';

export function atOption(): Option {
  const help = 'take the newest backups up to this time: 2h, 3d, or 2026-01-31T13:00:00Z';
  return new Option('--at <time>', help).argParser((text) =>
    new Date(Number(unixSecondsOf(text, Date.now())) * 1_000).toISOString(),
  );
}

export function undoOption(): Option {
  return new Option('--undo', 'bring back the data that the last restore has replaced').conflicts('at');
}
