/** Label values of one sample. */
export type Labels = Readonly<Record<string, string>>;

export interface Counter {
  inc(by?: number, labels?: Labels): void;
  /** Forgets the sample of an object that was removed. Absent in the Raft thread. */
  remove?(labels: Labels): void;
  /** As for a gauge. */
  reset?(): void;
}

export interface Gauge {
  set(value: number, labels?: Labels): void;
  /** Forgets all samples, such as those of objects that were removed. Absent in the Raft thread. */
  reset?(): void;
}

export interface Histogram {
  observe(value: number, labels?: Labels): void;
  /** As for a counter. */
  remove?(labels: Labels): void;
}

/**
 * The interface through which modules record metrics; only the daemon imports the library itself. Requesting a name
 * again returns the same metric. Names end in their unit: `_seconds`, `_bytes`, `_total`.
 */
export interface Metrics {
  counter(name: string, help: string, labelNames?: readonly string[]): Counter;
  gauge(name: string, help: string, labelNames?: readonly string[]): Gauge;
  histogram(
    name: string,
    help: string,
    buckets: readonly number[],
    labelNames?: readonly string[],
  ): Histogram;
  /**
   * Calls `refresh` before each scrape, for gauges that are expensive to keep current. Returns a function that unsubscribes.
   */
  onScrape(refresh: () => void): () => void;
}

const ignore = (): void => undefined;

/** @internal Discards all samples; for tests. */
export const nullMetrics: Metrics = {
  counter: () => ({ inc: ignore }),
  gauge: () => ({ set: ignore }),
  histogram: () => ({ observe: ignore }),
  onScrape: () => ignore,
};
