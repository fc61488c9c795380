import type { Clock } from './clock.ts';

/** Wakes one waiting loop. Any number of `up` calls while the loop is busy cause one wake-up at its next `wait`. */
export class WakeSignal {
  #called = false;
  #resolve: (() => void) | undefined;

  up(): void {
    this.#called = true;
    this.#resolve?.();
  }

  /**
   * Resolves at the next `up`, or at once if `up` was called since the last wait. If `signal` aborts, rejects with its
   * reason. Only one caller may wait.
   */
  async wait(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (!this.#called) await this.#untilCalled(signal);
    this.#called = false;
  }

  /** As `wait`, but resolves after `ms` at the latest. */
  async within(ms: number, clock: Pick<Clock, 'timer'>, signal: AbortSignal): Promise<void> {
    const cancel = clock.timer(ms, () => this.up());
    try {
      await this.wait(signal);
    } finally {
      cancel();
    }
  }

  #untilCalled(signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(signal.reason);
      signal.addEventListener('abort', abort, { once: true });
      this.#resolve = () => {
        signal.removeEventListener('abort', abort);
        this.#resolve = undefined;
        resolve();
      };
    });
  }
}

export function drained(stream: NodeJS.EventEmitter): Promise<void> {
  return new Promise((resolve) => {
    const done = (): void => {
      stream.off('drain', done);
      stream.off('close', done);
      resolve();
    };
    stream.on('drain', done);
    stream.on('close', done);
  });
}

export const LATE = Symbol('late');

/** Returns the result of `work`, or `LATE` if the time passes first. The work itself goes on. */
export function unlessLate<T>(
  work: Promise<T>,
  msMax: number,
  clock: Pick<Clock, 'timer'>,
): Promise<T | typeof LATE> {
  const late = Promise.withResolvers<typeof LATE>();
  const cancel = clock.timer(msMax, () => late.resolve(LATE));
  return Promise.race([work, late.promise]).finally(cancel);
}

/** Resolves when the signal aborts. Aborting `release` removes the listener; the promise then stays pending. */
export function onceAborted(signal: AbortSignal, release?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    signal.addEventListener('abort', () => resolve(), {
      once: true,
      ...(release ? { signal: release } : {}),
    });
  });
}
