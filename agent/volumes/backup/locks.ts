import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { Random } from '#proto/base/random.ts';
import { hasFailed } from './failures.ts';
import { BRIEF, type Credentials, type Restic } from './restic.ts';

/* Backups share a repository, but deleting needs it alone. restic 0.14 fails at once if it cannot get its lock. */

export interface LockModules {
  readonly restic: Pick<Restic, 'call' | 'isAtLeast'>;
  readonly clock: Clock;
  readonly random: Random;
}

export interface LockWait {
  readonly waitMsMax: number;
  readonly signal: AbortSignal;
}

/** Longer than the 30 minutes after which the lock of a lost node is stale. */
export const LOCK_WAIT_MS_MAX = 45 * MINUTE_MS;

const BACKOFF = { firstMs: 1_000, maxMs: 60_000 };

/**
 * Repeats `work` while the repository is locked. In between it removes stale locks: those of this node's ended processes,
 * and all that were not renewed for 30 minutes.
 */
export async function whenUnlocked<T>(
  access: Credentials,
  work: () => Promise<T>,
  { waitMsMax, signal }: LockWait,
  { restic, clock, random }: LockModules,
): Promise<T> {
  // Only the pauses count, because an attempt may wait long for a connection.
  for (let attempt = 0, waitedMs = 0; ; attempt++) {
    try {
      return await work();
    } catch (error) {
      // The second attempt is always made, because the lock may be stale.
      if (!hasFailed(error, 'locked') || (attempt > 0 && waitedMs >= waitMsMax)) throw error;
    }
    await restic.call(access, { args: ['unlock'], patience: BRIEF, signal }).catch((error: unknown) => {
      if (!hasFailed(error, 'locked')) throw error;
    });
    const pauseMs = backoffMs(BACKOFF, attempt, random);
    waitedMs += pauseMs;
    await clock.sleep(pauseMs, signal);
  }
}
