import type { Clock } from '#proto/base/clock.ts';

/** The longest burst, and the longest wait for one slice. */
const SLICE_MS = 100;

interface Modules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly signal: AbortSignal;
}

/** Slows a stream down to a number of bytes per second; does nothing without that number. */
export class RateLimit {
  readonly #bytesPerMs: number;
  readonly #modules: Modules;
  /** When the bytes so far will have taken their time. */
  #dueMs: number;

  constructor(bytesPerSecondMax: number | undefined, modules: Modules) {
    this.#bytesPerMs = (bytesPerSecondMax || Number.POSITIVE_INFINITY) / 1000;
    this.#modules = modules;
    this.#dueMs = modules.clock.monotonicMs();
  }

  /** Cuts data into slices, so that a low rate does not look like a stall. */
  *slices(data: Uint8Array): Generator<Uint8Array, void, undefined> {
    const length = Math.ceil(this.#bytesPerMs * SLICE_MS);
    for (let at = 0; at < data.length; at += length) yield data.subarray(at, at + length);
  }

  /** Counts bytes that have passed, and waits until more may follow. */
  async spend(bytes: number): Promise<void> {
    const { clock, signal } = this.#modules;
    const nowMs = clock.monotonicMs();
    this.#dueMs = Math.max(this.#dueMs, nowMs - SLICE_MS) + bytes / this.#bytesPerMs;
    if (this.#dueMs > nowMs) await clock.sleep(this.#dueMs - nowMs, signal);
  }
}
