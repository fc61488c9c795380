import { type NodeAssignments, revisionKey } from '#proto/types/assignments.ts';
import type { Revision } from '#proto/types/objects.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { isBoundTo } from '#proto/types/volumes/rules.ts';
import type { VolumeContainer } from '../disk.ts';

/** A running container that mounts a volume, with its task. */
export interface BoundContainer extends VolumeContainer {
  readonly revision: Revision;
}

/** Returns the running containers whose tasks are bound to the volume. */
export function boundContainersOf(
  volume: AssignedVolume,
  containers: readonly VolumeContainer[],
  { tasks, revisions }: Pick<NodeAssignments, 'tasks' | 'revisions'>,
): BoundContainer[] {
  return containers.flatMap((container) => {
    const task = container.taskId && tasks.get(container.taskId);
    const revision = task && revisions.get(revisionKey(task.serviceId, task.specVersion));
    return container.isRunning && task && revision && isBoundTo(volume, task)
      ? { ...container, revision }
      : [];
  });
}
