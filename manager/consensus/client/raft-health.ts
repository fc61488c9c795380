import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { logDirectory, snapshotDirectory } from '../state.ts';
import { type Latency, LatencyWindow } from './latency-window.ts';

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
