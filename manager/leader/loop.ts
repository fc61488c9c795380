import { assert } from '#proto/base/assert.ts';
import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { MIGRATIONS } from '../migrations/all.ts';
import type { Observations, Scope, Usage } from '../orchestrator/controller.ts';
import { coldStartUpdate } from '../orchestrator/volumes/cold-start.ts';
import type { Store } from '../store/view.ts';
import type { ClockSteps } from './clock-steps.ts';
import { commit, type Planned, volumeExpectations } from './commit.ts';
import { Migrator } from './migrator.ts';
import { PassMetrics } from './pass-metrics.ts';
import { type Affected, PendingWork } from './pending-work.ts';
import { type ReconcileOpts, type ReconcileResult, reconcile } from './reconcile.ts';
import { UsageCounters } from './usage-counters.ts';

export const PASS_LIMITS = { tasksMax: 2_000, changesMax: 500 };

/** After this long without a pass the whole cluster is reconciled, in case an event was missed. */
const RESYNC_MS = 60_000;
const BACKOFF = { firstMs: 50, maxMs: 5_000 };

/** A source of observations: facts that controllers need and the store does not hold. */
export interface LeaderInput {
  /** Called before each pass. */
  observations(): Observations;
  /** Calls `changed` when services need a pass because of new observations. The returned function ends the subscription. */
  subscribe(changed: (affected: Affected) => void): () => void;
}

export interface LeaderLoopModules {
  readonly store: Pick<Store, 'view' | 'draft' | 'update' | 'subscribe' | 'readBarrier'>;
  readonly inputs: readonly LeaderInput[];
  readonly measuredCpus?: UsageCounters['measuredCpus'];
  /** If absent, a step of the clock lengthens or shortens pending delays. */
  readonly clockSteps?: Pick<ClockSteps, 'maybeShift'>;
  /** The managers have been without a quorum before this term. */
  readonly isColdStart?: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
}

/**
 * Reconciles the cluster while this manager leads: runs the controllers on one scope after another, and commits each plan.
 * Its state is in memory only; the next leader rebuilds it from the store.
 */
export class LeaderLoop {
  readonly #opts: ReconcileOpts;
  readonly #modules: LeaderLoopModules;
  readonly #work: PendingWork;
  readonly #usage: UsageCounters;
  readonly #metrics: PassMetrics;
  #wake = (): void => undefined;
  /** On the monotonic clock, because the wall clock may be set. */
  #firstPassMs: number | undefined;

  constructor(opts: ReconcileOpts, modules: LeaderLoopModules) {
    const { store, measuredCpus, log, metrics } = modules;
    this.#opts = opts;
    this.#modules = { ...modules, log: log.child('leader') };
    this.#work = new PendingWork(opts.tasksMax);
    this.#usage = new UsageCounters((id, version) => store.view().revision(id, version), measuredCpus);
    this.#metrics = new PassMetrics(metrics);
  }

  /** What the tasks use. Complete from the first pass on. */
  get usage(): Usage {
    return this.#usage;
  }

