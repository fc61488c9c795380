/**
 * Runs a task once for all concurrent callers with the same key; the later callers wait for the first. If the first
 * caller's task fails, the next waiting caller runs its own.
 */
export class SingleFlight<T> {
  readonly #running = new Map<string, Promise<T>>();

  /**
   * `existing` returns the existing result, if any. It is called before each attempt and after another caller's task has
   * ended.
   */
  async run(
    key: string,
    signal: AbortSignal | undefined,
    existing: () => T | undefined,
    make: () => Promise<T>,
  ): Promise<T> {
    for (;;) {
      signal?.throwIfAborted();
      const done = existing();
      if (done !== undefined) return done;
      const other = this.#running.get(key);
      if (!other) break;
      await settledOrAborted(other, signal);
    }
    const work = make().finally(() => this.#running.delete(key));
    this.#running.set(key, work);
    return await work;
  }
}

async function settledOrAborted(work: Promise<unknown>, signal: AbortSignal | undefined): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const done = (): void => resolve();
  work.then(done, done);
  signal?.addEventListener('abort', done, { once: true });
  await promise;
  signal?.removeEventListener('abort', done);
}

/**
 * Returns a function that calls `open` once and returns the same result afterwards. After a failure, the next call
 * tries again.
 */
export function once<T>(open: () => Promise<T>): () => Promise<T> {
  let opened: Promise<T> | undefined;
  return () => {
    opened ??= open().catch((error: unknown) => {
      opened = undefined;
      throw error;
    });
    return opened;
  };
}
