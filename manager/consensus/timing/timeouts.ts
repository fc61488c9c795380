/*
 * Chooses Raft's timeouts from what a manager has measured. All times are in milliseconds.
 */

/** Number of slowest samples that are ignored: a single network hiccup must not delay the next failover. */
const ROUND_TRIP_OUTLIERS = 1;
const SYNC_OUTLIERS = 1;
/** Limit on the time that is added for unusually long round trips, which lost packets cause. */
const SPREAD_MS_MAX = 2_000;
/** A disk write blocks the Raft thread: an answer may wait for a running write, and then for its own write. */
const SYNCS_IN_A_ROW = 2;
const BACKOFF_FACTOR_MAX = 8;
const ELECTION_MS_MAX = 10_000;

export interface Measurements {
  /** The recent round trips to each other member. */
  readonly roundTripsMs: readonly (readonly number[])[];
  /** Duration of a disk write on the slowest member. */
  readonly syncMs: number;
  /** Terms that have begun since a leader was last known. */
  readonly leaderlessTerms: number;
}

/**
 * Returns the election timeout: at least `leastMs`, about three round trips to the farthest member, and long enough for the
 * slowest disk. It doubles after each failed election.
 */
export function electionMsOf(
  { roundTripsMs, syncMs, leaderlessTerms }: Measurements,
  leastMs: number,
): number {
  const usualMs = Math.max(0, ...roundTripsMs.map((times) => longest(times, Math.floor(times.length / 2))));
  const longMs = Math.max(0, ...roundTripsMs.map((times) => longest(times, ROUND_TRIP_OUTLIERS)));
  const neededMs = usualMs + Math.max(Math.min(2 * longMs, SPREAD_MS_MAX), SYNCS_IN_A_ROW * syncMs);
  const factor = Math.min(2 ** Math.max(0, leaderlessTerms - 1), BACKOFF_FACTOR_MAX);
  return Math.max(leastMs, Math.min(factor * Math.max(leastMs, neededMs), ELECTION_MS_MAX));
}

/** Estimates the duration of a disk write from the recent ones. */
export function syncMsOf(syncsMs: readonly number[]): number {
  return longest(syncsMs, SYNC_OUTLIERS);
}

/** Returns the maximum after dropping the `skipped` highest times; the minimum if too few are given, and 0 if none is. */
function longest(times: readonly number[], skipped: number): number {
  return times.toSorted((a, b) => b - a)[Math.min(skipped, times.length - 1)] ?? 0;
}
