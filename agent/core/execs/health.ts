import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Container } from '../containers/container.ts';
import { emitContainer } from '../containers/container-events.ts';
import { timestamp } from '../containers/record.ts';
import { goDuration } from '../durations.ts';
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

const OUTPUT_BYTES_MAX = 4096;
const TIMED_OUT = -1;
/** How much longer than its timeout the start of a command may take. Docker allows this time, too. */
const START_SLACK_MS = 30_000;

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
  if (container.run.health === undefined) container.noteRun({ health: STARTING });
  const ending = new AbortController();
  const watch = new HealthMonitor(container, check, startedAtMs, modules, ending.signal);
  watch.scheduleCheck();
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

  async #runCheck(): Promise<void> {
    const paused = this.#container.run.status === 'paused';
    const result = paused ? undefined : await this.#probe();
    if (this.#signal.aborted || !this.#container.hasProcess) return;
    if (result) this.#storeResult(result);
    this.scheduleCheck();
  }

  async #probe(): Promise<HealthResult> {
    const { clock, execs } = this.#modules;
    const { command, timeoutMs } = this.#check;
    const Start = timestamp(clock.wallMs());
    const timeout = new AbortController();
    const exceeded = `Health check exceeded timeout (${goDuration(timeoutMs)})`;
    const abortAfter = (ms: number): (() => void) =>
      clock.timer(ms, () => timeout.abort(new Error(exceeded)));
    let cancel = abortAfter(timeoutMs + START_SLACK_MS);
    // As in Docker, the timeout begins when the command runs: on a busy machine its start alone can take longer.
    const onStart = (): void => {
      cancel();
      cancel = abortAfter(timeoutMs);
    };
    try {
      const signal = AbortSignal.any([timeout.signal, this.#signal]);
      const { exitCode, output } = await execs.runToEnd(this.#container, command, OUTPUT_BYTES_MAX, signal, {
        onStart,
      });
      const End = timestamp(clock.wallMs());
      if (!timeout.signal.aborted) return { Start, End, ExitCode: exitCode, Output: output };
      return {
        Start,
        End,
        ExitCode: TIMED_OUT,
        Output: output === '' ? exceeded : `${exceeded}: ${output}`,
      };
    } catch (error) {
      return { Start, End: timestamp(clock.wallMs()), ExitCode: TIMED_OUT, Output: messageOf(error) };
    } finally {
      cancel();
    }
  }

  #storeResult(result: HealthResult): void {
    const before = this.#container.run.health ?? STARTING;
    const health = nextHealth(before, result, this.#check, this.#sinceStartMs);
    this.#container.noteRun({ health });
    if (health.Status !== before.Status)
      emitContainer(this.#modules.events, this.#container, `health_status: ${health.Status}`);
  }
}
