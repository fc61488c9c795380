import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { FOLDER_SETTINGS } from '#proto/types/settings/folder-table.ts';
import { type ContainerSpec, withPinnedImage } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import type { Volume, VolumeFiles } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { isUpdating } from '../rollout/readiness.ts';
import { isLost } from '../slots.ts';
import { isOnNode } from './bindings.ts';
import { usersOfVolume } from './directories.ts';

/* A task gets its directory's version when it starts. For the tasks that keep running, the leader has the nodes write it. Pure. */

export interface FileWrite {
  readonly nodeId: NodeId;
  /** Mounts one path of the volume. */
  readonly container: ContainerSpec;
  readonly isRestored: boolean;
}

/** Whether tasks of the volume are being replaced or stopped. Those that go need no new files, and their successors write them. */
export function hasLeavingTasks(view: StoreView, volume: Volume): boolean {
  const users = usersOfVolume(view, volume);
  return (
    users.some((user) => isUpdating(user) && !user.stopped) || tasksOnNodes(view, users).some(isAskedToStop)
  );
}

/** Returns the writes that give nodes the pending versions of a volume, in the order in which they must run. */
export function fileWritesOf(view: StoreView, volume: Volume): FileWrite[] {
  const { files = [], data } = volume;
  const users = usersOfVolume(view, volume);
  const due = files.filter(
    ({ subpath }, at) =>
      files.slice(0, at + 1).some(({ isPending }) => isPending) &&
      !files.slice(at + 1).some((later) => isWithin(subpath, later.subpath)),
  );
  // Tasks that are not bound to the data use a directory on their own node.
  const nodeIds = new Set([data?.nodeId, ...tasksOnNodes(view, users).map(({ nodeId }) => nodeId)]);
  return due.flatMap((each) => {
    const [container] = users.flatMap((user) => containerOf(user, volume, each) ?? []).sort(writersFirst);
    const isRestored = each.isRestored === true;
    return [...nodeIds].flatMap((nodeId) => (nodeId && container ? { nodeId, container, isRestored } : []));
  });
}

function tasksOnNodes(view: StoreView, services: readonly Service[]) {
  return services
    .flatMap(({ id }) => view.tasks.lazyByService(id))
    .filter((task) => isOnNode(task) && !isLost(task, view.nodes));
}

/** The image and the user decide who owns new files. */
function containerOf({ spec }: Service, { id }: Volume, files: VolumeFiles): ContainerSpec | undefined {
  const { image, user, groups, registryAuth, mounts = [] } = withPinnedImage(spec.task).container;
  const mount = mounts.find(({ source, volume }) => source === id && volume?.subpath === files.subpath);
  if (mount === undefined) return undefined;
  const labels = { ...mount.volume?.labels, [FOLDER_SETTINGS.filesImage.label]: files.image };
  return {
    image,
    mounts: [{ ...mount, volume: { ...mount.volume, labels } }],
    ...(user && { user }),
    ...(groups && { groups }),
    ...(registryAuth && { registryAuth }),
  };
}

function writersFirst(a: ContainerSpec, b: ContainerSpec): number {
  return Number(a.mounts?.[0]?.readOnly === true) - Number(b.mounts?.[0]?.readOnly === true);
}
