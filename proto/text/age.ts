const UNITS: readonly (readonly [string, number])[] = [
  ['year', 365 * 86_400],
  ['month', 30 * 86_400],
  ['week', 7 * 86_400],
  ['day', 86_400],
  ['hour', 3_600],
  ['minute', 60],
];

/** Returns the time since `sinceMs` in Docker's words: `About a minute`, `3 hours`. */
export function humanAge(sinceMs: number, nowMs: number): string {
  const seconds = Math.max(0, Math.floor((nowMs - sinceMs) / 1_000));
  if (seconds < 1) return 'Less than a second';
  for (const [unit, size] of UNITS) {
    const count = Math.floor(seconds / size);
    if (count === 1 && (unit === 'minute' || unit === 'hour'))
      return `About ${unit === 'hour' ? 'an' : 'a'} ${unit}`;
    if (count >= 1) return `${count} ${unit}${count === 1 ? '' : 's'}`;
  }
  return `${seconds} second${seconds === 1 ? '' : 's'}`;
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
