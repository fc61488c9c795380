import { type Clock, monotonicOriginMs } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Origin } from './attributes.ts';
import { type Batch, Delivery, type DeliveryModules } from './delivery.ts';
import { metricBatches } from './metric-batches.ts';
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