  /** Runs until the signal aborts, which happens when this manager stops leading. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, clockSteps } = this.#modules;
    using _ = this.#subscribe(signal);
    // The view must include every write acknowledged so far, also those of earlier leaders.
    await this.#untilDone(() => store.readBarrier(signal), signal);
    if (this.#modules.isColdStart) await this.#untilDone(() => this.#noteColdStart(), signal);
    while (!signal.aborted && this.#usage.countSome(store.view())) await yieldToEventLoop();
    this.#work.add('all');
    const migrator = new Migrator(MIGRATIONS, this.#modules);
    for (let failures = 0; !signal.aborted;) {
      await migrator.maybeMigrate(signal);
      if (await clockSteps?.maybeShift()) this.#work.add('all');
      failures = (await this.#runPass(signal)) ? 0 : failures + 1;
      // A single failure is usually a conflict with a user's write.
      if (failures > 1) await this.#backOff(failures - 2, signal);
      else await this.#waitForWork(signal);
    }
  }

  async #noteColdStart(): Promise<void> {
    const { store, clock } = this.#modules;
    const update = coldStartUpdate(store.view(), Math.floor(clock.wallMs()));
    if (update.changes.length > 0) await store.update(update);
  }

  #subscribe(signal: AbortSignal): Disposable {
    const { store, inputs } = this.#modules;
    const stack = new DisposableStack();
    const wakeIfDue = (): void => {
      if (signal.aborted || !this.#work.isEmpty) this.#wake();
    };
    stack.defer(
      store.subscribe((batch) => {
        this.#usage.record(batch);
        this.#work.record(batch);
        wakeIfDue();
      }),
    );
    stack.defer(this.#metrics.observeQueues(() => this.#work.lengths));
    for (const input of inputs)
      stack.defer(
        input.subscribe((affected) => {
          this.#work.add(affected);
          wakeIfDue();
        }),
      );
    signal.addEventListener('abort', wakeIfDue, { once: true });
    return stack;
  }

  /** Reconciles one scope and commits the plan. Returns false if the scope was queued again because of a failure. */
  async #runPass(signal: AbortSignal): Promise<boolean> {
    const { store, clock, log } = this.#modules;
    const { scope, outcome, ...planned } = this.#plan();
    if (outcome === 'endless') log.error('controllers do not stop planning changes');
    try {
      const startedMs = clock.monotonicMs();
      await commit(store, planned, signal);
      this.#metrics.committed(planned.changes.length, clock.monotonicMs() - startedMs);
      this.#metrics.ended(outcome === 'endless' ? 'failed' : 'committed');
      return outcome !== 'endless';
    } catch (err) {
      this.#work.putBack(scope);
      if (signal.aborted) return false;
      const isConflict = codeOf(err) === 'OUT_OF_SEQUENCE';
      this.#metrics.ended(isConflict ? 'conflict' : 'failed');
      if (isConflict) return false;
      log.warn('cannot commit planned changes, planning again', { err });
      // The failed write may still commit, and a new plan would then repeat its changes. The log keeps the order of writes,
      // so once this empty write is applied, the outcome of the failed write is in the store.
      await this.#untilDone(() => store.update({ changes: [] }), signal);
      return false;
    }
  }

  #plan(): ReconcileResult & Planned & { readonly scope: Scope } {
    const { store, inputs, clock, log } = this.#modules;
    const startedMs = clock.monotonicMs();
    // Keeps only two tables: a whole view would make the store keep old rows of tasks until the commit ends.
    const { services, volumes } = store.view();
    const draft = store.draft();
    assert(this.#usage.version === draft.version, 'the usage counters have followed every entry');
    const nowMs = Math.floor(clock.wallMs());
    const scope = this.#work.take(draft, nowMs);
    this.#firstPassMs ??= startedMs;
    const leadsSinceMs = nowMs - Math.ceil(startedMs - this.#firstPassMs);
    const context = { nowMs, leadsSinceMs, scope, usage: this.#usage };
    for (const input of inputs) Object.assign(context, input.observations());
    const result = reconcile(this.#opts, draft, context, (controller, err) => {
      log.error('controller failed', { controller, err });
      this.#metrics.controllerFailed();
    });
    this.#work.passEnded(draft, scope, result);
    this.#metrics.planned(clock.monotonicMs() - startedMs);
    return { ...result, scope, services, volumes: volumeExpectations(volumes, draft, result.changes) };
  }

  /** Waits for a change, a timer or the next resync. Lets the event loop answer requests between two passes. */
  async #waitForWork(signal: AbortSignal): Promise<void> {
    if (signal.aborted || !this.#work.isEmpty) return await yieldToEventLoop();
    const { clock } = this.#modules;
    const { promise, resolve } = Promise.withResolvers<'changed' | 'expired'>();
    this.#wake = () => resolve('changed');
    const timerMs = Math.max(0, Math.ceil(this.#work.nextAtMs) - clock.wallMs());
    const cancel = clock.timer(Math.min(timerMs, RESYNC_MS), () => resolve('expired'));
    const reason = await promise;
    cancel();
    if (reason === 'changed') await yieldToEventLoop();
    else if (timerMs >= RESYNC_MS) this.#work.add('all');
  }

  async #untilDone(run: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        return void (await run());
      } catch (err) {
        this.#modules.log.debug('the store does not respond, retrying', { err });
        await this.#backOff(attempt, signal);
      }
    }
  }

  async #backOff(attempt: number, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    await clock.sleep(backoffMs(BACKOFF, attempt, random), signal).catch(() => undefined);
  }
}
