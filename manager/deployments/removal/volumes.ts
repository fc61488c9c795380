import type { Stack } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { Volume, VolumeUser } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { Plan } from '../../orchestrator/controller.ts';
import { EMPTY_PLAN, waitUntil } from '../../orchestrator/plans.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { lossOf } from '../../orchestrator/volumes/operations/nodes.ts';
import { beginRemove } from '../../orchestrator/volumes/operations/remove.ts';
import type { StoreView } from '../../store/view.ts';
import { LABELLED_COPIES_MAX } from '../../volumes/reports.ts';
import { whyNotRemovable } from './objects.ts';

/* Deletes the volumes of a removed stack, one folder after the other. */

const SUSPENDED = 'a restore or recovery of the managers has suspended its removal';
const RETRY_MS = 5_000;
const RETRY_MS_MAX = 10 * 60_000;

/** A volume that the removal of its stack has yet to delete. */
export interface PendingVolume {
  readonly name: string;
  /** Why it will not go soon. */
  readonly obstacle?: string;
  readonly plan: Plan;
}

export function pendingVolumesOf(
  view: StoreView,
  { id: stack, removal, isSuspended }: Stack,
  nowMs: number,
): PendingVolume[] {
  return (removal?.volumes ?? []).flatMap((name) => {
    const volume = view.volumes.get(name);
    if (volume === undefined || whyNotRemovable(view, stack, volume) !== undefined) return [];
    const transition = nextTransition(view, volume, nodesToClear(stack, volume), nowMs);
    if (transition === undefined) return [];
    return isSuspended ? { name, obstacle: SUSPENDED, plan: EMPTY_PLAN } : { name, ...transition };
  });
}

/** Returns undefined if nothing is left. */
function nextTransition(
  view: StoreView,
  volume: Volume,
  nodes: readonly NodeId[],
  nowMs: number,
): Omit<PendingVolume, 'name'> | undefined {
  const { id, data, operation, outcomes } = volume;
  // A user with a lost task, as after a failover, stays until that node returns. The phase `stop` awaits the other tasks.
  const users = volume.users.some((user) => hasLostTask(view, user)) ? [] : volume.users;
  if (nodes.length + users.length === 0 && data === undefined && operation === undefined) return undefined;
  // A node that has left the swarm does not return, so its folder is given up.
  const obstacleOf = (node: NodeId): string | undefined => view.nodes.get(node) && lossOf(view, node);
  const nodeId = nodes.find((node) => obstacleOf(node) === undefined);
  const obstacle = nodes.map(obstacleOf).find(Boolean);
  if (obstacle !== undefined && (nodeId === undefined || users.length > 0))
    return { obstacle, plan: EMPTY_PLAN };
  if (users.length > 0 || majorOperationOf(volume)) return { plan: EMPTY_PLAN };
  const { error, endedAtMs = 0, failures = 0 } = outcomes.find(({ kind }) => kind === 'remove') ?? {};
  const retryAtMs = endedAtMs + Math.min(RETRY_MS * failures, RETRY_MS_MAX);
  // A container may still be going when the first attempt comes.
  if (error !== undefined && retryAtMs > nowMs)
    return { ...(failures > 1 && { obstacle: error }), plan: waitUntil(retryAtMs) };
  const request = { force: true, nodeId: data === undefined ? nodeId : undefined };
  return { plan: { changes: beginRemove(view, id, request, { nowMs }).changes } };
}

function hasLostTask({ tasks, nodes }: StoreView, { serviceId }: VolumeUser): boolean {
  return tasks.lazyByService(serviceId).some((task) => !isOver(task) && isLost(task, nodes));
}

/** A folder without the stack's label was not made for it: its node may have joined with it later. */
function nodesToClear(stack: string, { data, copies }: Volume): NodeId[] {
  if (data !== undefined) return data.nodeId === undefined ? [] : [data.nodeId];
  const labelled = copies.filter(({ folder }) => folder?.labels);
  const lacksLabels = labelled.length >= LABELLED_COPIES_MAX;
  return [
    ...copies.filter(
      ({ folder }) => folder === undefined || (lacksLabels && !folder.labels && !folder.hasDriver),
    ),
    ...labelled.filter(({ folder }) => folder?.labels?.[STACK_LABEL] === stack),
  ].map(({ nodeId }) => nodeId);
}
