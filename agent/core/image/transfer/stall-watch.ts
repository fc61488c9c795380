import type { Clock } from '#proto/base/clock.ts';
import type { Progress } from '../progress.ts';

/** Called with the reason when a pull stalls, and with undefined when it makes progress again. */
export type Explain = (reason: string | undefined) => void;

export interface StallWatchModules {
  readonly clock: Pick<Clock, 'timer'>;
  readonly explain: Explain;
  /** Returns what the pull waits for. */
  readonly cause: () => string;
}

const STALL_MS = 10_000;

/** Reports why a pull is stalled: at each failed attempt, and after `STALL_MS` without progress. */
export class StallWatch implements Disposable {
  readonly #image: string;
  readonly #modules: StallWatchModules;
  #cancel: () => void;
  #isExplained = false;

  constructor(image: string, modules: StallWatchModules) {
    this.#image = image;
    this.#modules = modules;
    this.#cancel = this.#startTimer();
  }

  note({ failure, current }: Progress): void {
    this.#cancel();
    this.#cancel = this.#startTimer();
    if (failure !== undefined) this.#explain(failure);
    else if (this.#isExplained && current !== undefined) {
      this.#isExplained = false;
      this.#modules.explain(undefined);
    }
  }

  #startTimer(): () => void {
    return this.#modules.clock.timer(STALL_MS, () =>
      this.#explain(`no progress for ${STALL_MS / 1000} s: ${this.#modules.cause()}`),
    );
  }

  #explain(reason: string): void {
    this.#isExplained = true;
    this.#modules.explain(`still pulling ${this.#image}: ${reason}`);
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}
