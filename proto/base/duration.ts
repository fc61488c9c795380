/** The Engine API and stored specs give durations in nanoseconds. */
export const NS_PER_MS = 1_000_000;
export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

const UNIT_MS: Readonly<Record<string, number>> = {
  ns: 1e-6,
  us: 1e-3,
  µs: 1e-3,
  ms: 1,
  s: 1000,
  m: 60_000,
  h: 3_600_000,
};

/** Parses a Go duration such as `1h30m` or `1.5s` and returns milliseconds; undefined if the text is not a duration. */
export function parseDuration(text: string): number | undefined {
  const match = /^([+-]?)((?:\d+(?:\.\d*)?|\.\d+)(?:ns|us|µs|ms|s|m|h))+$/.exec(text);
  if (!match) return text === '0' ? 0 : undefined;
  const sign = match[1] === '-' ? -1 : 1;
  const parts = text.matchAll(/(\d+(?:\.\d*)?|\.\d+)(ns|us|µs|ms|s|m|h)/g);
  return (
    sign *
    [...parts].reduce((sum, [, count, unit]) => sum + Number(count) * (UNIT_MS[unit as string] ?? 0), 0)
  );
}

/** Like `parseDuration`, and also takes whole days, such as `30d`. */
export function parseDurationOrDays(text: string): number | undefined {
  const days = /^(\d{1,5})d$/.exec(text)?.[1];
  return days === undefined ? parseDuration(text) : Number(days) * 86_400_000;
}

/** Returns a time in the largest unit that it is a multiple of, as `parseDurationOrDays` takes it. */
export function formatDurationOrDays(ms: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000 });
  const [unit, size] = units.find(([, each]) => ms % each === 0) ?? ['ms', 1];
  return `${ms / size}${unit}`;
}

/** Formats nanoseconds as Go, and so Docker, does: `1m30s`, `1.5s`, `10ms`, `0s`. */
export function goDuration(ns: number): string {
  if (ns === 0) return '0s';
  if (ns < 1_000) return `${ns}ns`;
  if (ns < 1_000_000) return `${ns / 1_000}µs`;
  if (ns < 1_000_000_000) return `${ns / 1_000_000}ms`;
  const seconds = ns / 1_000_000_000;
  const [hours, minutes] = [Math.floor(seconds / 3600), Math.floor((seconds % 3600) / 60)];
  const rest = `${Number((seconds % 60).toFixed(9))}s`;
  if (hours > 0) return `${hours}h${minutes}m${rest}`;
  return minutes > 0 ? `${minutes}m${rest}` : rest;
}

/** Formats a measured time: `0.4s`, `2m05s`, `1h02m03s`. */
export function elapsed(ms: number): string {
  if (ms < MINUTE_MS) return `${(Math.max(0, ms) / 1_000).toFixed(1)}s`;
  const seconds = Math.floor(ms / 1_000);
  const [hours, minutes] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const two = (value: number): string => String(value).padStart(2, '0');
  return `${hours > 0 ? `${hours}h${two(minutes)}` : minutes}m${two(seconds % 60)}s`;
}

/** RFC 3339 has no later time. A node can report one, on which `Date` would throw. */
const LAST_MS = 253_402_300_799_999;

/** Returns a time in RFC 3339, with milliseconds. */
export function isoTime(ms: number): string {
  return new Date(Math.min(ms, LAST_MS)).toISOString();
}
