import type { NodeId } from '../ids.ts';
import { snapshotMsOf } from './replacements.ts';
import type { AsideFolder, Volume, WriteLoss } from './volume.ts';

export const LOSSES_MAX = 8;

export function openLossesOf({ losses = [] }: Pick<Volume, 'losses'>): WriteLoss[] {
  return losses.filter(({ isAcknowledged }) => !isAcknowledged);
}

/** Whether a folder that was set aside may have the writes of a loss. Releases before 0.6.0 did not mark it. */
export function mayHoldLoss(
  { stamp, earlierCount }: Pick<WriteLoss, 'stamp' | 'earlierCount'>,
  { generation }: Pick<AsideFolder, 'generation'>,
): boolean {
  return earlierCount ? generation <= stamp.generation : generation === stamp.generation;
}

/** Returns the folder with the writes of a loss; undefined unless a node has reported it as set aside. */
export function folderOfLoss(
  { copies }: Pick<Volume, 'copies'>,
  loss: WriteLoss,
): (AsideFolder & { readonly nodeId: NodeId }) | undefined {
  const folders = copies
    .flatMap(({ nodeId, asides }) => asides.map((aside) => ({ ...aside, nodeId })))
    .filter(({ generation }) => generation === loss.stamp.generation);
  // Standby copies, and earlier volumes of this name, are set aside with the same generation.
  return (
    folders.find(({ lossId }) => lossId === loss.id) ??
    folders.find(({ nodeId, sinceMs }) => nodeId === loss.nodeId && sinceMs >= loss.atMs)
  );
}

/** Returns the time of a loss's folder if its node has returned with an older state of it, which lacks writes, too. */
export function snapshotMsOfLoss(volume: Pick<Volume, 'copies'>, loss: WriteLoss): number | undefined {
  return snapshotMsOf(folderOfLoss(volume, loss), loss.mark);
}

/** Returns why nothing of a volume with an unacknowledged loss is deleted, with the remedy. */
export function unacknowledgedText(name: string): string {
  return `a loss of its writes is not acknowledged: see "shoal status", recover what you need, and run "shoal volume acknowledge ${name}"`;
}
