import type { Service, Task } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import type { Examination } from '#scheduler/examine.ts';
import type { NodeLoad } from '#scheduler/node-load.ts';
import type { ServiceState } from '../service-state.ts';
import { endedByItself, newestOf, type Slot } from '../slots.ts';

/** Returns why the newest task of a slot is on its node, or what it waits for. */
export function reasonOf(state: ServiceState, slot: Slot, found: Examination): string {
  const task = newestOf(slot);
  const { status, nodeId } = task;
  if (status.state === TaskState.Complete && isJob(state.service.spec.mode)) return 'has completed';
  if (isTerminal(status.state))
    return `${status.error ?? status.message}; the restart policy starts no other task`;
  if (status.state < TaskState.Pending) return status.error ?? 'waits for its addresses';
  if (status.state < TaskState.Assigned)
    return found.fitting.length === 0 ? 'no node fits' : (status.error ?? 'waits for the scheduler');
  const load = nodeId && found.loads.get(nodeId);
  if (!load) return 'its node was removed';
  if (status.state < TaskState.Running) return startReason(slot, task);
  if (state.isGlobal) return 'a global service has a task on each node that fits';
  return placementReason(state.service, load, found.fitting);
}

/** What a task waits for that has a node and does not run yet. */
function startReason(slot: Slot, task: Task): string {
  const { status, desired } = task;
  if (status.state < TaskState.Ready)
    return status.error ?? 'its node prepares it, for example pulls the image';
  if (desired === TaskState.Running) return 'its container starts, or is not healthy yet';
  const nextTry = nextTryOf(task);
  if (nextTry === undefined) return 'starts when the task before it has stopped';
  const ended = slot.tasks.findLast((other) => other !== task && endedByItself(other));
  return ended === undefined ? nextTry : `${ended.status.error ?? ended.status.message}; ${nextTry}`;
}

/** Says when a task starts that waits for its restart delay. Clients of Docker show the first 30 characters. */
export function nextTryOf({ desired, startAfterMs }: Task): string | undefined {
  if (desired !== TaskState.Ready || startAfterMs === undefined) return undefined;
  const [date, time] = new Date(startAfterMs).toISOString().split(/[T.]/);
  return `next try at ${time} UTC, ${date}`;
}

/** The scheduler prefers the node with the fewest tasks of the service. */
function placementReason({ spec }: Service, load: NodeLoad, fitting: readonly NodeLoad[]): string {
  const others = fitting.filter((other) => other !== load).map((other) => other.serviceTasks);
  if (others.length === 0) return 'fits, and no other node can take the task now';
  const preferences = spec.task.placement?.preferences ?? [];
  if (preferences.length > 0) return `fits; tasks are spread over ${preferences.join(', then ')}`;
  const own = load.serviceTasks;
  const fewest = Math.min(...others);
  const counts = `${own} of the tasks here, ${rangeOf(fewest, Math.max(...others))} on each other node that fits`;
  if (own - fewest < 2) return `fits; tasks are spread evenly: ${counts}`;
  return `fits; ${counts}. Running tasks stay where they are: shoal service rebalance ${spec.name} spreads them again`;
}

function rangeOf(low: number, high: number): string {
  return low === high ? String(low) : `${low} to ${high}`;
}
