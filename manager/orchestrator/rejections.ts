import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { barringConditions } from '#scheduler/conditions.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import type { ServiceState } from './service-state.ts';
import { endedByItself, isAccepting, type Slot } from './slots.ts';
import { boundVolumesOf } from './volumes/bindings.ts';
import { isUnusedAndRejected } from './volumes/unused.ts';

/* A node may reject a task for a local reason, such as a missing directory. Another node is then tried at once. */

/** Nodes that a slot tries without a delay. If that many reject its task, the cause is probably in the service. */
const TRIES_MAX = 5;

/**
 * Returns the newest tasks of a slot that were rejected since a task last ran in it. The reaper keeps them even beyond the
 * task history limit, because they are the only record of which nodes were tried.
 */
export function rejectionsOf({ key, tasks }: Slot): readonly Task[] {
  if (typeof key !== 'number') return [];
  const newest = tasks.at(-1) as Task;
  const since = tasks.slice(tasks.findLastIndex(wasStarted) + 1);
  return since
    .filter((task) => isRejected(task) && task.specVersion === newest.specVersion)
    .slice(-TRIES_MAX);
}

/** Whether the newest task of a slot was rejected and an untried node exists, so that the restart needs no delay. */
export function triesAnotherNode(state: ServiceState, slot: Slot, ended: Task): boolean {
  const rejections = rejectionsOf(slot);
  const tried = new Set(rejections.map(({ nodeId }) => nodeId));
  // If a node was tried twice, the scheduler has found no other node.
  if (!isRejected(ended) || tried.size === 0 || tried.size < rejections.length || tried.size === TRIES_MAX)
    return false;
  const { view } = state;
  if (boundVolumesOf(view, ended).some((row) => row.data?.state !== 'new' && !isUnusedAndRejected(view, row)))
    return false;
  for (const node of view.nodes.all()) {
    const isOpen = !tried.has(node.id) && isAccepting(node) && barringConditions(node).length === 0;
    if (isOpen && state.suits(node, ended.specVersion)) return true;
  }
  return false;
}

function isRejected({ status }: Task): boolean {
  return status.state === TaskState.Rejected;
}

function wasStarted(task: Task): boolean {
  return runningSinceMs(task) !== undefined || (endedByItself(task) && !isRejected(task));
}
