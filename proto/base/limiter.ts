/** Limits the number of tasks that run at the same time. The others wait in order of arrival. */
export class Limiter {
  readonly #max: () => number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  /** `max` may be a function, so that the limit can change while tasks wait. */
  constructor(max: number | (() => number)) {
    this.#max = typeof max === 'number' ? () => max : max;
  }

  get isFull(): boolean {
    return this.#running >= this.#max();
  }

  get running(): number {
    return this.#running;
  }

  async run<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    if (this.isFull) await this.#waitForSlot(signal);
    else this.#running += 1;
    try {
      signal?.throwIfAborted();
      return await work();
    } finally {
      this.#release();
    }
  }

  /** Resolves when a running task ends and its slot passes to this caller. */
  async #waitForSlot(signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    this.#waiting.push(resolve);
    const onAbort = (): void => {
      const at = this.#waiting.indexOf(resolve);
      if (at < 0) return;
      this.#waiting.splice(at, 1);
      reject(signal?.reason);
    };
    signal?.addEventListener('abort', onAbort, { once: true });
    try {
      await promise;
    } finally {
      signal?.removeEventListener('abort', onAbort);
    }
  }

  #release(): void {
    this.#running -= 1;
    while (!this.isFull && this.#waiting.length > 0) {
      this.#running += 1;
      this.#waiting.shift()?.();
    }
  }
}
