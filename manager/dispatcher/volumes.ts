import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster, Service, Task } from '#proto/types/objects.ts';
import { withSwarmDefaults } from '#proto/types/settings/read.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import type { AssignedOperation, AssignedVolume, TaskImage } from '#proto/types/volumes/assigned.ts';
import { isBoundTo, nodesOf } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeOperation } from '#proto/types/volumes/volume.ts';
import { sameValue } from '../store/same.ts';
import type { RowEvent, StoreEvent, StoreView } from '../store/view.ts';

/*
 * Decides which nodes get a volume, and in what form. Pure.
 *
 * A node gets the volumes of which it has the data or a copy, on whose operation it works, or to which one of its tasks is
 * bound until that task ends.
 */

/** The volume `id` may have changed for a node. */
export interface ChangedVolume {
  readonly nodeId: NodeId;
  readonly id: string;
  /** Tasks wait until the node receives the change. */
  readonly isUrgent: boolean;
}

/** Returns the names of the volumes that a node gets. `tasks` are those of the node. */
export function volumesOfNode(view: StoreView, nodeId: NodeId, tasks: readonly Task[]): string[] {
  if (view.volumes.size === 0) return [];
  const bound = tasks
    .filter((task) => activeNodeOf(task) !== undefined)
    .flatMap((task) => view.volumes.byService(task.serviceId).filter((volume) => isBoundTo(volume, task)));
  return [...view.volumes.byNode(nodeId), ...bound].map(({ id }) => id);
}

/** Returns a volume as the node gets it; undefined if the node does not get it. */
export function assignedVolume(view: StoreView, nodeId: NodeId, name: string): AssignedVolume | undefined {
  const volume = view.volumes.get(name);
  if (volume === undefined) return undefined;
  if (!nodesOf(volume).includes(nodeId) && !boundNodes(view, volume).includes(nodeId)) return undefined;
  const { id, users, labels, data, operation } = volume;
  return {
    id,
    users,
    ...(labels && { labels }),
    ...(data && { data }),
    settings: withSwarmDefaults(labels, view.cluster?.spec.labels),
    ...(operation && {
      operation: {
        ...withoutProgress(operation),
        // Images come with credentials, which only the node that will run the tasks needs.
        images: operation.nodeId === nodeId ? imagesOf(view, volume) : [],
      },
    }),
  };
}

function withoutProgress(operation: VolumeOperation): Omit<AssignedOperation, 'images'> {
  const { status: _status, progressAtMs: _progressAtMs, isAutomatic: _isAutomatic, ...rest } = operation;
  return rest;
}

function imagesOf({ services }: StoreView, { users }: Volume): TaskImage[] {
  return users.flatMap(({ serviceId, isBound }) => (isBound && imageOf(services.get(serviceId))) || []);
}

function imageOf(service: Service | undefined): TaskImage | undefined {
  if (service === undefined || service.pendingDelete) return undefined;
  const { image, registryAuth } = withPinnedImage(service.spec.task).container;
  return { image, ...(registryAuth && { registryAuth }) };
}

/** Returns the nodes with bound tasks that have not ended. Decodes no task. */
function boundNodes({ tasks }: StoreView, volume: Volume): NodeId[] {
  if (volume.data === undefined) return [];
  return volume.users
    .flatMap(({ serviceId, isBound }) => (isBound ? tasks.lazyByService(serviceId) : []))
    .flatMap((task) => (isActive(task.state) && isBoundTo(volume, task) && task.nodeId) || []);
}

function isActive(state: TaskState): boolean {
  return state >= TaskState.Assigned && !isTerminal(state);
}

function activeNodeOf(task: Task | undefined): NodeId | undefined {
  return task && isActive(task.status.state) ? task.nodeId : undefined;
}

/** Returns the volumes that the events of one log entry may change for nodes; `view` is the store after the entry. */
export function changedVolumes(events: readonly StoreEvent[], view: StoreView): ChangedVolume[] {
  // An entry can end a task and unbind it from its volume, so tasks are also matched with the volumes as they were.
  const earlier = events.flatMap((event) => (event.table === 'volume' && event.previous) || []);
  if (view.volumes.size === 0 && earlier.length === 0) return [];
  return events.flatMap((event) => {
    if (event.table === 'volume') return rowChanges(event, view);
    if (event.table === 'task') return taskChanges(event, view, earlier);
    if (event.table === 'service') return imageChanges(event, view);
    return event.table === 'cluster' ? defaultChanges(event, view) : [];
  });
}

/** A change of copies or progress concerns only the nodes that gain or lose the volume by it. */
function rowChanges({ id, row, previous }: RowEvent<'volume'>, view: StoreView): ChangedVolume[] {
  if (row && previous && sameValue(sentFields(previous), sentFields(row))) {
    const changed = new Set(nodesOf(previous)).symmetricDifference(new Set(nodesOf(row)));
    return [...changed].map((nodeId) => ({ nodeId, id, isUrgent: false }));
  }
  const isUrgent = Boolean(row?.operation ?? previous?.operation) || !sameValue(previous?.data, row?.data);
  const nodes = [previous, row].flatMap((volume) => (volume ? receiversOf(view, volume) : []));
  return [...new Set(nodes)].map((nodeId) => ({ nodeId, id, isUrgent }));
}

function sentFields({ users, labels, data, operation }: Volume): object {
  return { users, labels, data, operation: operation && withoutProgress(operation) };
}

function receiversOf(view: StoreView, volume: Volume): NodeId[] {
  return [...nodesOf(volume), ...boundNodes(view, volume)];
}

function taskChanges(
  { row, previous }: RowEvent<'task', Task>,
  view: StoreView,
  earlier: readonly Volume[],
): ChangedVolume[] {
  const nodes = [activeNodeOf(previous), activeNodeOf(row)];
  if (nodes[0] === nodes[1]) return [];
  const task = (row ?? previous) as Task;
  return [...view.volumes.byService(task.serviceId), ...earlier]
    .filter((volume) => isBoundTo(volume, task))
    .flatMap(({ id }) => nodes.flatMap((nodeId) => (nodeId ? { nodeId, id, isUrgent: false } : [])));
}

function imageChanges({ row, previous }: RowEvent<'service', Service>, view: StoreView): ChangedVolume[] {
  const volumes = view.volumes.byService(((row ?? previous) as Service).id);
  if (volumes.length === 0 || sameValue(imageOf(previous), imageOf(row))) return [];
  return volumes.flatMap(({ id, operation }) =>
    operation ? { nodeId: operation.nodeId, id, isUrgent: false } : [],
  );
}

function defaultChanges({ row, previous }: RowEvent<'cluster', Cluster>, view: StoreView): ChangedVolume[] {
  const [was, is] = [previous, row].map((cluster) => withSwarmDefaults({}, cluster?.spec.labels));
  if (sameValue(was, is)) return [];
  return [...view.volumes.all()].flatMap((volume) =>
    receiversOf(view, volume).map((nodeId) => ({ nodeId, id: volume.id, isUrgent: false })),
  );
}
