import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { boundVolumesOf, mountsOf } from '../../orchestrator/volumes/bindings.ts';
import type { StoreView } from '../../store/view.ts';

/** The search takes time in proportion to the service's tasks, for each of them. */
const TASKS_MAX = 1_000;

/** Tells whether a task that has yet to start takes over from a healthy one. Pure. */
export function predecessorOf(view: StoreView, task: Task): Pick<AssignedTask, 'replacesHealthy'> {
  const count = view.tasks.serviceTaskCount(task.serviceId);
  if (task.status.state >= TaskState.Running || count > TASKS_MAX) return {};
  const replacesHealthy = view.tasks
    .lazyByService(task.serviceId)
    .filter(
      ({ slot, nodeId, state }) =>
        state >= TaskState.Running && slot === task.slot && (slot > 0 || nodeId === task.nodeId),
    )
    .some(({ task: other }) => other.status.startedAtMs !== undefined && hasDataOf(view, task, other));
  return replacesHealthy ? { replacesHealthy } : {};
}

/** With other data it is a first start: a database answers its health check while it still initialises. */
function hasDataOf(view: StoreView, task: Task, before: Task): boolean {
  const [had, bound] = [mountsOf(view, before), boundVolumesOf(view, task)];
  return mountsOf(view, task).every(({ source }) => {
    if (!had.some((mount) => mount.source === source)) return false;
    const volume = bound.find(({ id }) => id === source);
    if (volume === undefined) return task.nodeId === before.nodeId;
    const isReplaced = volume.outcomes.some(
      ({ kind, error, endedAtMs }) =>
        (kind === 'reset' || kind === 'restore') && !error && endedAtMs >= (before.status.startedAtMs ?? 0),
    );
    return volume.data?.state === 'ready' && !volume.data.isUnused && !isReplaced;
  });
}
