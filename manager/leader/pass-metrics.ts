import type { Counter, Gauge, Histogram, Metrics } from '#proto/base/metrics.ts';

const PASS_SECONDS = [0.001, 0.005, 0.025, 0.1, 0.25, 1];
const RESULTS = ['committed', 'conflict', 'failed'] as const;

/** `conflict`: another write has changed what the pass had read. */
type PassResult = (typeof RESULTS)[number];

/** The metrics of the leader's passes and of its work queues. */
export class PassMetrics {
  readonly #metrics: Metrics;
  readonly #planSeconds: Histogram;
  readonly #commitSeconds: Histogram;
  readonly #passes: Counter;
  readonly #changes: Counter;
  readonly #failures: Counter;
  readonly #queued: Gauge;

  constructor(metrics: Metrics) {
    this.#metrics = metrics;
    this.#planSeconds = metrics.histogram(
      'shoal_reconcile_pass_seconds',
      'Time in which the leader planned one reconcile pass',
      PASS_SECONDS,
    );
    this.#commitSeconds = metrics.histogram(
      'shoal_reconcile_commit_seconds',
      'Time in which the leader wrote the changes of a pass that had some',
      PASS_SECONDS,
    );
    this.#passes = metrics.counter(
      'shoal_reconcile_passes_total',
      'Reconcile passes: committed, planned again after a conflict with another write, or failed',
      ['result'],
    );
    this.#changes = metrics.counter('shoal_reconcile_changes_total', 'Changes that passes have committed');
    this.#failures = metrics.counter(
      'shoal_reconcile_controller_failures_total',
      'Errors of controllers; the log of the daemon has each',
    );
    this.#queued = metrics.gauge(
      'shoal_reconcile_queue_length',
      'Services, nodes, volumes and stacks that wait for a pass; urgent ones concern a lost node',
      ['kind'],
    );
    for (const result of RESULTS) this.#passes.inc(0, { result });
  }

  planned(ms: number): void {
    this.#planSeconds.observe(ms / 1_000);
  }

  committed(changes: number, ms: number): void {
    this.#changes.inc(changes);
    if (changes > 0) this.#commitSeconds.observe(ms / 1_000);
  }

  ended(result: PassResult): void {
    this.#passes.inc(1, { result });
  }

  controllerFailed(): void {
    this.#failures.inc();
  }

  /** Exports the lengths of the queues until the returned function is called. */
  observeQueues(lengths: () => Readonly<Record<string, number>>): () => void {
    const end = this.#metrics.onScrape(() => {
      for (const [kind, length] of Object.entries(lengths())) this.#queued.set(length, { kind });
    });
    return () => {
      end();
      this.#queued.reset?.();
    };
  }
}
