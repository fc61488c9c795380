import { assert } from '#proto/base/assert.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { chainOf } from '#proto/types/volumes/database-log.ts';
import { snapshotMsOfLoss } from '#proto/types/volumes/losses.ts';
import { nextPhaseOf } from '#proto/types/volumes/phases.ts';
import {
  EARLIER_REWINDS_MAX,
  formerAsOfMs,
  rewindsOf,
  snapshotMsOf,
} from '#proto/types/volumes/replacements.ts';
import type {
  OperationBase,
  PendingLoad,
  Replacement,
  VolumeData,
  VolumeOperation,
} from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { failoverAsOfMs } from '../database/coverage.ts';
import { groupOf } from './group.ts';
import { lastMarkOf, lossesAfter } from './losses.ts';
import type { Operating, VolumeRow } from './operation.ts';
import { replacesData, settingsOfVolume, succeeded, unfenced } from './operation.ts';

/* The change of a row that makes the files of a move, failover, restore or reset the volume's data. */

/** Returns the row with the operation's node and stamp as its data. A restore goes on if it may have a dump to load. */
export function committed(view: StoreView, before: Operating, nowMs: number): VolumeRow {
  const { wasRemoved: _, standby, ...volume } = before;
  const { kind, nodeId, status, restoreFrom } = volume.operation;
  const data = { ...nextDataOf(before), ...historyOf(view, before, nowMs) };
  const lastBackup = volume.lastBackup ?? (restoreFrom?.volume === volume.id ? status?.backup : undefined);
  // After a move, the standby copy is still an earlier state of the data. Its new node has no lease yet.
  const kept = kind === 'move' && standby && standby.nodeId !== nodeId && { standby: unfenced(standby) };
  const row = {
    ...volume,
    data,
    ...kept,
    ...movedLogOf(before),
    ...firstStartOf(before),
    ...lossesAfter(view, before, nowMs),
    ...(lastBackup && { lastBackup }),
  };
  if (kind !== 'restore' || data.pendingLoad === undefined) return succeeded(row, nowMs);
  return { ...row, operation: loadOf(volume.operation, data.pendingLoad, nowMs) };
}

/** Only a move brings the same database to the new generation. */
function movedLogOf(volume: Operating): Pick<VolumeRow, 'log'> {
  const [{ log, operation }, chain] = [volume, chainOf(volume)];
  return log && chain && operation.kind === 'move'
    ? { log: { ...log, chain: { ...chain, stamp: operation.stamp } } }
    : {};
}

/** A reset or restore brings other files. A standby copy has a part of what an unfinished first start had written. */
function firstStartOf({ firstStart, operation: { kind } }: Operating): Pick<VolumeRow, 'firstStart'> {
  if (firstStart === undefined) return {};
  if (kind === 'reset' || kind === 'restore')
    return { firstStart: { state: 'begun', taskIds: [], ...(kind === 'reset' && { wasEmpty: true }) } };
  const { state, taskIds, wasEmpty } = firstStart;
  const isLost = kind === 'failover' && state === 'begun' && wasEmpty && taskIds.length > 0;
  return isLost ? { firstStart: { ...firstStart, state: 'lost' } } : {};
}

/** Returns the phase `load` of a restore. It admits no task yet. */
export function loadOf(
  { id, nodeId, stamp, reason, startedAtMs }: Omit<OperationBase, 'stepAtMs'>,
  { from }: PendingLoad,
  nowMs: number,
): VolumeOperation {
  const base = { id, nodeId, stamp, reason, startedAtMs, stepAtMs: nowMs };
  return { ...base, kind: 'restore', step: 'load', restoreFrom: from, load: { admitted: [] } };
}

function nextDataOf({ data, operation }: Operating): VolumeData {
  const { kind, nodeId, stamp, standby } = operation;
  const { nodeId: source, stamp: before = stamp } = data ?? {};
  assert(
    before.uid !== stamp.uid || before.generation <= stamp.generation,
    'a commit never returns to an earlier generation',
  );
  assert(nextPhaseOf(operation) === undefined, 'a commit follows the last phase');
  return {
    stamp,
    nodeId,
    state: kind === 'reset' ? 'new' : 'ready',
    ...(kind === 'move' && source !== undefined && { movedFrom: source }),
    ...(standby && { standbyId: standby.id }),
  };
}

