import { type NodeAssignments, revisionKey } from '#proto/types/assignments.ts';
import type { Revision } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { fullNamesOf } from '#proto/types/stacks.ts';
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

/**
 * Returns the container in which the commands of backups and restores run: one of the service that the volume's label names.
 * Without that label, prefers a service whose mount has a command, then a writer, then the first by name.
 */
export function commandContainerOf(
  volume: AssignedVolume,
  bound: readonly BoundContainer[],
): BoundContainer | undefined {
  const declares = ({ revision }: BoundContainer): boolean =>
    (revision.task.container.mounts ?? []).some((mount) => {
      const { backupCommand, restoreCommand } = volumeSettingsOf(mount.volume);
      return Boolean(backupCommand ?? restoreCommand);
    });
  const rankOf = (container: BoundContainer): number =>
    2 * Number(declares(container)) + Number(container.writes);
  const { commandService } = volumeSettingsOf({ labels: volume.settings });
  return bound
    .filter(
      ({ revision }) =>
        !commandService || fullNamesOf(commandService, revision.serviceLabels).includes(revision.serviceName),
    )
    .sort((a, b) => rankOf(b) - rankOf(a) || a.name.localeCompare(b.name))[0];
}
