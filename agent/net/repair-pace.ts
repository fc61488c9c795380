const FIRST_DELAY_MS = 500;

/**
 * Decides when to repair: the first time at once, then with exponential backoff. Otherwise two programs that undo each
 * other's changes would keep a CPU busy.
 */
export class RepairPace {
  #lastMs = -Infinity;
  #delayMs = FIRST_DELAY_MS;

  /** Whether the latest repair is the first after a quiet period. */
  get isFirst(): boolean {
    return this.#delayMs === FIRST_DELAY_MS;
  }

  /** Returns whether a repair may run now, and if so records it. `delayMsMax` caps the delay between repairs. */
  take(nowMs: number, delayMsMax: number): boolean {
    const sinceMs = nowMs - this.#lastMs;
    if (sinceMs < Math.min(this.#delayMs, delayMsMax)) return false;
    // A quiet period of four delays resets the backoff. Without the cap, a long conflict would make that period huge.
    this.#delayMs = sinceMs > 4 * this.#delayMs ? FIRST_DELAY_MS : Math.min(2 * this.#delayMs, delayMsMax);
    this.#lastMs = nowMs;
    return true;
  }
}
