import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { Store } from '../store/view.ts';

/** Lets concurrent callers share one read barrier, because hundreds of agents connect at the same time after a failover. */
export class SharedBarrier {
  readonly #barriers: Coalescer<void>;
  readonly #clock: Pick<Clock, 'timer'>;

  constructor(store: Pick<Store, 'readBarrier'>, clock: Pick<Clock, 'timer'>) {
    this.#barriers = new Coalescer(() => store.readBarrier());
    this.#clock = clock;
  }

  /** Resolves with true once the store shows every write acknowledged before the call; with false after a failure or timeout. */
  async pass(timeoutMs: number): Promise<boolean> {
    const fresh = this.#barriers.run().then(
      () => true,
      () => false,
    );
    return (await unlessLate(fresh, timeoutMs, this.#clock)) === true;
  }
}
