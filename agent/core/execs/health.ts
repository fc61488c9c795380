import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Container } from '../containers/container.ts';
import { emitContainer } from '../containers/container-events.ts';
import type { EventBus } from '../events.ts';
import type { Execs } from './execs.ts';
import {
  type HealthCheck,
  type HealthResult,
  healthCheckOf,
  nextCheckMs,
  nextHealth,
  STARTING,
} from './health-state.ts';
import { probeContainer } from './probes.ts';

const EARLY_EVERY_MS = 1_000;

interface Modules {
  readonly clock: Clock;
  readonly events: EventBus;
  readonly log: Log;
  readonly execs: Pick<Execs, 'runToEnd'>;
}

/**
 * Runs the health check of a container periodically. Returns a function that stops the checks, or undefined if the
 * container has no health check.
 */
export function watchHealth(container: Container, modules: Modules): (() => void) | undefined {
  const { config, startedAtMs } = {
    config: container.spec.config,
    startedAtMs: Date.parse(container.run.startedAt),
  };
  const check = healthCheckOf(config.Healthcheck, config.Shell);
  if (check === undefined) return undefined;
  const { health } = container.run;
  // A result from before a restart of the daemon is out of date. A task keeps it, or it would lose its requests.
  const isOutdated = health !== undefined && health.Status !== 'starting' && !config.Labels?.[TASK_LABEL];
  if (health === undefined || isOutdated)
    container.noteRun({ health: { ...STARTING, Log: health?.Log ?? [] } });
  const ending = new AbortController();
  const watch = new HealthMonitor(container, check, startedAtMs, modules, ending.signal);
  watch.scheduleCheck();
  if (container.spec.extras?.replacesHealthy || health?.Status === 'healthy')
    watch.checkEarly().catch(() => undefined);
  return () => ending.abort(new Error('the container has ended'));
}

class HealthMonitor {
  readonly #container: Container;
  readonly #check: HealthCheck;
  /** Monotonic, so that a step of the clock does not change the start period. */
  readonly #startedAtMs: number;
  readonly #modules: Modules;
  readonly #signal: AbortSignal;

  constructor(
    container: Container,
    check: HealthCheck,
    startedAtMs: number,
    modules: Modules,
    signal: AbortSignal,
  ) {
    this.#container = container;
    this.#check = check;
    this.#startedAtMs = modules.clock.monotonicMs() - Math.max(0, modules.clock.wallMs() - startedAtMs);
    this.#modules = modules;
    this.#signal = signal;
  }

  get #sinceStartMs(): number {
    return this.#modules.clock.monotonicMs() - this.#startedAtMs;
  }

  scheduleCheck(): void {
    const delayMs = nextCheckMs(this.#container.run.health ?? STARTING, this.#check, this.#sinceStartMs);
    const cancel = this.#modules.clock.timer(delayMs, () => {
      this.#signal.removeEventListener('abort', cancel);
      this.#runCheck().catch((err: unknown) => {
        const { id: container } = this.#container;
        this.#modules.log.warn('cannot record the result of a health check, retrying', { container, err });
        this.scheduleCheck();
      });
    });
    this.#signal.addEventListener('abort', cancel, { once: true });
  }

  /** Finds the first success sooner than the interval would. Failures of these checks do not count. */
  async checkEarly(): Promise<void> {
    const isStarting = (): boolean =>
      this.#container.run.health?.Status === 'starting' && !this.#signal.aborted;
    while (isStarting()) {
      await this.#modules.clock.sleep(EARLY_EVERY_MS, this.#signal);
      const result = isStarting() ? await this.#probe() : undefined;
      if (result?.ExitCode === 0 && isStarting()) this.#storeResult(result);
    }
  }

  async #runCheck(): Promise<void> {
    const result = await this.#probe();
    if (this.#signal.aborted || !this.#container.hasProcess) return;
    if (result) this.#storeResult(result);
    this.scheduleCheck();
  }

  #probe(): Promise<HealthResult | undefined> {
    return probeContainer(this.#container, this.#check, this.#signal, this.#modules);
  }

  #storeResult(result: HealthResult): void {
    const before = this.#container.run.health ?? STARTING;
    const health = nextHealth(before, result, this.#check, this.#sinceStartMs);
    this.#container.noteRun({ health });
    if (health.Status !== before.Status)
      emitContainer(this.#modules.events, this.#container, `health_status: ${health.Status}`);
  }
}
