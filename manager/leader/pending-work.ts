import type { ReconcileContext, Scope } from '../orchestrator/controller.ts';
import type { StoreView } from '../store/view.ts';
import { ChangeTracker } from './change-tracker.ts';
import type { ReconcileOpts, ReconcileResult } from './reconcile.ts';
import { RequeueTimers } from './requeue-timers.ts';
import { WorkQueue, type WorkQueueOpts } from './work-queue.ts';

/** What needs a pass because of changes, timers or an unfinished pass, divided into scopes of limited size. */
export class PendingWork {
  readonly changes: ChangeTracker;
  readonly #queue: WorkQueue;
  readonly #timers = new RequeueTimers();

  constructor(opts: WorkQueueOpts & Pick<ReconcileOpts, 'controllers'>) {
    this.changes = new ChangeTracker(new Set(opts.controllers.flatMap(({ watches }) => watches)));
    this.#queue = new WorkQueue(opts);
  }

  /** Whether parts of earlier changes wait for their pass. */
  get hasParts(): boolean {
    return !this.#queue.isEmpty;
  }

  /** Wall-clock time of the earliest timer; Infinity when none is set. */
  get nextAtMs(): number {
    return this.#timers.nextAtMs;
  }

  /** Queues recorded changes and expired timers, and takes what the next pass covers. */
  take(draft: StoreView, nowMs: number): Pick<ReconcileContext, 'scope' | 'morePartsFollow'> {
    const expired = this.#timers.takeExpired(nowMs);
    if (expired === 'all') this.changes.addAll();
    else this.changes.addServices(expired);
    this.#queue.add(this.changes.take(draft));
    // When the whole cluster is divided, each part sets its own timers again.
    const scope = this.#queue.next(draft, () => this.#timers.setForAll(Number.POSITIVE_INFINITY));
    return { scope, morePartsFollow: !this.#queue.takeWaiting(draft) };
  }

  /** Must be called after each pass. */
  passEnded(scope: Scope, { truncated, requeueAtMs }: ReconcileResult): void {
    if (truncated) this.#queue.add(scope);
    if (scope === 'all') return this.#timers.setForAll(requeueAtMs);
    this.#timers.setForServices(scope.services, requeueAtMs);
    // There are no timers for single nodes.
    if (scope.nodes.size > 0) this.#timers.addForAll(requeueAtMs);
  }
}
