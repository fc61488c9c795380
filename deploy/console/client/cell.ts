import { useLayoutEffect, useState } from 'preact/hooks';

/** A value that several components show. */
export class Cell<T> {
  #value: T;
  readonly #listeners = new Set<() => void>();

  constructor(value: T) {
    this.#value = value;
  }

  get value(): T {
    return this.#value;
  }

  set(value: T): void {
    if (Object.is(value, this.#value)) return;
    this.#value = value;
    for (const listener of [...this.#listeners]) listener();
  }

  /** Returns the function that ends the subscription. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}

/** Returns the cell's value, and renders the component again when it changes. */
export function useCell<T>(cell: Cell<T>): T {
  const [, show] = useState(() => cell.value);
  useLayoutEffect(() => {
    const update = (): void => show(() => cell.value);
    update();
    return cell.subscribe(update);
  }, [cell]);
  return cell.value;
}
