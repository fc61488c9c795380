import { assert } from '#proto/base/assert.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { OperationKind, Volume, VolumeData } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { isOutdated } from '../outdated.ts';
import { whyRejoined } from './absences.ts';
import {
  backupGroupOf,
  hasData,
  hasLiveData,
  type Origin,
  type Placed,
  peersOf,
  startBackup,
  startFailover,
  startMove,
  startReplacement,
  whyAnyUnreadable,
  whyBusy,
  whyNoBackup,
} from './begin.ts';
import { whyNoFailover } from './failover.ts';
import { groupOf } from './group.ts';
import { hasFailedDisk, whyUnreadable } from './nodes.ts';
import {
  failed,
  failedNodesOf,
  isOperating,
  type Operating,
  type OperationContext,
  outcomeOf,
  type PutVolume,
  put,
  replacesData,
  type VolumeRow,
} from './operation.ts';
import { whyNotGivenUp } from './serving.ts';
import { chooseTarget, standbyNodeOf, whyUnsuitable } from './target.ts';

/*
 * Turns users' requests into changes of rows. The caller writes them in one transaction that expects the versions of these
 * rows. Refusals are ShoalErrors with the cause and the remedy; an unknown name is NOT_FOUND.
 */

export interface Started {
  readonly operationId: number;
  /** The node that does the work. */
  readonly nodeId: NodeId;
  /** One for each volume that takes part. */
  readonly changes: readonly PutVolume[];
}

interface TargetRequest {
  /** If absent, the leader chooses. */
  readonly nodeId?: NodeId | undefined;
}

export interface ForceRequest {
  /** For a move or backup: stops a task although other replicas are down. For a failover: takes the copy although newer data may exist. */
  readonly force?: boolean | undefined;
}

export interface AcceptRequest {
  /** The dangers that the user has accepted. */
  readonly accepted?: readonly string[] | undefined;
}

interface MoveRequest extends TargetRequest, ForceRequest {
  readonly bytesPerSecondMax?: number | undefined;
}

export const REQUESTED = 'requested by a user';

/** Throws FAILED_PRECONDITION if it is given a reason. */
export type Check = (reason: string | undefined) => void;

export function checkFor(verb: string, name: string): Check {
  return (reason) => {
    if (reason !== undefined) throw refused(`cannot ${verb} volume ${name}: ${reason}`);
  };
}

export function findVolume(view: StoreView, name: string): Volume {
  const volume = view.volumes.get(name);
  if (volume === undefined) throw new ShoalError('NOT_FOUND', `volume ${name} not found`);
  return volume;
}

export const NOT_FOLLOWED =
  'each node has its own directory of this name. Tasks follow a volume only if their service has one replica or the name contains {{.Task.Slot}}, and it has no label shoal.volume.follow=false';

function findFollowed(view: StoreView, name: string, check: Check): Volume & { readonly data: VolumeData } {
  const volume = findVolume(view, name);
  check(volume.data === undefined ? NOT_FOLLOWED : undefined);
  return volume as Volume & { readonly data: VolumeData };
}

/** Returns what changes that begin an operation have in common. */
export function started(changes: readonly PutVolume[]): Started {
  const operation = changes[0]?.volume.operation;
  assert(operation !== undefined, 'an operation begins on at least one volume');
  return { operationId: operation.id, nodeId: operation.nodeId, changes };
}

/** Moves a volume and all that share tasks with it. */
export function beginMove(
  view: StoreView,
  name: string,
  request: MoveRequest,
  { nowMs, usage }: OperationContext,
): Started {
  const check = checkFor('move', name);
  const volume = findFollowed(view, name, check);
  const group = groupOf(view, volume);
  if (request.force && isUnderWay(volume, 'move', request.nodeId)) return forced(view, volume);
  check(whyBusy(view, group) ?? whyUnreadable(view, volume));
  const source = volume.data.nodeId as NodeId;
  const nodeId = request.nodeId ?? chosenNode(view, usage, group, [source], check);
  const moving = group.filter(hasData).filter(({ data }) => data.nodeId !== nodeId);
  check(moving.length === 0 ? `its data is on node ${nodeNameOf(view.nodes, nodeId)} already` : undefined);
  check(whyAnyUnreadable(view, moving) ?? whyUnsuitable(view, usage, group, nodeId));
  return started(startMove(view, moving, nodeId, originOf(request, nowMs), request.bytesPerSecondMax));
}

function originOf({ force }: ForceRequest, nowMs: number): Origin {
  return { reason: REQUESTED, nowMs, ...(force && { isForced: true }) };
}

function isUnderWay(volume: Volume, kind: OperationKind, nodeId?: NodeId): volume is Operating {
  return volume.operation?.kind === kind && (nodeId ?? volume.operation.nodeId) === volume.operation.nodeId;
}

function forced(view: StoreView, volume: Operating): Started {
  return started(
    peersOf(view, volume).map((peer) => put({ ...peer, operation: { ...peer.operation, isForced: true } })),
  );
}

function chosenNode(
  view: StoreView,
  usage: OperationContext['usage'],
  group: readonly Volume[],
  excluded: readonly NodeId[],
  check: Check,
): NodeId {
  const avoided = [...failedNodesOf(group, 'move'), ...failedNodesOf(group, 'restore')];
  const choice = chooseTarget(view, usage, group, { excluded, avoided, preferred: standbyNodeOf(group) });
  check('reason' in choice ? choice.reason : undefined);
  return (choice as { readonly nodeId: NodeId }).nodeId;
}

