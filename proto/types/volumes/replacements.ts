import { isOlder } from './copies.ts';
import type { AsideFolder, Replacement, Rewind, WriteMark } from './volume.ts';

/* Tells from the replacements of a volume's data which writes it still has. */

export interface Period {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Older replacements are forgotten, and the writes that they have lost then count as present. */
export const EARLIER_REWINDS_MAX = 32;

/** Returns a replacement and those before it, the newest first. */
export function rewindsOf(replacement: Replacement | undefined): Rewind[] {
  if (replacement === undefined) return [];
  const { operationId: _id, former: _former, holdsServices: _holds, earlier = [], ...last } = replacement;
  return [last, ...earlier];
}

/**
 * Returns the replacement that stands for the generations which managers have forgotten, because they were restored from a
 * backup. Any of them may have been a restore or a failover.
 */
export function forgottenReplacement(known: Replacement | undefined, nowMs: number): Replacement {
  const earlier = rewindsOf(known).slice(0, EARLIER_REWINDS_MAX);
  return {
    ...{ kind: 'failover', operationId: 0, atMs: nowMs, asOfMs: 0, isAutomatic: true, holdsServices: true },
    ...(earlier.length > 0 && { earlier }),
    ...(known?.hostname && { hostname: known.hostname }),
  };
}

/** Returns the replacements since the data last had all writes of a period, the newest first; none if it has them now. */
export function rewindsWithout(replacement: Replacement | undefined, period: Period): Rewind[] {
  const rewinds = rewindsOf(replacement);
  const whole = rewinds.findIndex((_, from) => hasWrites(rewinds.slice(from), period));
  return whole < 0 ? rewinds : rewinds.slice(0, whole);
}

/** Follows the data back in time: a restored backup descends only from the replacements before it. */
function hasWrites(rewinds: readonly Rewind[], { fromMs, untilMs }: Period): boolean {
  let momentMs = Number.POSITIVE_INFINITY;
  for (const { atMs, asOfMs } of rewinds) {
    if (atMs > momentMs) continue;
    if (fromMs >= atMs) return true;
    if (untilMs > asOfMs) return false;
    momentMs = asOfMs;
  }
  return true;
}

/** Returns the time of a folder that had gone back behind the volume's `last` mark when it was set aside; otherwise undefined. */
export function snapshotMsOf(
  aside: AsideFolder | undefined,
  last: WriteMark | undefined,
): number | undefined {
  return isOlder(aside?.mark, last) ? aside?.mark?.atMs : undefined;
}

/** Returns the last instant of the data that a replacement has set aside. Its node does that later, and by another clock. */
export function formerAsOfMs({ atMs }: Pick<Rewind, 'atMs'>, snapshotMs = atMs): number {
  return Math.max(0, Math.min(snapshotMs, atMs - 1));
}
