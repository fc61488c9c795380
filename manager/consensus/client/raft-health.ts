import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { logDirectory, snapshotDirectory } from '../state.ts';

/** Names of the metrics that RaftHealth reads; raft-metrics.ts defines them. */
const FSYNC = 'shoal_raft_fsync_seconds';
const TICK_LATE = 'shoal_raft_tick_late_seconds';
const DISK_FULL = 'shoal_raft_disk_full';

export interface RaftHealthModules {
  readonly metrics: Metrics;
  readonly clock: Pick<Clock, 'monotonicMs'>;
}

/** Recent performance of this manager's Raft loop and its disk. */
export class RaftHealth {
  readonly #stateDir: string;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #fsync = new LatencyWindow();
  readonly #tickLate = new LatencyWindow();
  #diskFull = false;
  /** Wrapper for consensus to report to: forwards every metric, and records the values that RaftHealth needs. */
  readonly metrics: Metrics;

  constructor(stateDir: string, { metrics, clock }: RaftHealthModules) {
    this.#stateDir = stateDir;
    this.#clock = clock;
    const windows = new Map([
      [FSYNC, this.#fsync],
      [TICK_LATE, this.#tickLate],
    ]);
    this.metrics = observed(metrics, (name, value) => {
      windows.get(name)?.observe(value, clock.monotonicMs());
      if (name === DISK_FULL) this.#diskFull = value === 1;
    });
  }

  /** Durations of log writes with their sync, over the last `withinMs`, at most a minute. */
  fsync(withinMs?: number): Latency | undefined {
    return this.#fsync.summary(this.#clock.monotonicMs(), withinMs);
  }

  /** Delays of the ticks of the Raft loop, over the last `withinMs`. */
  tickLate(withinMs?: number): Latency | undefined {
    return this.#tickLate.summary(this.#clock.monotonicMs(), withinMs);
  }

  /** Whether the disk is full. This manager then stores neither its own log entries nor the leader's. */
  get diskFull(): boolean {
    return this.#diskFull;
  }

  /** Size of log and snapshots on disk. */
  async diskBytes(): Promise<number> {
    const folders = [logDirectory(this.#stateDir), snapshotDirectory(this.#stateDir)];
    const sizes = await Promise.all(folders.map(bytesIn));
    return sizes.reduce((sum, bytes) => sum + bytes, 0);
  }
}

/** Returns the same metrics, which also report each histogram and gauge value to `onValue`. */
function observed(metrics: Metrics, onValue: (name: string, value: number) => void): Metrics {
  return {
    counter: (...args) => metrics.counter(...args),
    gauge: (name, ...rest) => {
      const gauge = metrics.gauge(name, ...rest);
      return {
        set: (value, labels) => {
          onValue(name, value);
          gauge.set(value, labels);
        },
      };
    },
    onScrape: (refresh) => metrics.onScrape(refresh),
    histogram: (name, ...rest) => {
      const histogram = metrics.histogram(name, ...rest);
      return {
        observe: (value, labels) => {
          onValue(name, value);
          histogram.observe(value, labels);
        },
      };
    },
  };
}

/** Returns the total size of the files in a folder. A file that is deleted meanwhile counts as 0. */
async function bytesIn(folder: string): Promise<number> {
  const names = await readdir(folder).catch(() => []);
  const sizes = await Promise.all(
    names.map((name) =>
      stat(join(folder, name)).then(
        ({ size }) => size,
        () => 0,
      ),
    ),
  );
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}

/** Statistics of recent durations. */
export interface Latency {
  /** Number of durations. */
  readonly count: number;
  /** Median and 99th percentile, rounded up by at most 15 %. */
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const SLICE_MS = 5_000;
const SLICES = 12;
/** The upper limit of each bucket is 15 % above the previous one; they range from 10 µs to several minutes. */
const FIRST_SECONDS = 1e-5;
const GROWTH = 1.15;
const BUCKETS = 120;

interface Slice {
  /** Number of the time slice, counted from 0 on the clock. */
  readonly number: number;
  readonly counts: Uint32Array;
}

/** Durations of the last minute, counted in buckets. Uses constant memory; percentiles are accurate to 15 %. */
export class LatencyWindow {
  readonly #slices: (Slice | undefined)[] = Array.from({ length: SLICES });

  /** `nowMs` is a time of any monotonic clock. */
  observe(seconds: number, nowMs: number): void {
    const counts = this.#sliceAt(Math.floor(nowMs / SLICE_MS)).counts;
    const bucket = bucketOf(seconds);
    counts[bucket] = (counts[bucket] as number) + 1;
  }

  /** Returns the statistics of the last `withinMs`, at most a minute; undefined if there were no events. */
  summary(nowMs: number, withinMs = SLICES * SLICE_MS): Latency | undefined {
    const newest = Math.floor(nowMs / SLICE_MS);
    const slices = Math.min(SLICES, Math.max(1, Math.ceil(withinMs / SLICE_MS)));
    const sum = new Uint32Array(BUCKETS);
    for (const slice of this.#slices) {
      if (slice === undefined || slice.number <= newest - slices) continue;
      for (let bucket = 0; bucket < BUCKETS; bucket += 1)
        sum[bucket] = (sum[bucket] as number) + (slice.counts[bucket] as number);
    }
    const count = sum.reduce((total, one) => total + one, 0);
    if (count === 0) return undefined;
    return { count, p50Ms: quantileMs(sum, count * 0.5), p99Ms: quantileMs(sum, count * 0.99) };
  }

  #sliceAt(number: number): Slice {
    const at = number % SLICES;
    const currentSlice = this.#slices[at];
    if (currentSlice?.number === number) return currentSlice;
    const slice = { number, counts: new Uint32Array(BUCKETS) };
    this.#slices[at] = slice;
    return slice;
  }
}

function bucketOf(seconds: number): number {
  if (seconds <= FIRST_SECONDS) return 0;
  return Math.min(BUCKETS - 1, Math.ceil(Math.log(seconds / FIRST_SECONDS) / Math.log(GROWTH)));
}

/** Returns the upper limit of the bucket that contains the wanted rank. */
function quantileMs(counts: Uint32Array, wanted: number): number {
  let seen = 0;
  let bucket = 0;
  for (; bucket < BUCKETS - 1; bucket += 1) {
    seen += counts[bucket] as number;
    if (seen >= wanted) break;
  }
  return Number((FIRST_SECONDS * GROWTH ** bucket * 1_000).toPrecision(3));
}
