import type { Clock } from '#proto/base/clock.ts';
import { SERVICE_ID_LABEL } from '#proto/types/specs.ts';
import type { Containers } from '../../core/engine.ts';
import type { TaskContext } from '../executor.ts';

const POLL_MS = 500;

interface Modules {
  readonly clock: Pick<Clock, 'sleep'>;
  readonly containers: Pick<Containers, 'withLabel'>;
}

/**
 * Waits while a finished step of the task's service runs again after `docker start`. The managers do not know of that run,
 * and it may write to the same bind mounts. It is not stopped, because it may be halfway through a migration.
 */
export async function awaitRepeatedSteps(
  { task }: TaskContext,
  { clock, containers }: Modules,
  signal: AbortSignal,
  explain?: (reason: string | undefined) => void,
): Promise<void> {
  for (let hasWaited = false; ; hasWaited = true) {
    const step = containers
      .withLabel(SERVICE_ID_LABEL, task.serviceId)
      .find(({ isRepeatedStep }) => isRepeatedStep);
    if (step === undefined) return hasWaited ? explain?.(undefined) : undefined;
    explain?.(
      `waits for container ${step.name}, which was started again after its task had ended. To end it, run "docker stop ${step.name}" on its node`,
    );
    await clock.sleep(POLL_MS, signal);
  }
}
