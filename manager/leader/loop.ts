import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { ReconcileContext, Scope, TaskLoads } from '../orchestrator/controller.ts';
import type { Store, StoreView } from '../store/view.ts';
import type { ClockSteps } from './clock-steps.ts';
import { CHANGES_MAX, commit } from './commit.ts';
import { CONTROLLERS } from './controllers.ts';
import { PendingWork } from './pending-work.ts';
import { type ReconcileOpts, type ReconcileResult, reconcileInSteps } from './reconcile.ts';
import type { ScaleAdvisor } from './scale-advisor.ts';
import { UsageCounters } from './usage-counters.ts';
import { workOf } from './work.ts';
import type { WorkQueueOpts } from './work-queue.ts';

/** What the leader knows of the nodes' data planes. */
export interface DataPlanes {
  /** The version that each node has applied, as the dispatcher learns it from the agents. */
  versions(): ReadonlyMap<NodeId, number>;
  /** See SilentMachines. */
  silentMachines(): ReadonlySet<NodeId>;
  /** Calls `changed` after a version has grown or a silent machine was found. The returned function ends the subscription. */
  subscribe(changed: () => void): () => void;
}

export interface LeaderLoopOpts extends ReconcileOpts, WorkQueueOpts {
  /** The whole cluster is reconciled at least this often, in case an event was missed. */
  readonly resyncEveryMs: number;
  readonly backoff: { readonly firstMs: number; readonly maxMs: number };
}

export const LEADER_LOOP_OPTS: LeaderLoopOpts = {
  controllers: CONTROLLERS,
  roundsMax: 20,
  changesMax: CHANGES_MAX,
  tasksMax: 1_000,
  nodesMax: 20,
  resyncEveryMs: 60_000,
  backoff: { firstMs: 50, maxMs: 5_000 },
};

export interface LeaderLoopModules {
  readonly store: Pick<Store, 'view' | 'draft' | 'update' | 'subscribe' | 'readBarrier'>;
  readonly network: DataPlanes;
  /** Without it, no service follows its load. */
  readonly scaling?: Pick<ScaleAdvisor, 'advice' | 'subscribe'>;
  /** Without it, canaries are judged by their health alone. */
  readonly loads?: TaskLoads;
  /** Returns the processors that the tasks of a node use, as measured. */
  readonly measuredCpus?: UsageCounters['measuredCpus'];
  /** Without it, a step of the clock changes the length of delays. */
  readonly clockSteps?: Pick<ClockSteps, 'maybeShift'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/**
 * Reconciles the cluster while this manager leads. After a change or an expired timer, it runs the controllers, commits
 * their plan and runs them again, until there is nothing left to plan. Its fields are caches: the next leader builds them
 * again from the store.
 */
export class LeaderLoop {
  readonly #opts: LeaderLoopOpts;
  readonly #modules: LeaderLoopModules;
  readonly #work: PendingWork;
  readonly #usage: UsageCounters;
  /**
   * Consecutive failures: times that the queue ran empty after a controller or a commit had failed. Sets the backoff.
   */
  #failuresInRow = 0;
  /** Whether a controller has failed since the queue was last empty. */
  #hasFailed = false;

  constructor(opts: LeaderLoopOpts, modules: LeaderLoopModules) {
    this.#opts = opts;
    this.#modules = { ...modules, log: modules.log.child('leader') };
    this.#work = new PendingWork(opts);
    const { store, measuredCpus } = modules;
    this.#usage = new UsageCounters((id, version) => store.view().revision(id, version), measuredCpus);
  }

  /** Runs until the signal aborts, which happens when this manager stops leading. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, network, scaling, clockSteps } = this.#modules;
    using stack = new DisposableStack();
    stack.defer(
      store.subscribe((batch) => {
        this.#usage.record(batch);
        this.#work.changes.record(batch);
      }),
    );
    stack.defer(network.subscribe(() => this.#work.changes.dataPlanesChanged()));
    stack.defer(
      scaling?.subscribe((services) => this.#work.changes.addServices(services)) ?? (() => undefined),
    );
    // The view must include every write acknowledged so far, also those of earlier leaders.
    await this.#untilDone(() => store.readBarrier(signal), signal);
    while (!signal.aborted && this.#usage.countSome(store.view())) await yieldToEventLoop();
    while (!signal.aborted) {
      if (clockSteps !== undefined && (await clockSteps.maybeShift())) this.#work.changes.addAll();
      if (await this.#reconcileNext(signal)) continue;
      await this.#waitForWork(signal);
    }
  }

  /** Reconciles one scope and commits the plan. Returns true if the next pass must follow at once. */
  async #reconcileNext(signal: AbortSignal): Promise<boolean> {
    const { store } = this.#modules;
    if (!this.#work.hasParts) this.#hasFailed = false;
    // Keeps only the services: a whole view would make the store keep old rows of tasks until the commit ends.
    const { services } = store.view();
    const { scope, ...result } = await this.#planNext();
    if (!result.converged)
      this.#recordFailure('all', new Error(`still planning changes after ${this.#opts.roundsMax} rounds`));
    this.#work.passEnded(scope, result);
    try {
      await commit(store, services, result.changes, signal);
    } catch (error) {
      return this.#handleCommitError(error, signal);
    }
    if (this.#work.hasParts) {
      await yieldToEventLoop();
      return true;
    }
    this.#failuresInRow = this.#hasFailed ? this.#failuresInRow + 1 : 0;
    return result.changes.length > 0 && !this.#hasFailed;
  }

