export { shellLine as commandLine } from '#proto/base/text.ts';

const TIME_UNITS = [
  ['d', 86_400],
  ['h', 3_600],
  ['min', 60],
] as const;

/** Returns a duration in its largest unit: `42 s`, `5 min`, `3 h`, `12 d`. */
export function durationText(ms: number, whole = Math.floor): string {
  const seconds = Math.floor(Math.abs(ms) / 1_000);
  const [unit, size] = TIME_UNITS.find(([, each]) => seconds >= each) ?? ['s', 1];
  return `${whole(seconds / size)} ${unit}`;
}

/** Returns `5 min ago` or `in 3 h`. Within 5 seconds it is `now`, since the browser's clock is not the cluster's. */
export function relativeText(atMs: number, nowMs: number): string {
  if (Math.abs(atMs - nowMs) < 5_000) return 'now';
  // Rounded, so that what was just made valid for 3 days does not end in 2.
  return atMs < nowMs ? `${durationText(nowMs - atMs)} ago` : `in ${durationText(atMs - nowMs, Math.round)}`;
}

/** Returns a size in powers of 1024, in which limits and reservations are given: `256 MiB`. */
export function bytesText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];
  const power = bytes < 1 ? 0 : Math.min(units.length - 1, Math.floor(Math.log2(bytes) / 10));
  return `${numberText(bytes / 1024 ** power)} ${units[power]}`;
}

/** Returns a whole number from 100, and three digits below: `12,480`, `0.25`. */
export function numberText(value: number): string {
  return (Math.abs(value) >= 100 ? Math.round(value) : Number(value.toPrecision(3))).toLocaleString('en');
}

/** Returns `1 task` or `3 tasks`. */
export function counted(count: number, noun: string): string {
  return `${numberText(count)} ${noun}${count === 1 ? '' : 's'}`;
}

/** Whether the texts together contain each word of the filter, in any case. */
export function matchesFilter(filter: string, ...texts: readonly (string | undefined)[]): boolean {
  const all = texts.join(' ').toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => all.includes(word));
}

const MOMENT: Readonly<Intl.DateTimeFormat> = new Intl.DateTimeFormat('en-GB', {
  ...{ month: 'short', day: 'numeric' },
  ...{ hour: '2-digit', minute: '2-digit', second: '2-digit' },
});

/** Returns a time in the browser's zone: `29 Dec, 14:05:09`. */
export function momentText(at: string | number): string {
  return MOMENT.format(new Date(at));
}

/** Returns a character that cannot be shown as `\x07` or `\u202e`. */
export function escapeOf(char: string): string {
  const code = char.charCodeAt(0).toString(16);
  return code.length > 2 ? `\\u${code.padStart(4, '0')}` : `\\x${code.padStart(2, '0')}`;
}

/** Returns `150 MiB, 8 min ago`. Without a time, it is only the size. */
export function measuredText(bytes: number, measuredAt: string | undefined, nowMs: number): string {
  if (measuredAt === undefined) return bytesText(bytes);
  return `${bytesText(bytes)}, ${relativeText(Math.min(Date.parse(measuredAt), nowMs), nowMs)}`;
}
