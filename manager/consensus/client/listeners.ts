/** Callbacks for one event, called in the order in which they were added. */
export class Listeners<T> {
  /** Each listener is wrapped in an object, so that a function that is added twice is called twice. */
  readonly #listeners = new Set<{ readonly listener: (value: T) => void }>();

  /** The returned function removes the listener. */
  add(listener: (value: T) => void): () => void {
    const entry = { listener };
    this.#listeners.add(entry);
    return () => void this.#listeners.delete(entry);
  }

  notify(value: T): void {
    for (const { listener } of [...this.#listeners]) listener(value);
  }
}
