import type { Clock } from '#proto/base/clock.ts';
import type { TaskLifecycle } from '#proto/types/lifecycle.ts';
import { FAULT_WORDS } from '#proto/types/states.ts';
import type { Containers } from '../../core/engine.ts';
import { unhealthyReason } from './exit-reason.ts';

/** Only while a container is unhealthy. The limit can change meanwhile, too. */
const POLL_MS = 250;

export interface ContainerHealthModules {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>;
  readonly containers: Pick<Containers, 'summary' | 'waitUntilUnhealthy'>;
  /** Returns the task's present rules; undefined for Swarm's. */
  readonly lifecycle: () => TaskLifecycle | undefined;
}

/** Gives the unhealthy container of a task its time to recover. That time begins again when the daemon restarts. */
export class ContainerHealth {
  readonly #modules: ContainerHealthModules;
  /** Kept for the whole unhealthy period: each new text would cost the managers a write. */
  #failure: string | undefined;

  constructor(modules: ContainerHealthModules) {
    this.#modules = modules;
  }

  /** Why the container is unhealthy, while it is left running. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Resolves with false if a starting container must be stopped; with true once it is not unhealthy. */
  async survivesStart(id: string, changed: () => void, signal: AbortSignal): Promise<boolean> {
    const limitMs = (): number =>
      this.#modules.lifecycle()?.isFirstStart ? Number.POSITIVE_INFINITY : this.#limitMs();
    return await this.#recovers(id, limitMs, changed, signal);
  }

  /** Resolves when a running container has been unhealthy for too long. Calls `changed` when `failure` changes. */
  async lost(id: string, changed: () => void, signal: AbortSignal): Promise<void> {
    const { containers, clock } = this.#modules;
    for (;;) {
      await containers.waitUntilUnhealthy(id, signal);
      if (!(await this.#recovers(id, () => this.#limitMs(), changed, signal))) return;
      // An ended container is unhealthy for good.
      await clock.sleep(POLL_MS, signal);
    }
  }

  /** Reports a container as unhealthy for another reason than its check, until its time is over or it has exited. */
  async outlast(id: string, reason: string, changed: () => void, signal: AbortSignal): Promise<void> {
    const { clock, containers } = this.#modules;
    const sinceMs = clock.monotonicMs();
    while (containers.summary(id).state.Running && clock.monotonicMs() - sinceMs < this.#limitMs()) {
      this.#note(`${FAULT_WORDS.unhealthy}: ${reason}`, changed);
      await clock.sleep(POLL_MS, signal);
    }
  }

  #limitMs(): number {
    const lifecycle = this.#modules.lifecycle();
    return lifecycle === undefined ? 0 : (lifecycle.unhealthyMsMax ?? Number.POSITIVE_INFINITY);
  }

  async #recovers(
    id: string,
    limitMs: () => number,
    changed: () => void,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, containers } = this.#modules;
    const sinceMs = clock.monotonicMs();
    while (this.#isUnhealthy(id)) {
      if (clock.monotonicMs() - sinceMs >= limitMs()) return false;
      this.#note(this.#failure ?? unhealthyReason(containers.summary(id).state.Health), changed);
      await clock.sleep(POLL_MS, signal);
    }
    this.#note(undefined, changed);
    return true;
  }

  #note(failure: string | undefined, changed: () => void): void {
    if (failure === this.#failure) return;
    this.#failure = failure;
    changed();
  }

  /** Also requires `Running`: like Docker, the engine reports every ended container with a health check as unhealthy. */
  #isUnhealthy(id: string): boolean {
    const { Running, Health } = this.#modules.containers.summary(id).state;
    return Running && Health?.Status === 'unhealthy';
  }
}
