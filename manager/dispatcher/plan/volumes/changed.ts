import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Cluster, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { withSwarmDefaults } from '#proto/types/settings/read.ts';
import { isBoundTo, nodesOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOnNode, mountsOf } from '../../../orchestrator/volumes/bindings.ts';
import type { RowEvent, StoreEvent, StoreView } from '../../../store/view.ts';
import { imageOf, receiversOf, withoutProgress } from './assigned.ts';

/** The volume `id` may have changed for a node. */
export interface ChangedVolume {
  readonly nodeId: NodeId;
  readonly id: string;
  /** Tasks wait until the node receives the change. */
  readonly isUrgent: boolean;
}

/** Returns the volumes that the events of one log entry may change for nodes; `view` is the store after the entry. Pure. */
export function changedVolumes(events: readonly StoreEvent[], view: StoreView): ChangedVolume[] {
  // An entry can end a task and unbind it from its volume, so tasks are also matched with the volumes as they were.
  const earlier = new Map<string, Volume>();
  for (const event of events)
    if (event.table === 'volume' && event.previous) earlier.set(event.id, event.previous);
  if (view.volumes.size === 0 && earlier.size === 0) return [];
  return events.flatMap((event) => {
    if (event.table === 'volume') return rowChanges(event, view);
    if (event.table === 'task') return [...taskChanges(event, view, earlier), ...serverChanges(event, view)];
    if (event.table === 'service') return [...imageChanges(event, view), ...serverChanges(event, view)];
    return event.table === 'cluster' ? defaultChanges(event, view) : [];
  });
}

/** A change of copies or progress concerns only the nodes that gain or lose the volume by it. */
function rowChanges({ id, row, previous }: RowEvent<'volume'>, view: StoreView): ChangedVolume[] {
  if (row && previous && sameValue(sentFields(previous), sentFields(row))) {
    const changed = new Set(nodesOf(previous)).symmetricDifference(new Set(nodesOf(row)));
    return [...changed].map((nodeId) => ({ nodeId, id, isUrgent: false }));
  }
  const isUrgent =
    Boolean(row?.operation ?? previous?.operation) ||
    !sameValue(previous?.data, row?.data) ||
    !sameValue(previous?.log?.claim, row?.log?.claim);
  const nodes = [previous, row].flatMap((volume) => (volume ? receiversOf(view, volume) : []));
  return [...new Set(nodes)].map((nodeId) => ({ nodeId, id, isUrgent }));
}

function sentFields(volume: Volume): object {
  const { users, labels, sharedLabels, data, mark, standby, losses, log, operation } = volume;
  return {
    users,
    labels,
    sharedLabels,
    data,
    mark,
    standby,
    losses,
    log,
    operation: operation && withoutProgress(operation),
  };
}

function taskChanges(
  { row, previous }: RowEvent<'task', Task>,
  view: StoreView,
  earlier: ReadonlyMap<string, Volume>,
): ChangedVolume[] {
  const nodes = [previous, row].map((task) => (task && isOnNode(task.status) ? task.nodeId : undefined));
  if (nodes[0] === nodes[1]) return [];
  const task = (row ?? previous) as Task;
  const isBound = (volume: Volume | undefined): boolean => volume !== undefined && isBoundTo(volume, task);
  // The revision of a deleted task may be gone, and with it the names of its mounts.
  const names =
    row === undefined
      ? [...view.volumes.byService(task.serviceId).map(({ id }) => id), ...earlier.keys()]
      : mountsOf(view, task).map(({ source }) => source);
  return names
    .filter((id) => isBound(view.volumes.get(id)) || isBound(earlier.get(id)))
    .flatMap((id) => nodes.flatMap((nodeId) => (nodeId ? { nodeId, id, isUrgent: false } : [])));
}

/** Returns the volumes whose database a service serves, each for the node of its follower. */
export function followedVolumesOf({ volumes }: StoreView, serviceId: ServiceId): ChangedVolume[] {
  return volumes
    .byService(serviceId)
    .flatMap(({ id, log }) =>
      log?.chain && log.serviceId === serviceId ? { nodeId: log.chain.nodeId, id, isUrgent: true } : [],
    );
}

/** Returns the changes of `AssignedVolume.logServer`. */
function serverChanges(
  event: RowEvent<'task', Task> | RowEvent<'service', Service>,
  view: StoreView,
): ChangedVolume[] {
  if (event.table === 'service')
    return event.row?.specVersion === event.previous?.specVersion
      ? []
      : followedVolumesOf(view, event.id as ServiceId);
  const { row, previous } = event;
  const isSame = row?.status.state === previous?.status.state && row?.desired === previous?.desired;
  return isSame ? [] : followedVolumesOf(view, ((row ?? previous) as Task).serviceId);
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
