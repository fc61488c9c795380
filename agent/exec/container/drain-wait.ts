import { LIMITS } from '#proto/base/limits.ts';
import type { InboundConnections } from '../../core/linux/net/procnet.ts';

const POLL_MS_MIN = 20;
const POLL_MS_MAX = 1_000;

/**
 * Decides how long a draining task waits for its open connections to close. Idle connections are cut after drainMsMax.
 * While connections keep closing or received data is unread, the program counts as busy and gets up to drainBusyMsMax. A
 * drain time set on the service replaces both limits.
 */
export class DrainWait {
  readonly #startMs: number;
  #idleUntilMs: number;
  #before: InboundConnections = { open: Number.POSITIVE_INFINITY, unread: 0 };

  constructor(nowMs: number) {
    this.#startMs = nowMs;
    this.#idleUntilMs = nowMs + LIMITS.drainMsMax;
  }

  /** Records the present connections. Returns false when the task may stop. */
  goesOn(now: InboundConnections, nowMs: number, limitMs?: number): boolean {
    // A request sent before the task left load balancing may still be in a kernel's queue, so poll at least twice.
    const isFirstLook = this.#before.open === Number.POSITIVE_INFINITY;
    // Data unread in two successive polls means that the program is busy: an idle one reads it in between.
    const isWorking = now.open < this.#before.open || (now.unread > 0 && this.#before.unread > 0);
    if (isWorking) this.#idleUntilMs = nowMs + LIMITS.drainMsMax;
    this.#before = now;
    const endMs = this.#startMs + (limitMs ?? LIMITS.drainBusyMsMax);
    const untilMs = limitMs === undefined ? Math.min(this.#idleUntilMs, endMs) : endMs;
    return (isFirstLook || now.open > 0) && nowMs < untilMs;
  }

  /** Returns the time until the next poll: 2 % of the time waited so far, so that long waits cost little. */
  pauseMs(nowMs: number): number {
    return Math.min(Math.max((nowMs - this.#startMs) / 50, POLL_MS_MIN), POLL_MS_MAX);
  }
}
