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

/**
 * Maps items in their order, with at most `max` calls of `work` at a time. After a failure, it begins no further call, and throws
 * when the others have ended.
 */
export async function mapLimited<T, R>(
  items: readonly T[],
  max: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  const failures: unknown[] = [];
  let next = 0;
  const runLane = async (): Promise<void> => {
    while (next < items.length && failures.length === 0) {
      const at = next++;
      try {
        results[at] = await work(items[at] as T);
      } catch (error) {
        failures.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: Math.min(max, items.length) }, runLane));
  if (failures.length > 0) throw failures[0];
  return results;
}
