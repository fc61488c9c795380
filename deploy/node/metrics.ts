import * as prom from 'prom-client';
import type { Conditions } from '#proto/base/conditions.ts';
import type { Counter, Gauge, Histogram, Metrics } from '#proto/base/metrics.ts';
import { ConditionKind } from '#proto/types/conditions.ts';
import type { DiskCleanup, Removed } from './data-root/cleanup.ts';

/** The metrics of a daemon. */
export interface MetricsRegistry extends Metrics {
  /** Returns all metrics in Prometheus' text format. */
  scrape(): Promise<string>;
}

/** Creates a registry per daemon: several daemons in one process share no metrics. */
export function openMetrics(): MetricsRegistry {
  const registry = new prom.Registry();
  let wasScraped = false;
  const refreshers = new Set<() => void>();
  const known = new Map<string, unknown>();
  const once = <T>(name: string, make: () => T): T => {
    const metric = (known.get(name) as T | undefined) ?? make();
    known.set(name, metric);
    return metric;
  };
  const common = (name: string, help: string, labelNames: readonly string[] = []) => {
    return { name, help, labelNames: [...labelNames], registers: [registry] };
  };
  return {
    counter: (name, help, labels) =>
      once(name, () => counterOver(new prom.Counter(common(name, help, labels)))),
    gauge: (name, help, labels) => once(name, () => gaugeOver(new prom.Gauge(common(name, help, labels)))),
    histogram: (name, help, buckets, labels) =>
      once(name, () =>
        histogramOver(new prom.Histogram({ ...common(name, help, labels), buckets: [...buckets] })),
      ),
    onScrape(refresh) {
      refreshers.add(refresh);
      return () => void refreshers.delete(refresh);
    },
    scrape() {
      // The metrics of Node wake the process 100 times a second, so they begin when they are first read.
      if (!wasScraped) prom.collectDefaultMetrics({ register: registry });
      wasScraped = true;
      for (const refresh of refreshers) refresh();
      return registry.metrics();
    },
  };
}

/** Exports the conditions of this node. */
export function observeConditions(metrics: Metrics, conditions: Pick<Conditions, 'list'>): void {
  const gauge = metrics.gauge('shoal_node_condition', '1 while this node has the condition', ['kind']);
  metrics.onScrape(() => {
    const kinds = conditions.list().map(({ kind }) => kind);
    for (const kind of Object.values(ConditionKind)) gauge.set(Number(kinds.includes(kind)), { kind });
  });
}

/** Exports what the clean-up of the disk has removed. */
export function observeCleanup(metrics: Metrics, cleanup: Pick<DiskCleanup, 'removed'>): void {
  const counter = metrics.counter(
    'shoal_disk_cleanup_removed_total',
    'Images and records of the build cache that this node has removed to free disk space',
    ['kind'],
  );
  let counted: Removed = { images: 0, cacheRecords: 0 };
  metrics.onScrape(() => {
    const { removed } = cleanup;
    counter.inc(removed.images - counted.images, { kind: 'image' });
    counter.inc(removed.cacheRecords - counted.cacheRecords, { kind: 'build-cache' });
    counted = removed;
  });
}

function counterOver(counter: prom.Counter<string>): Counter {
  return {
    inc: (by = 1, labels = {}) => counter.inc(labels, by),
    remove: (labels) => counter.remove(labels),
    reset: () => counter.reset(),
  };
}

function gaugeOver(gauge: prom.Gauge<string>): Gauge {
  return { set: (value, labels = {}) => gauge.set(labels, value), reset: () => gauge.reset() };
}

function histogramOver(histogram: prom.Histogram<string>): Histogram {
  return {
    observe: (value, labels = {}) => histogram.observe(labels, value),
    remove: (labels) => histogram.remove(labels),
  };
}
