import type { NodeId } from '#proto/types/ids.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { NodeCounters } from '#scheduler/node-counters.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../../store/view.ts';
import { boundTasksOf, type MountingTask } from '../bindings.ts';
import { usageWith } from '../promises/usage.ts';
import { nextTasksOf } from './group.ts';

/* Finds tasks that will follow their volumes to a node, so that its memory is not promised twice. */

type Arrival = MountingTask & { readonly nodeId: NodeId };

const RUNNING = { state: TaskState.Running, desired: TaskState.Running } as const;

/** Returns the usage with the estimates of these tasks. That changes the order of nodes, and rules none out. */
export function usageWithArrivals(
  view: StoreView,
  usage: CountedNodes,
  arrivals: readonly Arrival[],
): CountedNodes {
  if (arrivals.length === 0) return usage;
  const counters = new NodeCounters((id, version) => view.revision(id, version));
  // A task with several volumes is listed for each.
  const bySlot = new Map(arrivals.map((task) => [`${task.serviceId} ${task.slot}`, task]));
  for (const task of bySlot.values()) counters.update(undefined, { ...task, ...RUNNING });
  const more = usageWith(usage, (id) => {
    const unreserved = counters.of(id)?.unreserved;
    return unreserved && { tasks: 0, reserved: new Map(), hostPorts: new Map(), unreserved };
  });
  return { ...more, measuredCpus: usage.measuredCpus };
}

/** Returns the tasks whose volumes are moving, or have arrived while the usage lacks their tasks. */
export function movingTasksOf(view: StoreView): Arrival[] {
  if (view.memoryEstimates.size === 0) return [];
  const assigned = new Set(view.tasks.assignedInDraft().map(({ id }) => id));
  return [...view.volumes.all()].flatMap((volume) => {
    const { operation, data } = volume;
    if (operation?.kind === 'move') return at(operation.nodeId, nextTasksOf(view, [volume]));
    const uncounted = boundTasksOf(view, volume).filter(
      (task) =>
        !isAskedToStop(task) &&
        (task.state < TaskState.Assigned ||
          (task.state === TaskState.Assigned && assigned.has(task.task.id))),
    );
    return at(data?.nodeId, uncounted);
  });
}

/**
 * Returns the tasks that the loss of `source` would bring to the standby copies of its other volumes. Only volumes with earlier
 * names count, so that two copies never give way to each other.
 */
export function tasksOfEarlierCopies(view: StoreView, group: readonly Volume[], source: NodeId): Arrival[] {
  if (view.memoryEstimates.size === 0) return [];
  return view.volumes
    .byNode(source)
    .filter(
      ({ id, data, standby }) => standby && data?.nodeId === source && group.every((own) => id < own.id),
    )
    .flatMap((volume) => at(volume.standby?.nodeId, nextTasksOf(view, [volume])));
}

function at(nodeId: NodeId | undefined, tasks: readonly MountingTask[]): Arrival[] {
  return nodeId
    ? tasks.map(({ serviceId, specVersion, slot }) => ({ serviceId, specVersion, slot, nodeId }))
    : [];
}
