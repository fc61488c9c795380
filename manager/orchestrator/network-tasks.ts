import type { NetworkId, NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Network, Revision } from '#proto/types/objects.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isOver } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Finds the tasks of a network without reading every task: the networks of a task follow from its revision, and there
 * are few revisions for many tasks.
 */

/** For each network, the revisions that have tasks on it. */
export type NetworkRevisions = ReadonlyMap<string, readonly Revision[]>;

export function revisionsByNetwork(view: StoreView): NetworkRevisions {
  const found = new Map<string, Revision[]>();
  for (const { serviceId, specVersion } of view.tasks.revisions()) {
    const revision = view.revision(serviceId, specVersion);
    if (revision === undefined) continue;
    for (const id of networkIdsOf(revision.task))
      if (found.get(id)?.push(revision) === undefined) found.set(id, [revision]);
  }
  return found;
}

/** Returns the tasks that hold addresses on a network. A task holds them from state Pending until it ends. */
export function tasksOn(view: StoreView, network: NetworkId, revisions: NetworkRevisions): LazyTask[] {
  return (revisions.get(network) ?? []).flatMap(({ serviceId, specVersion }) =>
    view.tasks
      .lazyByService(serviceId)
      .filter((task) => task.specVersion === specVersion && task.state > TaskState.New && !isOver(task)),
  );
}

/** Counts the tasks of a network that have not ended. */
export function taskCountOn(view: StoreView, network: NetworkId): number {
  return tasksOn(view, network, revisionsByNetwork(view)).length;
}

export function hasTasksOn(view: StoreView, network: NetworkId): boolean {
  return taskCountOn(view, network) > 0;
}

/** Returns the change that removes a network. While tasks have addresses in it, it only becomes pendingDelete. */
export function networkRemoval(view: StoreView, network: Network): Change {
  const { version: _, createdAtMs: _created, updatedAtMs: _updated, ...row } = network;
  return hasTasksOn(view, row.id)
    ? { kind: 'putNetwork', network: { ...row, pendingDelete: true } }
    : { kind: 'delete', table: 'network', id: row.id };
}

/** Returns the nodes with containers that have addresses on an overlay network. They balance requests to its virtual IPs. */
export function nodesOnNetwork(
  view: StoreView,
  network: NetworkId,
  revisions = revisionsByNetwork(view),
): ReadonlySet<NodeId> {
  const nodes = new Set(tasksOn(view, network, revisions).flatMap(({ nodeId }) => nodeId ?? []));
  for (const { networkId, nodeId } of view.attachments.all()) if (networkId === network) nodes.add(nodeId);
  return nodes;
}
