import { NS_PER_MS } from '#proto/base/duration.ts';
import type { Task } from '#proto/types/objects.ts';
import type { RestartPolicy } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { endedAtMs, runningSinceMs } from '#scheduler/slots.ts';

/** Cap on the restart delay of a crash loop, as in Kubernetes. A longer delay in the restart policy still applies. */
const DELAY_MS_MAX = 5 * 60_000;
/** The delay after the second failure in a row if the policy has no delay. */
const DELAY_MS_MIN = 1_000;
/** A task that ran this long counts as started successfully: its failure resets the delay to that of the policy. */
const SUCCESS_MS = 60_000;
/** Fraction by which the delay varies between tasks, so that tasks that failed together do not restart together. */
const JITTER = 0.1;

/**
 * Returns how long the successor of an ended task waits. The policy's delay doubles with each consecutive failure. With
 * `maxAttempts` the restarts are limited anyway, so the delay stays constant, as in Swarm.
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
