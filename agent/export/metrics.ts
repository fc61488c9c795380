import { type Clock, monotonicOriginMs } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Origin } from './attributes.ts';
import { attributesOf, hostAttributes, SCOPE } from './attributes.ts';
import { type Batch, Delivery, type DeliveryModules } from './delivery.ts';
import type { MetricFamily, Sample } from './metric-text.ts';
import { parseMetrics } from './metric-text.ts';

export interface MetricExportModules extends DeliveryModules {
  /** Returns the node's metrics in Prometheus' text format. */
  readonly scrape: (signal: AbortSignal) => Promise<string>;
  readonly clock: Clock;
}

const EVERY_MS = 30_000;

/**
 * Sends this node's metrics at regular intervals until the signal aborts. Never rejects. Nothing is sent again: counters
 * are cumulative, so the next samples make up for lost ones.
 */
export async function exportMetrics(
  origin: Origin,
  modules: MetricExportModules,
  signal: AbortSignal,
): Promise<void> {
  const { scrape, clock } = modules;
  using delivery = new Delivery('metrics', modules);
  // The monotonic time begins with the process, like the counters.
  const startMs = monotonicOriginMs(clock);
  const sendOnce = async (): Promise<number> => {
    const batches = metricBatches(parseMetrics(await scrape(signal)), origin, {
      startMs,
      nowMs: clock.wallMs(),
    });
    return await sendAll(batches, delivery, signal);
  };
  while (!signal.aborted) {
    const waitMs = await sendOnce().catch((error: unknown) => {
      if (!signal.aborted)
        delivery.noteFailure({ reason: 'the metrics cannot be read', detail: messageOf(error) });
      return 0;
    });
    await clock.sleep(Math.max(waitMs, EVERY_MS), signal).catch(() => undefined);
  }
}

/** Drops the rest after a failure. Returns the time for which the collector wants no request. */
async function sendAll(batches: readonly Batch[], delivery: Delivery, signal: AbortSignal): Promise<number> {
  for (const [index, batch] of batches.entries()) {
    const answer = await delivery.send(batch, signal);
    if (answer.kind !== 'failed') continue;
    for (const { count } of batches.slice(index)) delivery.drop(count);
    return answer.waitMs;
  }
  return 0;
}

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
