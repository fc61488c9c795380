import type { LossView } from '#proto/api/volumes.ts';
import { folderOfLoss, snapshotMsOfLoss } from '#proto/types/volumes/losses.ts';
import type { Volume, WriteLoss } from '#proto/types/volumes/volume.ts';
import { timestamp } from '../api/convert/time.ts';
import { nodeNameOf } from '../orchestrator/slots.ts';
import type { StoreView } from '../store/view.ts';

/** A row carries the time at which its transaction began, by another clock than the leader's. */
const MARGIN_SECONDS = 1;

/** Returns a loss as the API shows it, with its span rounded outwards. */
export function lossView(view: StoreView, volume: Volume, loss: WriteLoss, nowMs: number): LossView {
  const { id, kind, atMs, fromMs, untilMs, earlierCount } = loss;
  const folder = folderOfLoss(volume, loss);
  const snapshotMs = snapshotMsOfLoss(volume, loss);
  return {
    ...{ ID: id, Kind: kind, At: timestamp(atMs) },
    From: timestamp(Math.max(0, Math.floor(fromMs / 1_000) - MARGIN_SECONDS) * 1_000),
    Until: timestamp((Math.ceil((untilMs ?? nowMs) / 1_000) + MARGIN_SECONDS) * 1_000),
    ...(untilMs === undefined && { Ongoing: true }),
    Node: folder ? nodeNameOf(view.nodes, folder.nodeId) : loss.nodeName,
    ...(folder && { Path: folder.path }),
    ...(snapshotMs !== undefined && { SnapshotAt: timestamp(snapshotMs) }),
    ...(earlierCount && { Earlier: earlierCount }),
  };
}
