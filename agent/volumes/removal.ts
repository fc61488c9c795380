import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { namesOf } from './access.ts';
import type { VolumeDisk } from './disk.ts';

/** The tasks of a service that was just removed may still be stopping. */
const TASKS_END_MS_MAX = 60_000;
const CHECK_EVERY_MS = 250;

interface Modules {
  readonly disk: VolumeDisk;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Performs the operation `remove`: deletes the asides, and the folder unless it has data that the operation spares. */
export async function removeFolders(
  { id: name, data }: AssignedVolume,
  { sparesData, nodeId }: AssignedOperation,
  modules: Modules,
): Promise<void> {
  const { disk, signal } = modules;
  const { asides, hasDriver } = await disk.read(name);
  const isSpared = hasDriver === true || (sparesData === true && data?.nodeId === nodeId);
  if (!isSpared) await untilUnused(name, modules);
  signal.throwIfAborted();
  for (const aside of asides) await disk.removeAside(name, aside);
  if (!isSpared) await disk.remove(name);
}

/** Ignores the containers of ended tasks: they never start again, and stay only for their logs. */
async function untilUnused(name: string, { disk, clock, signal }: Modules): Promise<void> {
  const untilMs = clock.monotonicMs() + TASKS_END_MS_MAX;
  for (;;) {
    const users = disk.containers(name).filter(({ taskId, isRunning }) => isRunning || taskId === undefined);
    if (users.length === 0) return;
    if (users.some(({ taskId }) => taskId === undefined) || clock.monotonicMs() >= untilMs)
      throw new ShoalError(
        'CONFLICT',
        `volume ${name} is in use by these containers: ${namesOf(users)}: remove them first`,
      );
    await clock.sleep(CHECK_EVERY_MS, signal);
  }
}
