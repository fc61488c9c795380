import type { NetworkId, NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Finds the tasks of a network without reading every task: the networks of a task follow from its revision, and there
 * are few revisions for many tasks.
 */

/** For each service with tasks on the network, the spec versions of those tasks. */
function revisionsOn(view: StoreView, network: NetworkId): Map<ServiceId, Set<number>> {
  const found = new Map<ServiceId, Set<number>>();
  for (const { serviceId, specVersion } of view.tasks.revisions()) {
    const revision = view.revision(serviceId, specVersion);
    if (revision === undefined || !networkIdsOf(revision.task).includes(network)) continue;
    found.set(serviceId, (found.get(serviceId) ?? new Set<number>()).add(specVersion));
  }
  return found;
}

/** Whether the network has tasks that have not ended. */
export function hasTasksOn(view: StoreView, network: NetworkId): boolean {
  for (const serviceId of revisionsOn(view, network).keys())
    for (const each of view.tasks.lazyByService(serviceId))
      if (!isOver(each) && each.task.networks.some(({ networkId }) => networkId === network)) return true;
  return false;
}

/** The nodes with containers that have addresses on an overlay network. They balance requests to its virtual IPs. */
export function nodesOnNetwork(view: StoreView, network: NetworkId): ReadonlySet<NodeId> {
  const nodes = new Set<NodeId>();
  for (const [serviceId, versions] of revisionsOn(view, network))
    for (const task of view.tasks.lazyByService(serviceId))
      if (task.nodeId !== undefined && versions.has(task.specVersion) && hasAddresses(task))
        nodes.add(task.nodeId);
  for (const { networkId, nodeId } of view.attachments.all()) if (networkId === network) nodes.add(nodeId);
  return nodes;
}

/** A task has addresses from state Pending until it ends. */
function hasAddresses(task: LazyTask): boolean {
  return task.state > TaskState.New && !isOver(task);
}
