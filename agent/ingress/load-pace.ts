import type { Clock } from '#proto/base/clock.ts';

/** The pause after a load, in which changes gather for the next one. */
const GATHER_MS = 300;
/** A failed load may take seconds and pause HAProxy's ports, so the time until the next one doubles up to this limit. */
const RETRY_MS_MAX = 30_000;
const RETRY_MS_FIRST = 500;

/** Spaces the starts and reloads of HAProxy. */
export class LoadPace {
  readonly #clock: Clock;
  #endedAtMs = Number.NEGATIVE_INFINITY;
  #failure: { readonly error: unknown; readonly pauseMs: number } | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  gather(signal: AbortSignal): Promise<void> {
    return this.#clock.sleep(Math.max(0, GATHER_MS - this.#sinceMs()), signal);
  }

  /** Runs `load`. Soon after a failure, throws that failure instead. */
  async run(load: () => Promise<void>): Promise<void> {
    if (this.#failure !== undefined && this.#sinceMs() < this.#failure.pauseMs) throw this.#failure.error;
    try {
      await load();
      this.#failure = undefined;
    } catch (error) {
      const pauseMs = this.#failure === undefined ? RETRY_MS_FIRST : this.#failure.pauseMs * 2;
      this.#failure = { error, pauseMs: Math.min(pauseMs, RETRY_MS_MAX) };
      throw error;
    } finally {
      this.#endedAtMs = this.#clock.monotonicMs();
    }
  }

  #sinceMs(): number {
    return this.#clock.monotonicMs() - this.#endedAtMs;
  }
}
