import { refused } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import {
  folderOfLoss,
  LOSSES_MAX,
  mayHoldLoss,
  openLossesOf,
  snapshotMsOfLoss,
  unacknowledgedText,
} from '#proto/types/volumes/losses.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { Volume, WriteLoss } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { failoverAsOfMs, hasOtherWriters, losesNothing } from '../database/coverage.ts';
import { groupOf } from './group.ts';
import { dataLossOf } from './nodes.ts';
import type { Operating, VolumeRow } from './operation.ts';
import { outcomeOf, replacesData } from './operation.ts';

/* Keeps the record of the writes that a volume may have lost. */

type Losses = Pick<Volume, 'losses'>;

/** Returns the field `losses` if the commit of a volume's operation changes it. */
export function lossesAfter(view: StoreView, volume: Operating, nowMs: number): Losses {
  const { restoreFrom } = volume.operation;
  if (restoreFrom?.lossId !== undefined && restoreFrom.volume === volume.id)
    return acknowledged(
      volume,
      (loss) =>
        loss.id === restoreFrom.lossId && !loss.earlierCount && snapshotMsOfLoss(volume, loss) === undefined,
    );
  const loss = newLossOf(view, volume, nowMs);
  return loss ? { losses: bounded([...(volume.losses ?? []), loss]) } : {};
}

/** No client has written to files whose dump is not loaded. To all others, a program on the lost server may have written unseen. */
function newLossOf(view: StoreView, volume: Operating, nowMs: number): WriteLoss | undefined {
  const { id, kind, isAutomatic, standby } = volume.operation;
  const { nodeId, stamp, pendingLoad } = volume.data ?? {};
  if (!replacesData(kind) || (kind !== 'failover' && !isAutomatic) || !nodeId || !stamp || pendingLoad)
    return undefined;
  if (kind === 'failover' && volume.operation.replay && losesNothing(view, volume)) return undefined;
  const group = groupOf(view, volume);
  const isSilent = standby?.isFenced || dataLossOf(view, nodeId) === undefined;
  return {
    ...{ id: sharedIdOf(volume, group) ?? id, kind, nodeId, nodeName: nodeNameOf(view.nodes, nodeId), stamp },
    ...{ group: group.map((each) => each.id), atMs: nowMs, fromMs: fromMsOf(view, volume, nowMs) },
    ...lastMarkOf(volume),
    ...(isSilent && { untilMs: nowMs }),
  };
}

/** Returns the field `mark` if the managers know a mark of the volume's present data. */
export function lastMarkOf({ mark, data }: VolumeRow): Pick<Volume, 'mark'> {
  return mark && isSameStamp(mark, data?.stamp) ? { mark } : {};
}

/** Volumes of one task with unequal policies are replaced one after the other, but their folders show one moment. */
function sharedIdOf({ id, data, losses = [] }: Volume, group: readonly Volume[]): number | undefined {
  const latest = group.flatMap((other) => {
    const last = other.losses?.at(-1);
    return last && other.data?.stamp.generation === last.stamp.generation + 1 ? last : [];
  });
  return latest.find(
    (loss) =>
      loss.nodeId === data?.nodeId && loss.group.includes(id) && losses.every((own) => own.id < loss.id),
  )?.id;
}

/** A backup that does not name its pause has the time of its upload, which is later. */
function fromMsOf(view: StoreView, volume: Operating, nowMs: number): number {
  const { standby, status } = volume.operation;
  // The log does not have the files of other services.
  if (standby && hasOtherWriters(view, volume)) return standby.atMs;
  const uploadMs = status?.backup?.atMs ?? 0;
  return (
    failoverAsOfMs(view, volume, nowMs) ??
    status?.asOfMs ??
    Math.min(uploadMs, outcomeOf(volume, 'backup')?.startedAtMs ?? uploadMs)
  );
}

/** Drops the oldest acknowledged loss, or else joins the oldest two. */
function bounded(losses: readonly WriteLoss[]): readonly WriteLoss[] {
  if (losses.length <= LOSSES_MAX) return losses;
  const settled = losses.findIndex(({ isAcknowledged }) => isAcknowledged);
  if (settled >= 0) return losses.toSpliced(settled, 1);
  const [first, { untilMs, ...second }, ...rest] = losses as [WriteLoss, WriteLoss, ...WriteLoss[]];
  const joined = {
    ...second,
    fromMs: Math.min(first.fromMs, second.fromMs),
    ...(untilMs && first.untilMs && { untilMs: Math.max(untilMs, first.untilMs) }),
    earlierCount: (first.earlierCount ?? 0) + 1,
  };
  return [joined, ...rest];
}

/** Ends the spans of the losses whose task has stopped, as the report of a node shows. A task stops before its folder goes. */
export function withEndedLosses(row: VolumeRow, reporter: NodeId, nowMs: number): VolumeRow {
  if (row.losses === undefined) return row;
  const folder = row.copies.find(({ nodeId }) => nodeId === reporter)?.folder;
  const hasEnded = (loss: WriteLoss): boolean =>
    folderOfLoss(row, loss) !== undefined ||
    (reporter === loss.nodeId && !isSameStamp(folder?.stamp, loss.stamp));
  const losses = row.losses.map((loss) =>
    loss.untilMs === undefined && !loss.earlierCount && hasEnded(loss) ? { ...loss, untilMs: nowMs } : loss,
  );
  return { ...row, losses };
}

export function acknowledged({ losses }: Losses, isChosen: (loss: WriteLoss) => boolean): Losses {
  return losses
    ? { losses: losses.map((loss) => (isChosen(loss) ? { ...loss, isAcknowledged: true } : loss)) }
    : {};
}

export function findLoss({ id: name, losses = [] }: Volume, id: number): WriteLoss {
  const loss = losses.find((each) => each.id === id);
  if (loss !== undefined) return loss;
  const known =
    losses.length > 0 ? `expected ${losses.map((each) => each.id).join(' or ')}` : 'none is recorded';
  throw refused(`volume ${name} has no loss ${id}: ${known}`);
}

/** Returns why a volume, or its copies on one node, must stay for the sake of lost writes; undefined if they may go. */
export function whyKeptForLoss(volume: Volume, nodeId?: NodeId): string | undefined {
  const { folder, asides = [] } = volume.copies.find((copy) => copy.nodeId === nodeId) ?? {};
  const isAtRisk = (loss: WriteLoss): boolean =>
    nodeId === undefined ||
    [...asides, folder?.stamp].some((each) => each !== undefined && mayHoldLoss(loss, each));
  return openLossesOf(volume).some(isAtRisk) ? unacknowledgedText(volume.id) : undefined;
}
