const STEPS: readonly (readonly [limit: number, unitSeconds: number, word: string])[] = [
  [60, 1, 'seconds'],
  [3600, 60, 'minutes'],
  [48 * 3600, 3600, 'hours'],
  [14 * 86_400, 86_400, 'days'],
  [60 * 86_400, 7 * 86_400, 'weeks'],
  [2 * 365 * 86_400, 30 * 86_400, 'months'],
  [Number.POSITIVE_INFINITY, 365 * 86_400, 'years'],
];

/** Returns the time since `sinceMs` in the words of `docker ps`: `3 minutes`, `About an hour`. */
export function humanAge(sinceMs: number, nowMs: number): string {
  const ms = nowMs - sinceMs;
  const seconds = Math.floor(ms / 1000);
  if (seconds < 1) return 'Less than a second';
  if (seconds === 1) return '1 second';
  if (seconds >= 60 && seconds < 120) return 'About a minute';
  const hours = Math.floor(ms / 3_600_000 + 0.5);
  if (seconds >= 3600 && hours === 1) return 'About an hour';
  const [, unit, word] = STEPS.find(([limit]) => seconds < limit) as (typeof STEPS)[number];
  const count = word === 'hours' ? hours : Math.floor(seconds / unit);
  return `${count} ${word}`;
}

/** Returns how long a stack has left, such as `in 3 days`; empty if it does not expire. */
export function expiryText(
  { ExpiresAt, Removing }: { readonly ExpiresAt?: string; readonly Removing?: boolean },
  nowMs: number,
): string {
  if (Removing) return 'being removed';
  if (ExpiresAt === undefined) return '';
  // Just after a deployment with 3d, "2 days" would be misleading.
  const leftMs = Date.parse(ExpiresAt) - nowMs;
  return `in ${humanAge(0, leftMs * 1.01).toLowerCase()}`;
}
