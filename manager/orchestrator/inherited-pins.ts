import { TO_PROJECT, writtenFilesText } from '#proto/types/file-origins.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { avoidedConditions } from '#scheduler/conditions.ts';
import { nodesTriedLast } from '#scheduler/failures.ts';
import type { Pin } from '#scheduler/place.ts';
import { isActive } from '#scheduler/slots.ts';
import type { StoreView } from '../store/view.ts';
import { inheritanceOf } from './inheritance.ts';
import { serviceCheckOf } from './placement.ts';
import { isGone, nodeNameOf } from './slots.ts';
import { differenceOf } from './task-difference.ts';

/* Keeps a pending task on the node that has its predecessor's files. */

/** Returns the pin of a task that has `other` for its volumes and bind mounts, or why it must wait. */
export function withInheritedData(
  view: StoreView,
  task: Task,
  other: Pin | undefined,
): Pin | string | undefined {
  const pin = inheritedDataPinOf(view, task);
  if (!other?.required) return pin ?? other;
  if (typeof pin !== 'object' || pin.nodeId === other.nodeId) return other;
  // A volume that has moved takes its task along, which then warns of the bound files.
  const { from, volumePaths = [] } = inheritanceOf(view, task) ?? {};
  const isAdopting = volumePaths.length > 0 && from !== undefined && !haveSameSpec(view, from, task);
  return isAdopting ? `${other.required.reason}, but ${pin.required?.reason}` : other;
}

/**
 * Returns the node of the data that only the predecessor's container has, or why the task must wait. A placement that excludes
 * the node wins: the user has accepted that danger.
 */
function inheritedDataPinOf(view: StoreView, task: Task): Pin | string | undefined {
  const { from, sharesFiles, volumePaths = [] } = inheritanceOf(view, task) ?? {};
  const hasFiles = sharesFiles && from?.status.hasWrittenFiles;
  const node = from?.nodeId && view.nodes.get(from.nodeId);
  const service = view.services.get(task.serviceId);
  if (!node || service === undefined || (!hasFiles && volumePaths.length === 0)) return undefined;
  if (!serviceCheckOf(view, service, view.revision(task.serviceId, task.specVersion)?.task)(node))
    return undefined;
  const name = nodeNameOf(view.nodes, node.id);
  const reason = hasFiles
    ? `the replica has changed bound files, which are on ${name}`
    : `the replica's data at ${volumePaths.join(', ')} is on ${name}`;
  if (isGone(node))
    return `${reason}, which is down. Possible changes: start ${name}; or, to go on without that data, deploy with a constraint for another node`;
  const remedy = hasFiles ? TO_PROJECT : `make room on ${name}`;
  return { nodeId: node.id, required: { reason, remedy }, ignoresAvailability: true };
}

/** Returns the predecessor's node as a preference, unless the task is meant to leave it, or the node may be why tasks fail. */
export function inheritedFilesPinOf(view: StoreView, task: Task, nowMs: number): Pin | undefined {
  const { from } = inheritanceOf(view, task) ?? {};
  const node = from?.nodeId && view.nodes.get(from.nodeId);
  if (from === undefined || !node || avoidedConditions(node).length > 0) return undefined;
  if (isMoving(view, from, task) || nodesTriedLast(view, task, nowMs).includes(node.id)) return undefined;
  return { nodeId: node.id, isOfPredecessor: true };
}

/** Returns a line for each service that changed bound files keep on a node. */
export function writtenFileWarnings(view: StoreView, nodeId: NodeId): string[] {
  const lines = view.tasks
    .byNode(nodeId)
    .filter((task) => task.slot > 0 && isActive(task) && task.status.hasWrittenFiles)
    .map(({ serviceId }) =>
      writtenFilesText(view.services.get(serviceId)?.spec.name, nodeNameOf(view.nodes, nodeId)),
    );
  return [...new Set(lines)];
}

/** Only a rebalancing or an unsuitable node replaces a running task by an identical one. */
function isMoving(view: StoreView, from: Task, task: Task): boolean {
  return isActive(from) && from.status.state === TaskState.Running && haveSameSpec(view, from, task);
}

function haveSameSpec(view: StoreView, a: Task, b: Task): boolean {
  const [one, other] = [a, b].map(({ serviceId, specVersion }) => view.revision(serviceId, specVersion));
  return one !== undefined && other !== undefined && differenceOf(one, other) !== 'all';
}
