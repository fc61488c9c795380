/** The only source of time. Tests pass a virtual clock and run a whole cluster on it. */
export interface Clock {
  /** Milliseconds that never go backwards; for durations and deadlines. */
  monotonicMs(): number;
  /** Milliseconds since the Unix epoch; for timestamps that users see. */
  wallMs(): number;
  /** Resolves after `ms`. If the signal aborts first, cancels the timer and rejects with the signal's reason. */
  sleep(ms: number, signal?: AbortSignal): Promise<void>;
  /** Calls `fire` once after `ms`. The returned function cancels the timer and may be called at any time. */
  timer(ms: number, fire: () => void): () => void;
}

/** Returns the wall-clock time at which the monotonic time was 0. It changes when the clock is set. */
export function monotonicOriginMs(clock: Pick<Clock, 'wallMs' | 'monotonicMs'>): number {
  return clock.wallMs() - clock.monotonicMs();
}

export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  sleep: (ms, signal) => sleepOn(systemClock, ms, signal),
  timer: (ms, fire) => timerInSteps({ timer: nodeTimer }, TIMEOUT_MS_MAX, ms, fire),
};

function nodeTimer(ms: number, fire: () => void): () => void {
  const handle = setTimeout(fire, ms);
  return () => clearTimeout(handle);
}

/** 24.8 days. setTimeout of Node fires after 1 ms if the delay is longer. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

/** Implements `Clock.sleep` with `Clock.timer`. */
export function sleepOn(clock: Pick<Clock, 'timer'>, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(signal.reason);
    const cancel = clock.timer(ms, () => {
      signal?.removeEventListener('abort', onAbort);
      resolve();
    });
    const onAbort = (): void => {
      cancel();
      reject(signal?.reason);
    };
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

const RUNNING_STEP_MS = 250;

/**
 * Like `Clock.timer`, but a stall of this process counts as one short step. Use it for the time limit of another process's
 * response: after a stall, Node fires the timers before it reads the responses that have arrived meanwhile.
 */
export function timerWithoutStalls(clock: Pick<Clock, 'timer'>, ms: number, fire: () => void): () => void {
  return timerInSteps(clock, RUNNING_STEP_MS, ms, fire);
}

/** Measures time in steps of `stepMs`, and calls `onStep` after each. A stall of this process counts as one step. */
export class StopwatchWithoutStalls implements Disposable {
  #elapsedMs = 0;
  #cancel: () => void;

  constructor(clock: Pick<Clock, 'timer'>, stepMs = RUNNING_STEP_MS, onStep?: () => void) {
    const step = (): void => {
      this.#elapsedMs += stepMs;
      this.#cancel = clock.timer(stepMs, step);
      onStep?.();
    };
    this.#cancel = clock.timer(stepMs, step);
  }

  get elapsedMs(): number {
    return this.#elapsedMs;
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}

function timerInSteps(
  clock: Pick<Clock, 'timer'>,
  stepMsMax: number,
  ms: number,
  fire: () => void,
): () => void {
  let cancel: () => void;
  const wait = (leftMs: number): void => {
    const stepMs = Math.min(leftMs, stepMsMax);
    cancel = clock.timer(stepMs, () => (leftMs > stepMs ? wait(leftMs - stepMs) : fire()));
  };
  wait(ms);
  return () => cancel();
}
