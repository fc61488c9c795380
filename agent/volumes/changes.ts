import type { Clock } from '#proto/base/clock.ts';

/** Lets any number of callers wait for the next change of something that they then read again. */
export class Changes {
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #waiters = new Set<() => void>();
  #count = 0;

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
  }

  notify(): void {
    this.#count++;
    for (const wake of this.#waiters) wake();
  }

  /** Calls `check` after each change, and at least every `everyMs`, until it returns true. Rejects if the signal aborts. */
  async until(check: () => boolean | Promise<boolean>, everyMs: number, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      const seen = this.#count;
      if (await check()) return;
      if (seen === this.#count && !signal.aborted) await this.#next(everyMs, signal);
    }
  }

  async #next(ms: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const cancel = this.#clock.timer(ms, wake);
    signal.addEventListener('abort', wake);
    this.#waiters.add(wake);
    await promise;
    this.#waiters.delete(wake);
    signal.removeEventListener('abort', wake);
    cancel();
  }
}
