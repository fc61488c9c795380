import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import type { Store } from '../store/view.ts';

/** A read barrier of the store that waiting callers share: after a failover thousands of agents need one at the same time. */
export class SharedBarrier {
  readonly #barriers: Coalescer<void>;
  readonly #clock: Pick<Clock, 'timer'>;

  /** `pauseMs` returns the time to wait after each barrier, so that more callers share the next one. */
  constructor(store: Pick<Store, 'readBarrier'>, clock: Pick<Clock, 'timer'>, pauseMs = (): number => 0) {
    this.#barriers = new Coalescer(async () => {
      await store.readBarrier();
      const ms = pauseMs();
      if (ms > 0) await new Promise<void>((resolve) => clock.timer(ms, resolve));
    });
    this.#clock = clock;
  }

  /** Resolves with true once the store shows every write acknowledged before the call; with false after a failure or timeout. */
  async pass(timeoutMs: number): Promise<boolean> {
    const late = Promise.withResolvers<boolean>();
    const cancel = this.#clock.timer(timeoutMs, () => late.resolve(false));
    const fresh = this.#barriers.run().then(
      () => true,
      () => false,
    );
    return await Promise.race([fresh, late.promise]).finally(cancel);
  }
}
