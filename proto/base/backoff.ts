import type { Random } from './random.ts';

export interface BackoffOpts {
  readonly firstMs: number;
  readonly maxMs: number;
}

/**
 * Returns the delay before retry number `attempt` (from 0). It doubles from `firstMs` to `maxMs`. Between 50 and 100 %
 * of it is chosen at random, so that clients that failed together do not retry together.
 */
export function backoffMs(opts: BackoffOpts, attempt: number, random: Random): number {
  const fullMs = Math.min(opts.maxMs, opts.firstMs * 2 ** Math.min(attempt, 30));
  return fullMs * (0.5 + random.next() / 2);
}

/** Repeats `work` after a failure for as long as `again`, which may wait first, returns true. Attempts count from 0. */
export async function retry<T>(
  work: (attempt: number) => Promise<T>,
  again: (error: unknown, attempt: number) => boolean | Promise<boolean>,
): Promise<T> {
  for (let attempt = 0; ; attempt++) {
    try {
      return await work(attempt);
    } catch (error) {
      if (!(await again(error, attempt))) throw error;
    }
  }
}
