import type { Clock } from '#proto/base/clock.ts';
import { LIMITS } from '#proto/base/limits.ts';

/**
 * The clock for the times in the store's rows and for the delays of controllers. It shows the machine's time, but
 * ignores a step of the machine's clock until the leader has shifted the stored times by the same amount
 * (`manager/leader/clock-steps.ts`). A follower keeps the leader's time.
 */
export class StoreClock implements Clock {
  readonly #machine: Clock;
  /** The machine's time when this manager started. */
  readonly startedAtMs: number;
  /** Wall-clock minus monotonic time of the machine at the last reading. */
  #originMs: number;
  #machineAheadMs = 0;

  constructor(machine: Clock) {
    this.#machine = machine;
    this.startedAtMs = machine.wallMs();
    this.#originMs = this.startedAtMs - machine.monotonicMs();
  }

  monotonicMs(): number {
    return this.#machine.monotonicMs();
  }

  wallMs(): number {
    return this.#machineMs() - this.#machineAheadMs;
  }

  sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return this.#machine.sleep(ms, signal);
  }

  timer(ms: number, fire: () => void): () => void {
    return this.#machine.timer(ms, fire);
  }

  /** Adopts the leader's time. `askedAtMs` (monotonic) is when it was requested; a slow answer is ignored. */
  follow(leaderMs: number, askedAtMs: number): void {
    if (this.monotonicMs() - askedAtMs > LIMITS.clockStepMsMin / 2) return;
    const aheadMs = Math.round(this.#machineMs() - leaderMs);
    this.#machineAheadMs = Math.abs(aheadMs) < LIMITS.clockStepMsMin ? 0 : aheadMs;
  }

  /** Resets this clock to the machine's time. Returns the size of the jump in milliseconds; negative if it is backwards. */
  takeMachineTime(): number {
    this.#machineMs();
    const stepMs = this.#machineAheadMs;
    this.#machineAheadMs = 0;
    return stepMs;
  }

  #machineMs(): number {
    const beforeMs = this.#machine.monotonicMs();
    const nowMs = this.#machine.wallMs();
    // The process was paused between the two readings, so a step cannot be detected.
    if (this.#machine.monotonicMs() - beforeMs > LIMITS.clockStepMsMin / 2) return nowMs;
    const stepMs = Math.round(nowMs - beforeMs - this.#originMs);
    this.#originMs = nowMs - beforeMs;
    if (Math.abs(stepMs) >= LIMITS.clockStepMsMin) this.#machineAheadMs += stepMs;
    return nowMs;
  }
}
