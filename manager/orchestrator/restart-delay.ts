import { NS_PER_MS } from '#proto/base/duration.ts';
import type { Task } from '#proto/types/objects.ts';
import type { RestartPolicy } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { endedAtMs, runningSinceMs } from '#scheduler/slots.ts';

/** The longest delay between tasks that fail again and again, as in Kubernetes, unless the policy has a longer one. */
const DELAY_MS_MAX = 5 * 60_000;
/** The delay after the second failure in a row if the policy has no delay. */
const DELAY_MS_MIN = 1_000;
/** A task that ran for this long had started successfully, so the delay after its failure is the shortest again. */
const SUCCESS_MS = 60_000;
/** The share of the delay that differs between tasks, so that those that failed together do not start together. */
const JITTER = 0.1;

/**
 * Returns how long the successor of an ended task waits. The delay of the policy doubles with each failure in a row. A
 * policy with `maxAttempts` ends the failures by itself, so its delay stays as in Swarm.
 */
export function restartDelayMs(ended: Task, { delayNs, maxAttempts }: Required<RestartPolicy>): number {
  const policyMs = delayNs / NS_PER_MS;
  if (maxAttempts > 0 || !hasFailedAgain(ended)) return policyMs;
  const lastMs = Math.max(0, (ended.startAfterMs ?? 0) - ended.createdAtMs);
  const nextMs = Math.min(DELAY_MS_MAX, Math.max(DELAY_MS_MIN, 2 * lastMs));
  return Math.max(policyMs, nextMs * (1 - JITTER * fractionOf(ended.id)));
}

function hasFailedAgain(ended: Task): boolean {
  const { state } = ended.status;
  const hasFailed = state === TaskState.Failed || state === TaskState.Rejected;
  const ranMs = endedAtMs(ended) - (runningSinceMs(ended) ?? endedAtMs(ended));
  return hasFailed && (ended.attempt ?? 0) > 0 && ranMs < SUCCESS_MS;
}

/** Returns a number from 0 to 1 that differs between tasks and is the same on every manager. */
function fractionOf(id: string): number {
  let hash = 0;
  for (const char of id) hash = (hash * 31 + char.charCodeAt(0)) % 1_009;
  return hash / 1_009;
}
