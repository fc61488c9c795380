import { LIMITS } from '#proto/base/limits.ts';
import type { StoreView } from '../store/view.ts';

/* When a manager of a large cluster sends fewer and larger messages. */

const MS_PER_NODE = 0.025;
const MS_MAX = 250;

/**
 * Returns how long a manager gathers what its agents need of the leader, after it has asked for others: 0 in small clusters. A
 * request and its log entry cost more than the work for one agent, so thousands of agents must not cause one each.
 */
export function gatheringMs(nodes: number): number {
  return nodes < LIMITS.largeClusterNodesMin ? 0 : Math.min(nodes * MS_PER_NODE, MS_MAX);
}

/** Tasks that the leader has yet to create or to remove, from which it is busy for seconds. */
const MASS_TASKS_MIN = 10_000;

/** Whether so many more tasks will come or go that it pays to gather them for each node. */
export function isMassChange({ services, tasks }: StoreView): boolean {
  let left = 0;
  for (const { id, spec, pendingDelete } of services.all()) {
    const replicas = spec.mode.kind === 'replicated' ? spec.mode.replicas : 0;
    if (pendingDelete) left += tasks.serviceTaskCount(id);
    // A service above the limit, stored by an older release, gets no tasks.
    else if (replicas <= LIMITS.replicasPerServiceMax)
      left += Math.max(0, replicas - tasks.serviceTaskCount(id));
    if (left >= MASS_TASKS_MIN) return true;
  }
  return false;
}
