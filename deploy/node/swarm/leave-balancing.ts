import type { Worker } from '#agent/worker/worker.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';

/** Without a leader, the managers cannot tell the other nodes. */
const NOTICE_MS_MAX = 5_000;
/** The other nodes get the change at the same time as this one, and need a moment to apply it. */
const APPLY_MS = 1_000;
const POLL_MS = 50;

export interface LeavingModules {
  readonly assigned: () => NodeAssignments;
  readonly worker: Pick<Worker, 'drainAll'>;
  readonly clock: Clock;
}

/** Resolves when the tasks of a node that has reported ShuttingDown get no more requests, and have answered the last ones. */
export async function leaveBalancing({ assigned, worker, clock }: LeavingModules): Promise<void> {
  const own = (): boolean[] => {
    const { self, endpoints } = assigned();
    return [...endpoints.values()]
      .filter(({ nodeId, serviceId }) => nodeId === self.nodeId && serviceId)
      .map(({ active }) => active);
  };
  if (own().length === 0 || assigned().peers.size === 0) return;
  const untilMs = clock.monotonicMs() + NOTICE_MS_MAX;
  while (own().includes(true) && clock.monotonicMs() < untilMs) await clock.sleep(POLL_MS);
  await clock.sleep(APPLY_MS);
  await worker.drainAll();
}
