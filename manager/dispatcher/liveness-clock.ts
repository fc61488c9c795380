import type { Clock } from '#proto/base/clock.ts';

const TICK_MS = 250;
/** Delay of a timer that is normal on a busy machine. */
const TOLERANCE_MS = 100;

/**
 * A clock that stops while this process does not run: during a long garbage collection, SIGSTOP or a suspended machine. The
 * silence of other nodes is measured with it, so that no node is declared down because this manager was late.
 */
export class LivenessClock implements Disposable {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'timer'>;
  /** This clock's time at the last tick. `#tickedMs` is the system's monotonic time at the same tick. */
  #noticedMs = 0;
  #tickedMs: number;
  #cancel: () => void = () => undefined;

  constructor(clock: Pick<Clock, 'monotonicMs' | 'timer'>) {
    this.#clock = clock;
    this.#tickedMs = clock.monotonicMs();
    this.#schedule();
  }

  /** Milliseconds since this clock was created. */
  nowMs(): number {
    const sinceMs = this.#clock.monotonicMs() - this.#tickedMs;
    return this.#noticedMs + Math.min(sinceMs, TICK_MS + TOLERANCE_MS);
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }

  #schedule(): void {
    this.#cancel = this.#clock.timer(TICK_MS, () => {
      this.#noticedMs = this.nowMs();
      this.#tickedMs = this.#clock.monotonicMs();
      this.#schedule();
    });
  }
}
