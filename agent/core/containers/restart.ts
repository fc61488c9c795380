import type { ContainerConfig } from '../image/container-config.ts';
import { signalNumber } from '../linux/processes/signals.ts';
import type { HostConfig } from './container-types.ts';

const FIRST_DELAY_MS = 100;
const DELAY_MS_MAX = 60_000;
/** After a run of at least this length the restart delay begins at its minimum again. */
const GOOD_RUN_MS = 10_000;

/** The `error` in the state of a container that the engine stopped for a shutdown of the machine. */
export const STOPPED_FOR_SHUTDOWN = 'stopped because the machine shuts down';

export type RestartPolicy = NonNullable<HostConfig['RestartPolicy']>;

/** The properties of an exit that decide about a restart. */
export interface ExitFacts {
  readonly exitCode: number;
  /** Number of restarts by the restart policy so far. */
  readonly restartCount: number;
  readonly stoppedByUser: boolean;
}

/** Returns true if the restart policy restarts a container after this exit. */
export function shouldRestart(policy: RestartPolicy | undefined, ended: ExitFacts): boolean {
  if (ended.stoppedByUser) return false;
  switch (policy?.Name) {
    case 'always':
    case 'unless-stopped':
      return true;
    case 'on-failure': {
      const max = policy.MaximumRetryCount ?? 0;
      return ended.exitCode !== 0 && (max === 0 || ended.restartCount < max);
    }
    default:
      return false;
  }
}

/** Returns true if a stopped container is started when the engine starts. */
export function startsWithEngine(
  policy: RestartPolicy | undefined,
  last: ExitFacts & { readonly everStarted: boolean; readonly error?: string },
): boolean {
  if (!last.everStarted) return false;
  if (policy?.Name === 'always') return true;
  // A container that a shutdown interrupted has not finished its work, whatever its exit code is.
  return shouldRestart(policy, last.error === STOPPED_FOR_SHUTDOWN ? { ...last, exitCode: 1 } : last);
}

/** Returns the delay before the next restart. It doubles until a run lasts `GOOD_RUN_MS`. */
export function restartDelayMs(lastDelayMs: number, ranMs: number): number {
  if (lastDelayMs === 0 || ranMs >= GOOD_RUN_MS) return FIRST_DELAY_MS;
  return Math.min(lastDelayMs * 2, DELAY_MS_MAX);
}

/** Returns signal and grace period of `docker stop`, with Docker's defaults. */
export function stopDefaults(config: ContainerConfig): { signal: string; graceMs: number } {
  return {
    signal: config.StopSignal || 'SIGTERM',
    graceMs: (config.StopTimeout ?? 10) * 1000,
  };
}

/**
 * Whether `docker kill` with this signal counts as a stop by the user. Without a stop signal Docker counts every one, so a
 * reload by SIGHUP disables the restart policy there: https://github.com/moby/moby/issues/11065
 */
export function asksToStop({ StopSignal }: ContainerConfig, signal: number): boolean {
  const names = StopSignal ? [StopSignal] : ['SIGTERM', 'SIGINT'];
  return [...names, 'SIGKILL'].some((name) => signalNumber(name) === signal);
}
