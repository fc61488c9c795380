import type { Clock } from '#proto/base/clock.ts';

/** Enough for the first packets of all nodes of a large cluster after a start. */
const DERIVATIONS_MAX = 2_000;
const DERIVATIONS_PER_MS = 1;

/**
 * Rate-limits key derivation for unknown sessions: a derivation takes about 20 µs, and anyone who can spoof a node's address
 * can invent sessions. At the limit, a genuine new session is only delayed, because each of its packets retries.
 */
export class DerivationLimit {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #left = DERIVATIONS_MAX;
  #countedAtMs: number;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
    this.#countedAtMs = clock.monotonicMs();
  }

  /** Returns whether a key may be derived now. */
  take(): boolean {
    const nowMs = this.#clock.monotonicMs();
    this.#left = Math.min(DERIVATIONS_MAX, this.#left + (nowMs - this.#countedAtMs) * DERIVATIONS_PER_MS);
    this.#countedAtMs = nowMs;
    if (this.#left < 1) return false;
    this.#left--;
    return true;
  }
}
