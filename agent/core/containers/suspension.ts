import type { Cgroup } from '../linux/cgroups/cgroup.ts';
import { guardThaw } from '../linux/cgroups/thaw-guard.ts';
import type { Container } from './container.ts';

/**
 * Suspends the container's processes until the result is disposed of. If several operations suspend them at the same
 * time, they continue after the last one; they stay suspended if a user has paused the container. Has no effect on a
 * container whose processes have ended.
 */
export async function suspend(
  container: Pick<Container, 'suspensions' | 'timesSuspended' | 'run' | 'setRun'>,
  group: Pick<Cgroup, 'freeze' | 'thaw'>,
): Promise<Disposable> {
  const resume = (): void => {
    container.suspensions -= 1;
    if (container.suspensions === 0 && container.run.status !== 'paused') group.thaw();
    // Wakes the commands that wait for their start.
    container.setRun(container.run);
  };
  container.suspensions += 1;
  container.timesSuspended += 1;
  try {
    await group.freeze();
  } catch (error) {
    resume();
    throw error;
  }
  return { [Symbol.dispose]: resume };
}

/** The daemon resumes the containers at its own limit. The guard acts this much later. */
const GUARD_SLACK_MS = 1_000;

/** Suspends containers together. They continue after about `msMax`, also if the daemon is killed or hangs. */
export async function suspendAll(
  containers: readonly Container[],
  groupOf: (container: Container) => Cgroup,
  msMax: number,
): Promise<Disposable & { hasHeld(): boolean }> {
  using stack = new DisposableStack();
  const running = containers.filter(({ run }) => run.status === 'running');
  if (running.length > 0) stack.use(guardThaw(running.map(groupOf), msMax + GUARD_SLACK_MS));
  const started = containers.filter(({ hasProcess }) => hasProcess);
  const results = await Promise.allSettled(
    started.map(async (container) => stack.use(await suspend(container, groupOf(container)))),
  );
  for (const result of results) if (result.status === 'rejected') throw result.reason;
  const suspended = stack.move();
  return {
    hasHeld: () => started.every((container) => groupOf(container).isFrozen()),
    [Symbol.dispose]: () => suspended.dispose(),
  };
}