/** Backs up a volume with its `backupGroupOf`. */
export function beginBackup(
  view: StoreView,
  name: string,
  { nowMs }: Pick<OperationContext, 'nowMs'>,
  request: ForceRequest = {},
): Started {
  const check = checkFor('back up', name);
  const volume = findFollowed(view, name, check) as Placed;
  if (request.force && isUnderWay(volume, 'backup')) return forced(view, volume);
  check(whyBusy(view, [volume]) ?? whyNoBackup(view, volume));
  return started(startBackup(view, backupGroupOf(view, volume), originOf(request, nowMs)));
}

/** Continues a lost volume from its standby copy, with the lost volumes that share tasks with it and have one. */
export function beginFailover(
  view: StoreView,
  name: string,
  { force, accepted }: ForceRequest & AcceptRequest,
  context: OperationContext,
): Started {
  const check = checkFor('fail over', name);
  const volume = findFollowed(view, name, check) as Placed;
  const group = groupOf(view, volume);
  // Failing rounds are the only sign of a dead disk that has nothing but volumes.
  const isLost = (each: Placed): boolean =>
    !hasLiveData(view, each) ||
    dataFolderOf(each) === undefined ||
    // A snapshot takes all volumes of its node back, even if the marks of only one show that.
    group.some((other) => isOutdated(other) && other.data?.nodeId === each.data.nodeId) ||
    Boolean(force && outcomeOf(each, 'standby')?.failures);
  check(whyBusy(view, group));
  check(
    isLost(volume)
      ? undefined
      : `its node is up and has newer data: run "shoal volume move ${name}", which loses none`,
  );
  check(force ? undefined : (whyNotGivenUp(view, group, context.nowMs) ?? whyRejoined(view, group)));
  const lost = group.filter(hasData).filter((each) => each.id !== name && isLost(each) && each.standby);
  check(whyNoFailover(view, [volume, ...lost], { ...context, accepted }));
  return started(startFailover(view, [volume, ...lost], originOf({ force }, context.nowMs)));
}

/** Replaces the data of this volume alone by an empty folder. */
export function beginReset(
  view: StoreView,
  name: string,
  request: TargetRequest,
  context: OperationContext,
): Started {
  const check = checkFor('reset', name);
  const volume = findFollowed(view, name, check);
  const nodeId = nodeForNewData(view, volume, request, context, check);
  const origin = { reason: REQUESTED, nowMs: context.nowMs };
  return started(startReplacement(view, [volume], { kind: 'reset', nodeId }, origin));
}

/**
 * Returns the node for a restore or reset: that of the volumes that share tasks with this one, else the volume's own. If
 * these are not ready, the scheduler chooses, and the group's other volumes follow when they are restored or reset.
 */
export function nodeForNewData(
  view: StoreView,
  volume: Volume,
  { nodeId: requested, along = [] }: TargetRequest & { readonly along?: readonly string[] },
  { usage, nowMs }: OperationContext,
  check: Check,
): NodeId {
  check(whyBusy(view, [volume]) ?? whyNotGivenUp(view, groupOf(view, volume), nowMs));
  check(hasLiveData(view, volume) ? undefined : whyRejoined(view, [volume]));
  const group = groupOf(view, volume);
  check(
    whyBusy(
      view,
      group.filter(({ operation }) => operation?.kind === 'move'),
    ),
  );
  // Volumes of the same restore go to the requested node, too.
  const staying = group.filter(({ id }) => id !== volume.id && !(requested && along.includes(id)));
  const other = staying.find((each) => liveNodeOf(view, each) !== undefined);
  const groupNode = other && liveNodeOf(view, other);
  if (groupNode !== undefined && requested !== undefined && requested !== groupNode)
    check(
      `it shares a task with volume ${other?.id} on node ${nodeNameOf(view.nodes, groupNode)}: omit --node, or first run "shoal volume move ${other?.id} ${nodeNameOf(view.nodes, requested)}"`,
    );
  const usual = groupNode ?? liveNodeOf(view, volume);
  const nodeId = requested ?? usual ?? chosenNode(view, usage, group, [], check);
  if (nodeId !== usual) check(whyUnsuitable(view, usage, group, nodeId));
  return nodeId;
}

/** Returns the node that has a volume's data, or will have it after the operation; undefined unless that node is ready. */
function liveNodeOf(view: StoreView, { operation, data }: Volume): NodeId | undefined {
  const nodeId = replacesData(operation?.kind) ? operation?.nodeId : data?.nodeId;
  const isReady = nodeId !== undefined && view.nodes.get(nodeId)?.status.state === 'ready';
  return isReady && !hasFailedDisk(view, nodeId) ? nodeId : undefined;
}

/** Ends the operation of a volume, and of the volumes that began it together. The data stays as it was. */
export function cancelOperation(
  view: StoreView,
  name: string,
  { nowMs }: Pick<OperationContext, 'nowMs'>,
): Started {
  const volume = findVolume(view, name);
  if (!isOperating(volume)) throw refused(`volume ${name} has no operation in progress`);
  const { id, step, nodeId } = volume.operation;
  if (PHASES[step].work === 'delete')
    checkFor('cancel the removal of', name)(`node ${nodeNameOf(view.nodes, nodeId)} is already deleting it`);
  const changes = peersOf(view, volume).map(({ operation: { isAutomatic: _, ...operation }, ...peer }) => {
    // Without `isAutomatic` in its outcome, a scheduled backup is not retried before its next time.
    const row: VolumeRow = { ...peer, operation };
    return put(failed(row, 'cancelled by a user', nowMs));
  });
  return { operationId: id, nodeId, changes };
}
