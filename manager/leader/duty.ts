import type { Clock } from '#proto/base/clock.ts';
import { codeOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { TableName } from '../store/changes.ts';
import type { Store, StoreEvent } from '../store/view.ts';

/** Work that the leader does beside its passes, because it waits for other servers, disks or the Raft group. */
export interface Duty {
  /** For the log and the metric. */
  readonly name: string;
  /** A change of these tables causes an iteration. */
  readonly tables?: readonly TableName[];
  /** So does an event for which this returns true. It sees every event. */
  concerns?(event: StoreEvent): boolean;
  /** For other causes of an iteration. */
  readonly wake?: WakeSignal;
  /** The least time between two iterations, so that changes are handled together. */
  readonly pauseMs?: number;
  readonly retryMs?: number;
  /** Returns the time until the next iteration. It may be repeated at any moment, also by another leader. */
  iterate(): Promise<number | undefined> | Promise<void> | number | undefined;
}

export interface DutyModules {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe' | 'readBarrier'>;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics?: Metrics;
}

/** Longest pause between two iterations, so that a step of the clock and an upgraded manager are noticed. */
const PAUSE_MS_MAX = 60_000;
const RETRY_MS = 1_000;

/** Runs the iterations of a duty until the signal aborts, which happens when this manager stops leading. Never rejects. */
export async function runDuty(
  duty: Duty,
  { store, clock, log, metrics }: DutyModules,
  signal: AbortSignal,
): Promise<void> {
  const { name, tables = [], wake = new WakeSignal(), pauseMs = 0, retryMs = RETRY_MS } = duty;
  const iterations = metrics?.counter(
    'shoal_leader_duty_steps_total',
    'Steps of the work that the leader does beside its passes',
    ['duty', 'result'],
  );
  using stack = new DisposableStack();
  const isCause = (event: StoreEvent): boolean => duty.concerns?.(event) || tables.includes(event.table);
  stack.defer(store.subscribe(({ events }) => events.filter(isCause).length > 0 && wake.up()));
  for (let isCurrent = false; !signal.aborted;) {
    let waitMs = retryMs;
    try {
      // A new leader may not have applied the last changes of the one before.
      if (!isCurrent) await store.readBarrier(signal);
      isCurrent = true;
      waitMs = Math.min((await duty.iterate()) ?? PAUSE_MS_MAX, PAUSE_MS_MAX);
      iterations?.inc(1, { duty: name, result: 'done' });
    } catch (err) {
      if (signal.aborted) return;
      const isConflict = codeOf(err) === 'OUT_OF_SEQUENCE';
      iterations?.inc(1, { duty: name, result: isConflict ? 'conflict' : 'failed' });
      if (!isConflict) log.warn('a duty of the leader has failed, retrying', { duty: name, err });
    }
    if (pauseMs > 0) await clock.sleep(pauseMs, signal).catch(() => undefined);
    await wake.within(Math.max(0, waitMs - pauseMs), clock, signal).catch(() => undefined);
  }
}