  /** Yields to the event loop between steps only if more than `tasksMax` stored tasks of a single service must be read. */
  async #planNext(): Promise<ReconcileResult & { readonly scope: Scope }> {
    const draft = this.#modules.store.draft();
    const context = this.#nextContext(draft);
    const { scope } = context;
    // The queue gives such a service a pass of its own.
    const [first] = scope === 'all' ? [] : scope.services;
    const isLarge =
      first !== undefined &&
      Math.min(workOf(draft, first), draft.tasks.serviceTaskCount(first)) > this.#opts.tasksMax;
    // Entries applied meanwhile do not change the draft, so they must not change the counters either.
    using _ = this.#usage.freeze();
    const steps = reconcileInSteps(this.#opts, draft, context, (name, err) => this.#recordFailure(name, err));
    for (;;) {
      const step = steps.next();
      if (step.done) return { ...step.value, scope };
      if (isLarge) await yieldToEventLoop();
    }
  }

  #nextContext(draft: StoreView): ReconcileContext {
    const { clock, network, scaling, loads } = this.#modules;
    const nowMs = clock.wallMs();
    return {
      nowMs: Math.floor(nowMs),
      ...this.#work.take(draft, nowMs),
      appliedVersions: network.versions(),
      silentMachines: network.silentMachines(),
      usage: this.#usage,
      ...(scaling && { scaleAdvice: scaling.advice }),
      ...(loads && { loads }),
    };
  }

  #recordFailure(controller: string, err: unknown): void {
    this.#hasFailed = true;
    this.#modules.log.error('controller failed', { controller, err });
  }

  /**
   * After a first conflict with another write, returns true: plan again at once. After any other error the write may still be
   * committed, and planning again would do it twice, such as starting the task of a job. The log keeps the order of writes, so
   * this waits for a later one.
   */
  async #handleCommitError(err: unknown, signal: AbortSignal): Promise<boolean> {
    this.#work.changes.addAll();
    if (signal.aborted) return false;
    this.#failuresInRow++;
    if (codeOf(err) === 'OUT_OF_SEQUENCE') return this.#failuresInRow === 1;
    this.#modules.log.warn('cannot commit planned changes, planning again', { err });
    await this.#untilDone(() => this.#modules.store.update({ changes: [] }), signal);
    return false;
  }

  async #untilDone(run: () => Promise<unknown>, signal: AbortSignal): Promise<void> {
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        return void (await run());
      } catch (err) {
        if (signal.aborted) return;
        this.#modules.log.debug('the store does not answer, retrying', { err });
        await this.#sleep(backoffMs(this.#opts.backoff, attempt, this.#modules.random), signal);
      }
    }
  }

  /** Waits for a change, a timer or the next resync. After a failure, waits for the backoff and queues everything. */
  async #waitForWork(signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    if (this.#failuresInRow > 0) {
      await this.#sleep(backoffMs(this.#opts.backoff, this.#failuresInRow - 1, random), signal);
      this.#work.changes.addAll();
      return;
    }
    const { resyncEveryMs } = this.#opts;
    const timerMs = Math.max(0, this.#work.nextAtMs - clock.wallMs());
    using stack = new DisposableStack();
    let hasExpired = false;
    const expire = (): void => {
      hasExpired = true;
      if (timerMs < resyncEveryMs) this.#work.changes.requestPass();
      else this.#work.changes.addAll();
    };
    stack.defer(clock.timer(Math.min(timerMs, resyncEveryMs), expire));
    const stop = (): void => this.#work.changes.requestPass();
    signal.addEventListener('abort', stop, { once: true });
    stack.defer(() => signal.removeEventListener('abort', stop));
    if (!signal.aborted) await this.#work.changes.changed;
    // A pass takes some milliseconds: first answer the requests that were waiting for this change.
    if (!hasExpired) await yieldToEventLoop();
  }

  async #sleep(ms: number, signal: AbortSignal): Promise<void> {
    await this.#modules.clock.sleep(ms, signal).catch(() => undefined);
  }
}
