import { ShoalError } from './errors.ts';

export interface MutexOpts {
  /** Calls that may be queued or running at the same time; without a limit by default. */
  readonly callsMax?: number;
}

/** Mutual exclusion: runs one function at a time, in the order of the calls. */
export class Mutex {
  readonly #callsMax: number;
  #last: Promise<unknown> = Promise.resolve();
  #calls = 0;

  constructor({ callsMax = Number.POSITIVE_INFINITY }: MutexOpts = {}) {
    this.#callsMax = callsMax;
  }

  /** Runs `step` after all earlier calls have ended. Throws UNAVAILABLE when `callsMax` is reached. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    if (this.#calls >= this.#callsMax)
      throw new ShoalError('UNAVAILABLE', `too many changes are waiting (${this.#calls}): try again later`);
    this.#calls++;
    const result = this.#last.then(step);
    this.#last = result.catch(() => undefined);
    try {
      return await result;
    } finally {
      this.#calls--;
    }
  }
}

/** One mutex for each key, which exists only while it is in use. */
export class KeyedMutex {
  /** For each key, a promise that resolves when its newest call has ended. */
  readonly #last = new Map<string, Promise<unknown>>();

  /** Runs `step` after all earlier calls with this key have ended. */
  async run<T>(key: string, step: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(step);
    const ended = result.catch(() => undefined);
    this.#last.set(key, ended);
    await ended;
    if (this.#last.get(key) === ended) this.#last.delete(key);
    return await result;
  }

  /** Resolves when all calls that were made so far have ended. */
  async idle(): Promise<void> {
    await Promise.all(this.#last.values());
  }
}
