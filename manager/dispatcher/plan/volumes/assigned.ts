import type { NodeId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import type { AssignedVolume, TaskImage } from '#proto/types/volumes/assigned.ts';
import { nodesOf } from '#proto/types/volumes/rules.ts';
import type { OperationBase, OperationWork, Volume, VolumeOperation } from '#proto/types/volumes/volume.ts';
import { boundTasksOf, boundVolumesOf, isOnNode } from '../../../orchestrator/volumes/bindings.ts';
import { settingLabelsOf } from '../../../orchestrator/volumes/operations/operation.ts';
import type { StoreView } from '../../../store/view.ts';
import { assignedLogOf } from './database-log.ts';

/*
 * A node gets the volumes of which it has the data or a copy, on whose operation it works, or to which one of its tasks is
 * bound until that task ends. Pure.
 */

/** Returns the names of the volumes that a node gets. `tasks` are those of the node. */
export function volumesOfNode(view: StoreView, nodeId: NodeId, tasks: readonly Task[]): string[] {
  const bound = tasks.flatMap((task) => (isOnNode(task.status) ? boundVolumesOf(view, task) : []));
  return [...view.volumes.byNode(nodeId), ...bound].map(({ id }) => id);
}

/** Returns the nodes that get a volume; some of them twice. */
export function receiversOf(view: StoreView, volume: Volume): NodeId[] {
  const tasks = volume.data === undefined ? [] : boundTasksOf(view, volume).filter(isOnNode);
  return [...nodesOf(volume), ...tasks.flatMap(({ nodeId }) => nodeId ?? [])];
}

/** Returns a volume as the node gets it; undefined if the node does not get it. */
export function assignedVolume(view: StoreView, nodeId: NodeId, name: string): AssignedVolume | undefined {
  const volume = view.volumes.get(name);
  if (volume === undefined) return undefined;
  // `receiversOf` reads all tasks of the volume's services.
  if (!nodesOf(volume).includes(nodeId) && !receiversOf(view, volume).includes(nodeId)) return undefined;
  const { id, users, labels, data, mark, standby, losses, operation } = volume;
  return {
    id,
    users,
    ...(labels && { labels }),
    ...(data && { data }),
    ...(mark && { mark }),
    ...(standby && { standby }),
    ...(losses && { losses }),
    ...assignedLogOf(view, volume, nodeId),
    settings: settingLabelsOf(view, volume),
    ...(operation && {
      operation: {
        ...withoutProgress(operation),
        // Images come with credentials, which only the node that will run the tasks needs.
        images: operation.nodeId === nodeId ? imagesOf(view, volume) : [],
      },
    }),
  };
}

export function withoutProgress(operation: VolumeOperation): OperationBase & OperationWork {
  const {
    status: _status,
    progressAtMs: _progressAtMs,
    isAutomatic: _isAutomatic,
    isForced: _isForced,
    ...rest
  } = operation;
  return rest;
}

/** A log is replayed with the image of its database, also into a new volume. */
function imagesOf({ services, volumes }: StoreView, volume: Volume): TaskImage[] {
  const { logTarget, restoreFrom } = volume.operation ?? {};
  const { users } = (logTarget?.database === volume.id && volumes.get(restoreFrom?.volume ?? '')) || volume;
  return users.flatMap(({ serviceId, isBound }) => (isBound && imageOf(services.get(serviceId))) || []);
}

export function imageOf(service: Service | undefined): TaskImage | undefined {
  if (service === undefined || service.pendingDelete) return undefined;
  const { image, registryAuth } = withPinnedImage(service.spec.task).container;
  return { image, ...(registryAuth && { registryAuth }) };
}
