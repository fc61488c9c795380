import { MINUTE_MS } from '#proto/base/duration.ts';

/* Decides which figures of memory are stored. Each is a write on all managers, so small differences change nothing. */

/** Measurements count for this time. */
export const WINDOW_MS = 15 * MINUTE_MS;
/** Estimates are multiples of this. Less does not decide whether a task fits. */
const STEP_BYTES = 16 * 1024 * 1024;
const GROWTH_MIN = 1.1;
const SHRINKING_MIN = 0.8;

/** The extreme of one minute. */
export interface Reading {
  readonly atMs: number;
  readonly bytes: number;
}

/** A service counts with its `peak`. A node counts with its `floor`, so that a build does not make it look full. */
export type Extreme = 'peak' | 'floor';

const CHOOSE = { peak: Math.max, floor: Math.min } as const;

/** Returns the readings with one more, and without those that no longer count. */
export function withReading(readings: readonly Reading[], newest: Reading, extreme: Extreme): Reading[] {
  const kept = readings.filter(({ atMs }) => newest.atMs - atMs <= WINDOW_MS + MINUTE_MS);
  const last = kept.at(-1);
  if (last === undefined || newest.atMs - last.atMs >= MINUTE_MS) return [...kept, newest];
  return kept.with(-1, { atMs: last.atMs, bytes: CHOOSE[extreme](last.bytes, newest.bytes) });
}

/**
 * Returns the estimate to store; undefined if the stored one stays. Readings that cover less than the window, as those of a
 * new leader, only make it more extreme.
 */
export function nextEstimate(
  stored: number | undefined,
  readings: readonly Reading[],
  extreme: Extreme,
): number | undefined {
  const [first, last] = [readings[0], readings.at(-1)];
  if (first === undefined || last === undefined) return undefined;
  const measured = CHOOSE[extreme](...readings.map(({ bytes }) => bytes));
  const rounded = Math.ceil(measured / STEP_BYTES) * STEP_BYTES;
  if (stored === undefined) return measured < STEP_BYTES ? undefined : rounded;
  const isWhole = last.atMs - first.atMs >= WINDOW_MS;
  const grows = measured > stored * GROWTH_MIN && (isWhole || extreme === 'peak');
  const shrinks = rounded < stored * SHRINKING_MIN && (isWhole || extreme === 'floor');
  return grows || shrinks ? rounded : undefined;
}
