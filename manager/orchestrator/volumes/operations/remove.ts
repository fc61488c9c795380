import type { NodeId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import type { Volume, VolumeCopy } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { boundTasksOf, isOnNode, tasksByVolume } from '../bindings.ts';
import { whyBusy } from './begin.ts';
import { nextTasksOf } from './group.ts';
import { whyKeptForLoss } from './losses.ts';
import { lossOf } from './nodes.ts';
import {
  begun,
  type NewOperation,
  nextOperationId,
  type Operating,
  type OperationContext,
  put,
  succeeded,
  type VolumeRow,
} from './operation.ts';
import { type Check, checkFor, findVolume, REQUESTED, type Started, started } from './requests.ts';

/* Decides what the removal of a volume deletes, and on which nodes. */

export interface RemoveRequest {
  /** Forgets data that its node cannot delete now. If the node returns, its folder is listed as a stray copy. */
  readonly force?: boolean | undefined;
  /** Deletes this node's copies instead of the data. */
  readonly nodeId?: NodeId | undefined;
}

const OF_COPIES = { step: 'delete-copies', sparesData: true } as const;
/** Stands in for the stamp of a volume without data. */
const NO_STAMP = { uid: '', generation: 0 };

/**
 * Removes the data of a followed volume and the copies that its moves have left; of another volume, the only copy. Other
 * copies stay until a request names their node. Throws like the functions of requests.ts.
 */
export function beginRemove(
  view: StoreView,
  name: string,
  request: RemoveRequest,
  { nowMs }: Pick<OperationContext, 'nowMs'>,
): Started {
  const check = checkFor('remove', name);
  const volume = findVolume(view, name);
  const sparesData = request.nodeId !== undefined && volume.data !== undefined;
  check(whyBusy(view, [volume]) ?? whyNeeded(view, volume, sparesData, request.nodeId));
  check(whyKeptForLoss(volume, request.nodeId));
  const nodeId = nodeToClear(view, volume, request, check);
  const operation: NewOperation = {
    id: nextOperationId(view, [volume]),
    kind: 'remove',
    nodeId: nodeId ?? ('' as NodeId),
    stamp: volume.data?.stamp ?? NO_STAMP,
    reason: REQUESTED,
    // The tasks of a service that was just removed may still be stopping.
    ...(sparesData ? OF_COPIES : { step: volume.users.length === 0 ? 'delete' : 'stop' }),
  };
  const row = begun(volume, operation, nowMs);
  const obstacle = nodeId && lossOf(view, nodeId);
  if (nodeId !== undefined && obstacle === undefined) return started([put(row)]);
  if (obstacle !== undefined && !request.force)
    check(`${obstacle}. With --force, the managers forget the directory, and it stays on that node`);
  // The folder of forgotten data stays listed, and with it the row, which keeps the next service from adopting the folder.
  const isData = volume.data !== undefined && !sparesData;
  const copies = volume.copies.filter((copy) => isData || copy.nodeId !== nodeId);
  const forgotten = succeeded({ ...(sparesData ? row : withoutData(row)), copies }, nowMs);
  return { operationId: operation.id, nodeId: operation.nodeId, changes: [put(forgotten)] };
}

/**
 * Returns the services that still need what a removal would delete; undefined if there are none. The volume of a slot that was
 * scaled away is not needed, nor the copy on a node without a task of the service.
 */
export function whyNeeded(
  view: StoreView,
  volume: Volume,
  sparesData = false,
  copyNodeId?: NodeId,
): string | undefined {
  const active = boundTasksOf(view, volume).filter((task) => !isAskedToStop(task));
  const tasks = [...nextTasksOf(view, [volume]), ...active];
  const names = volume.users.flatMap(({ serviceId, isBound }) => {
    const service = view.services.get(serviceId);
    if (service === undefined || service.pendingDelete) return [];
    const needsData = isJob(service.spec.mode) || tasks.some((task) => task.serviceId === serviceId);
    const usesCopy = (task: LazyTask): boolean => task.nodeId === copyNodeId && isOnNode(task);
    const isCopy = copyNodeId !== undefined && copyNodeId !== volume.data?.nodeId;
    const others = volume.data !== undefined || volume.copies.filter(({ folder }) => folder).length > 1;
    if (isCopy && others)
      return tasksByVolume(view, serviceId).get(volume.id)?.some(usesCopy) ? service.spec.name : [];
    return !isBound || (needsData && !sparesData) ? service.spec.name : [];
  });
  if (names.length === 0) return undefined;
  return `volume is in use by service ${names.join(', ')}: remove the service or its mount first`;
}

/** Returns the node on which a removal begins; undefined if no node has anything to delete. */
function nodeToClear(
  view: StoreView,
  { id, data, copies, wasRemoved }: Volume,
  { nodeId }: RemoveRequest,
  check: Check,
): NodeId | undefined {
  if (nodeId === undefined) {
    const nodes = data === undefined ? copies.map((copy) => copy.nodeId) : [data.nodeId];
    const names = copies.map((copy) => nodeNameOf(view.nodes, copy.nodeId)).join(', ');
    if (nodes.length > (wasRemoved ? 0 : 1))
      check(`it has only copies, on ${names}: run "shoal volume rm ${id} --node NODE" for each that may go`);
    return nodes[0];
  }
  const copy = copies.find((each) => each.nodeId === nodeId);
  if (copy === undefined) check(`node ${nodeNameOf(view.nodes, nodeId)} has no copy of it`);
  if (data !== undefined && copy?.folder === undefined && copy?.asides.length === 0)
    check(
      `node ${nodeNameOf(view.nodes, nodeId)} has only its standby copy: remove the label ${VOLUME_SETTINGS.standbyEveryMs.label} to delete that`,
    );
  if (data?.nodeId === nodeId && copy?.asides.length === 0)
    check(
      `node ${nodeNameOf(view.nodes, nodeId)} has its data, and no other copy: omit --node to delete the data`,
    );
  return nodeId;
}

export function withoutData({
  data,
  lastBackup: _,
  backupSchedule: _schedule,
  lastPause: _pause,
  mark: _mark,
  standby: _standby,
  firstStart: _firstStart,
  losses = [],
  ...rest
}: VolumeRow): VolumeRow {
  const volume = openLossesOf({ losses }).length > 0 ? { ...rest, losses } : rest;
  return data === undefined ? volume : { ...volume, wasRemoved: true };
}

/** Returns the row after the operation's node has deleted its folders. The operation goes on where a move has left a copy. */
export function afterRemoval(view: StoreView, volume: Operating, nowMs: number): VolumeRow {
  const { operation } = volume;
  if (operation.sparesData && volume.data !== undefined) return succeeded(volume, nowMs);
  const copies = volume.copies.filter(({ nodeId }) => nodeId !== operation.nodeId);
  const row = { ...withoutData(volume), copies };
  const hadData = operation.stamp.generation > NO_STAMP.generation;
  const next = hadData ? copies.find((copy) => isLeftByMove(view, copy)) : undefined;
  if (next === undefined) return succeeded(row, nowMs);
  const { id, stamp, reason, startedAtMs } = operation;
  const kept = { id, stamp, reason, startedAtMs };
  return {
    ...row,
    operation: { ...kept, kind: 'remove', ...OF_COPIES, nodeId: next.nodeId, stepAtMs: nowMs },
  };
}

/** Whether a node is ready and has only folders that it would delete by itself within a day. */
function isLeftByMove(view: StoreView, { nodeId, folder, asides }: VolumeCopy): boolean {
  const isReady = view.nodes.get(nodeId)?.status.state === 'ready';
  return isReady && folder === undefined && asides.every(({ untilMs }) => untilMs !== undefined);
}
