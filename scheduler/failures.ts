import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Revision } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { ClusterFacts } from './cluster-facts.ts';
import { endedAtMs } from './slots.ts';

/** For this long, a failed task counts against its node. */
const FAILURE_MEMORY_MS = 5 * 60_000;

/** If a revision has recently failed this many times on a node, other nodes are preferred. */
export const FAILURES_MIN = 5;

/** For each node, the number of recently failed tasks of the revision that is being placed. */
export type Failures = ReadonlyMap<NodeId, number>;

export function failedRecently(task: LazyTask, nowMs: number): boolean {
  const failed = task.state === TaskState.Failed || task.state === TaskState.Rejected;
  return failed && endedAtMs(task.task) > nowMs - FAILURE_MEMORY_MS;
}

/** Counts the failed tasks of each node; undefined if there are none. */
export function countFailuresByNode(failed: readonly LazyTask[]): Failures | undefined {
  const counts = new Map<NodeId, number>();
  for (const { nodeId } of failed)
    if (nodeId !== undefined) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return counts.size === 0 ? undefined : counts;
}

export function countRejectionsByNode(failed: readonly LazyTask[]): Failures | undefined {
  return countFailuresByNode(failed.filter(({ state }) => state === TaskState.Rejected));
}

/** Returns the nodes that placement tries last for a revision, because of its recent failures. */
export function nodesTriedLast(
  { tasks }: ClusterFacts,
  { serviceId, specVersion }: Pick<Revision, 'serviceId' | 'specVersion'>,
  nowMs: number,
): NodeId[] {
  const failed = tasks
    .lazyByService(serviceId)
    .filter((task) => task.specVersion === specVersion && failedRecently(task, nowMs));
  const rejections = countRejectionsByNode(failed);
  return [...(countFailuresByNode(failed) ?? [])]
    .filter(([nodeId, count]) => count >= FAILURES_MIN || rejections?.has(nodeId))
    .map(([nodeId]) => nodeId);
}
