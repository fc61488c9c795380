/**
 * Runs `work` without overlapping runs. All calls during a run share the next run, which starts after them and
 * therefore covers everything that happened before each call.
 */
export class Coalescer<T> {
  readonly #work: () => Promise<T>;
  #current: Promise<unknown> = Promise.resolve();
  #next: Promise<T> | undefined;

  constructor(work: () => Promise<T>) {
    this.#work = work;
  }

  run(): Promise<T> {
    this.#next ??= this.#after(this.#current);
    return this.#next;
  }

  /** Resolves when no run is active or waiting. */
  async idle(): Promise<void> {
    while (this.#next !== undefined) await this.#next.catch(() => undefined);
    await this.#current.catch(() => undefined);
  }

  async #after(current: Promise<unknown>): Promise<T> {
    await current.catch(() => undefined);
    this.#next = undefined;
    const running = this.#work();
    this.#current = running;
    return await running;
  }
}