function historyOf(
  view: StoreView,
  volume: Operating,
  nowMs: number,
): Pick<VolumeData, 'replacement' | 'pendingLoad'> {
  const { kind } = volume.operation;
  const { replacement, pendingLoad } = replacesData(kind)
    ? { replacement: replacementOf(view, volume, kind, nowMs), pendingLoad: pendingLoadOf(view, volume) }
    : (kind === 'move' && volume.data) || {};
  return { ...(replacement && { replacement }), ...(pendingLoad && { pendingLoad }) };
}

function replacementOf(
  view: StoreView,
  volume: Operating,
  kind: Replacement['kind'],
  nowMs: number,
): Replacement {
  const { data, operation } = volume;
  const { id: operationId, isAutomatic } = operation;
  const others = (operation.group ?? []).flatMap(
    (name) => (name !== volume.id && view.volumes.get(name)) || [],
  );
  if (data?.replacement && [volume, ...others].every(repeatsLoad)) return data.replacement;
  const own = data?.nodeId && {
    nodeId: data.nodeId,
    generation: data.stamp.generation,
    ...lastMarkOf(volume),
  };
  // Files whose dump was never loaded are nothing to go back to.
  const isSkipped = data?.pendingLoad !== undefined || retriesWith(volume, others);
  const former = isSkipped ? data?.replacement?.former : own;
  const earlier = rewindsOf(data?.replacement).slice(isSkipped ? 1 : 0, EARLIER_REWINDS_MAX);
  return {
    ...{ kind, operationId, atMs: nowMs, asOfMs: asOfMsOf(view, volume, nowMs), holdsServices: true },
    ...(former && { former }),
    ...((isAutomatic || data?.isUnconfirmed) && { isAutomatic: true }),
    ...(earlier.length > 0 && { earlier }),
    ...(operation.status?.hostname && { hostname: operation.status.hostname }),
  };
}

function asOfMsOf(view: StoreView, volume: Operating, nowMs: number): number {
  const { data, copies, operation } = volume;
  const { nodeId, status, restoreFrom } = operation;
  const source = restoreFrom && view.volumes.get(restoreFrom.volume);
  const loss = source?.losses?.find(({ id }) => id === restoreFrom?.lossId);
  if (source && loss) return formerAsOfMs(loss, snapshotMsOfLoss(source, loss));
  if (restoreFrom?.asidePath !== undefined && data?.replacement) {
    const { asides } = copies.find((copy) => copy.nodeId === nodeId) ?? {};
    const aside = asides?.find(({ path }) => path === restoreFrom.asidePath);
    return formerAsOfMs(data.replacement, snapshotMsOf(aside, data.replacement.former?.mark));
  }
  const replayedMs = view.volumes.get(operation.logTarget?.database ?? '')?.operation?.status?.asOfMs;
  return failoverAsOfMs(view, volume, nowMs) ?? replayedMs ?? status?.asOfMs ?? status?.backup?.atMs ?? 0;
}

/** Whether the volume's last restore has failed at the dump of one of the others. An undo must take all of them back to the same time. */
function retriesWith({ data, operation }: Operating, others: readonly VolumeRow[]): boolean {
  const last = data?.replacement;
  if (last?.former === undefined || operation.restoreFrom?.asidePath !== undefined) return false;
  return others.some(
    (other) =>
      other.data?.pendingLoad?.triedWith !== undefined &&
      other.data.replacement?.operationId === last.operationId,
  );
}

function repeatsLoad({ data, operation }: VolumeRow): boolean {
  return data?.pendingLoad !== undefined && sameValue(data.pendingLoad.from, operation?.restoreFrom);
}

/** In a stored restore without `group`, which a release before 0.6.0 began, the node runs the restore command by itself. */
function pendingLoadOf(view: StoreView, volume: Operating): PendingLoad | undefined {
  const { restoreFrom, group, status } = volume.operation;
  if (!restoreFrom || !group || !status?.backup) return undefined;
  const hasCommand = groupOf(view, volume).some((each) => settingsOfVolume(view, each).restoreCommand);
  // The labels of an unused volume come with its first service.
  if (!hasCommand && volume.users.length > 0) return undefined;
  const interruptions = volume.data?.pendingLoad?.interruptions ?? 0;
  return { from: { volume: restoreFrom.volume, backupId: status.backup.id }, interruptions };
}
