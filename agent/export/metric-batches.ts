import { attributesOf, hostAttributes, type Origin, SCOPE } from './attributes.ts';
import type { Batch } from './delivery.ts';
import type { MetricFamily, Sample } from './metric-text.ts';

export interface MetricTimes {
  /** When the counters began. */
  readonly startMs: number;
  readonly nowMs: number;
}

interface Point {
  readonly family: MetricFamily;
  readonly fields: object;
}

/** About 600 kB of JSON. */
const POINTS_MAX = 2_000;
/** AGGREGATION_TEMPORALITY_CUMULATIVE. */
const CUMULATIVE = 2;

/** Returns ExportMetricsServiceRequests with the same names and labels as Prometheus gets. */
export function metricBatches(
  families: readonly MetricFamily[],
  origin: Origin,
  times: MetricTimes,
): Batch[] {
  const points = families.flatMap((family) => pointsOf(family).map((fields) => ({ family, fields })));
  const names = { 'service.name': 'shoal', 'service.instance.id': origin.hostname };
  const resource = { attributes: attributesOf({ ...names, ...hostAttributes(origin) }) };
  return Array.from({ length: Math.ceil(points.length / POINTS_MAX) }, (_, index) => {
    const part = points.slice(index * POINTS_MAX, (index + 1) * POINTS_MAX);
    const metrics = [...Map.groupBy(part, ({ family }) => family)].map(([family, own]) =>
      metricOf(family, own, times),
    );
    const payload = { resourceMetrics: [{ resource, scopeMetrics: [{ scope: SCOPE, metrics }] }] };
    return { payload, count: part.length };
  });
}

function metricOf({ name, help, type }: MetricFamily, points: readonly Point[], times: MetricTimes): object {
  const start = type !== 'gauge' && { startTimeUnixNano: nanoseconds(times.startMs) };
  const dataPoints = points.map(({ fields }) => ({
    ...fields,
    ...start,
    timeUnixNano: nanoseconds(times.nowMs),
  }));
  const head = { name, description: help };
  if (type === 'gauge') return { ...head, gauge: { dataPoints } };
  const cumulative = { dataPoints, aggregationTemporality: CUMULATIVE };
  return type === 'histogram'
    ? { ...head, histogram: cumulative }
    : { ...head, sum: { ...cumulative, isMonotonic: true } };
}

function pointsOf({ type, samples }: MetricFamily): object[] {
  if (type === 'histogram')
    return [
      ...Map.groupBy(samples, ({ labels }) => JSON.stringify({ ...labels, le: undefined })).values(),
    ].map(histogramPoint);
  return samples
    .filter(({ value }) => Number.isFinite(value))
    .map(({ labels, value }) => ({ attributes: attributesOf(labels), asDouble: value }));
}

/** A bucket of Prometheus includes the lower ones, and one of OTLP does not. The last has no bound. */
function histogramPoint(samples: readonly Sample[]): object {
  const buckets = samples.filter(({ name }) => name.endsWith('_bucket'));
  const sum = samples.find(({ name }) => name.endsWith('_sum'));
  return {
    attributes: attributesOf(sum?.labels ?? {}),
    count: String(buckets.at(-1)?.value ?? 0),
    sum: sum?.value,
    bucketCounts: buckets.map(({ value }, index) => String(value - (buckets[index - 1]?.value ?? 0))),
    explicitBounds: buckets.slice(0, -1).map(({ labels }) => Number(labels['le'])),
  };
}

/** JSON carries 64-bit integers as strings. */
function nanoseconds(ms: number): string {
  return `${Math.floor(ms)}000000`;
}
