import type { Clock } from '#proto/base/clock.ts';
import type { Histogram, Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import type { Consensus, RaftLog } from '../consensus/consensus.ts';
import type { Update } from './changes.ts';
import type { StoreMachine } from './machine.ts';
import { Proposer, type ProposerOpts } from './proposer.ts';
import { StoreClock } from './store-clock.ts';
import type { Draft, EventBatch, Store, StoreCopy, StoreView } from './view.ts';

export interface ReplicatedStoreModules {
  readonly machine: StoreMachine;
  readonly consensus: Pick<Consensus, 'leadership'>;
  readonly raftLog: RaftLog;
  readonly clock: Clock;
  readonly random: Random;
  readonly metrics: Metrics;
}

const LATENCY_BUCKETS_SECONDS = [
  0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10,
];

/** The Store of a manager: reads the local replica and writes through the Raft log. */
export class ReplicatedStore implements Store, AsyncDisposable {
  /** Gives writes their timestamps. Code that compares stored times with the present must read this clock. */
  readonly clock: StoreClock;
  readonly #modules: ReplicatedStoreModules;
  readonly #proposer: Proposer;
  readonly #readSeconds: Histogram;
  readonly #writeSeconds: Histogram;

  constructor(opts: ProposerOpts, modules: ReplicatedStoreModules) {
    this.#modules = modules;
    this.clock = new StoreClock(modules.clock);
    this.#proposer = new Proposer(opts, modules);
    // Swarm's metric names. In Swarm the read latency is the wait for a lock; here it is the wait for the read barrier.
    this.#readSeconds = modules.metrics.histogram(
      'swarm_store_read_tx_latency_seconds',
      'Wait for a view that is up to date',
      LATENCY_BUCKETS_SECONDS,
    );
    this.#writeSeconds = modules.metrics.histogram(
      'swarm_store_write_tx_latency_seconds',
      'Time until a write is applied',
      LATENCY_BUCKETS_SECONDS,
    );
  }

  view(): StoreView {
    return this.#modules.machine.view();
  }

  draft(): Draft {
    return this.#modules.machine.draft(this.clock.wallMs());
  }

  copy(): StoreCopy {
    return this.#modules.machine.copy(this.clock.wallMs());
  }

  update({ expects = [], changes, author }: Update): Promise<number> {
    const atMs = Math.floor(this.clock.wallMs());
    const transaction = { atMs, expects, changes, ...(author !== undefined && { author }) };
    return this.#timed(this.#writeSeconds, () => this.#proposer.submit(transaction));
  }

  /**
   * Whether a new write would be applied after all earlier writes. False while a large transaction is queued, because a
   * small write would overtake it.
   */
  keepsOrder(): boolean {
    return !this.#proposer.hasLarge;
  }

  subscribe(applied: (batch: EventBatch) => void): () => void {
    return this.#modules.machine.subscribe(applied);
  }

  readBarrier(signal?: AbortSignal): Promise<void> {
    return this.#timed(this.#readSeconds, () => this.#modules.raftLog.readBarrier(signal));
  }

  /** Fails the writes that are still pending. Reads continue to work. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#proposer.stop();
  }

  async #timed<T>(histogram: Histogram, run: () => Promise<T>): Promise<T> {
    const startedMs = this.#modules.clock.monotonicMs();
    try {
      return await run();
    } finally {
      histogram.observe((this.#modules.clock.monotonicMs() - startedMs) / 1000);
    }
  }
}
