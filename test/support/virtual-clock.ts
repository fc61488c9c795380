import { type Clock, sleepOn } from '#proto/base/clock.ts';

interface Timer {
  readonly atMs: number;
  readonly serial: number;
  readonly fire: () => void;
}

/** A clock that only advances when a test calls `advance`, so that no test waits for real time. */
export class VirtualClock implements Clock {
  /** How many timers have fired. */
  fired = 0;
  #nowMs = 0;
  #serial = 0;
  readonly #startedAtMs: number;
  readonly #timers = new Set<Timer>();

  constructor(startedAtMs = 1_700_000_000_000) {
    this.#startedAtMs = startedAtMs;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  wallMs(): number {
    return this.#startedAtMs + this.#nowMs;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return sleepOn(this, ms, signal);
  }

  timer(ms: number, fire: () => void): () => void {
    const timer = { atMs: this.#nowMs + Math.max(0, ms), serial: this.#serial++, fire };
    this.#timers.add(timer);
    return () => void this.#timers.delete(timer);
  }

  /** Advances the time by `ms`. Fires due timers in order and waits for pending promises after each. */
  async advance(ms: number): Promise<void> {
    const untilMs = this.#nowMs + ms;
    await settlePromises();
    for (let next = this.#next(untilMs); next !== undefined; next = this.#next(untilMs)) {
      this.#timers.delete(next);
      this.#nowMs = Math.max(this.#nowMs, next.atMs);
      this.fired += 1;
      next.fire();
      await settlePromises();
    }
    this.#nowMs = untilMs;
  }

  /** Lets `ms` pass as for a stopped process: the timers that became due fire only at the end. */
  async stall(ms: number): Promise<void> {
    await settlePromises();
    this.#nowMs += ms;
    await this.advance(0);
  }

  #next(untilMs: number): Timer | undefined {
    return [...this.#timers]
      .filter((timer) => timer.atMs <= untilMs)
      .sort((a, b) => a.atMs - b.atMs || a.serial - b.serial)[0];
  }
}

/** Waits until all pending promises and the callbacks that they schedule have run. */
export function settlePromises(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
