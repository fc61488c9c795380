import type { Clock } from '#proto/base/clock.ts';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import type { Log } from '#proto/base/log.ts';
import type { Counter, Metrics } from '#proto/base/metrics.ts';
import type { ExportSignal } from '#proto/types/settings/export.ts';
import type { Answer, Collector, Failure } from './collector.ts';

export interface DeliveryModules {
  readonly collector: Pick<Collector, 'send'>;
  readonly conditions: ConditionReporter;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
  readonly metrics: Metrics;
}

/** A request with the number of its lines or samples. */
export interface Batch {
  readonly payload: object;
  readonly count: number;
}

/** A shorter failure, such as a restart of the collector, is no condition. */
const LASTING_MS = 30_000;

/** Sends the batches of one signal, counts their outcome, and reports a lasting failure as a condition. */
export class Delivery implements Disposable {
  readonly #what: ExportSignal;
  readonly #modules: DeliveryModules;
  readonly #sent: Counter;
  readonly #dropped: Counter;
  readonly #failures: Counter;
  #failingSinceMs: number | undefined;

  constructor(what: ExportSignal, modules: DeliveryModules) {
    const { metrics } = modules;
    this.#what = what;
    this.#modules = modules;
    this.#sent = metrics.counter(
      'shoal_export_sent_total',
      'Log lines or samples of this node that the collector has accepted',
      ['kind'],
    );
    this.#dropped = metrics.counter(
      'shoal_export_dropped_total',
      'Log lines or samples that the collector has rejected, and samples that could not be sent',
      ['kind'],
    );
    this.#failures = metrics.counter(
      'shoal_export_failures_total',
      'Attempts to export logs or metrics that have failed',
      ['kind'],
    );
    for (const counter of [this.#sent, this.#dropped, this.#failures]) counter.inc(0, { kind: what });
  }

  /** Makes one attempt. After the answer `failed`, the caller sends the batch again or calls `drop`. */
  async send({ payload, count }: Batch, signal: AbortSignal): Promise<Answer> {
    const answer = await this.#modules.collector.send(this.#what, payload, signal);
    if (answer.kind === 'accepted') this.#endFailure();
    else this.noteFailure(answer);
    if (answer.kind === 'failed') return answer;
    const rejected = answer.kind === 'rejected' ? Math.min(answer.count ?? count, count) : 0;
    this.drop(rejected);
    this.#sent.inc(count - rejected, { kind: this.#what });
    return answer;
  }

  drop(count: number): void {
    this.#dropped.inc(count, { kind: this.#what });
  }

  noteFailure({ reason, detail }: Failure): void {
    const { clock, conditions, log } = this.#modules;
    const what = this.#what;
    this.#failures.inc(1, { kind: what });
    if (this.#failingSinceMs === undefined) log.warn('the export fails', { what, reason, detail });
    this.#failingSinceMs ??= clock.monotonicMs();
    if (clock.monotonicMs() - this.#failingSinceMs < LASTING_MS) return;
    const message = `cannot export ${what} (${reason}): check the collector, and the settings in "shoal export show"`;
    conditions.set(ConditionKind.ExportFailing, message, what);
  }

  [Symbol.dispose](): void {
    this.#endFailure();
  }

  #endFailure(): void {
    this.#failingSinceMs = undefined;
    this.#modules.conditions.clear(ConditionKind.ExportFailing, this.#what);
  }
}
