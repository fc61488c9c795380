import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import { LeaderLoop } from '#manager/leader/loop.ts';
import type { Controller, Plan, ReconcileContext } from '#manager/orchestrator/controller.ts';
import type { ReplicatedStore } from '#manager/store/store.ts';
import type { Draft } from '#manager/store/view.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';

/** Runs after all other controllers, so its scope shows what they have reconciled. */
class LastController implements Controller {
  readonly name = 'last';
  readonly #services = new Set<ServiceId>();
  readonly #nodes = new Set<NodeId>();
  readonly #all = Promise.withResolvers<void>();

  /** Resolves when the passes have covered the whole cluster. */
  get coveredAll(): Promise<void> {
    return this.#all.promise;
  }

  plan(view: Draft, { scope }: ReconcileContext): Plan {
    for (const id of scope.services) this.#services.add(id);
    for (const id of scope.nodes) this.#nodes.add(id);
    if (this.#services.size >= view.services.size && this.#nodes.size >= view.nodes.size) this.#all.resolve();
    return { changes: [] };
  }
}

/** A leader's loop over the store, which writes through `update`. */
export class BenchLeader implements AsyncDisposable {
  readonly #leading = new AbortController();
  readonly #last = new LastController();
  readonly #ended: Promise<void>;

  constructor(
    store: ReplicatedStore,
    update: ReplicatedStore['update'] = (changes) => store.update(changes),
  ) {
    const opts = { ...RECONCILE_OPTS, controllers: [...RECONCILE_OPTS.controllers, this.#last] };
    const observed = {
      view: () => store.view(),
      draft: () => store.draft(),
      subscribe: store.subscribe.bind(store),
      readBarrier: store.readBarrier.bind(store),
      update,
    };
    const base = { clock: systemClock, random: systemRandom, log: nullLog, metrics: nullMetrics };
    this.#ended = new LeaderLoop(opts, { ...base, store: observed, inputs: [] }).run(this.#leading.signal);
  }

  /** Resolves when everything was reconciled once. */
  get coveredAll(): Promise<void> {
    return this.#last.coveredAll;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#leading.abort();
    await this.#ended;
  }
}
