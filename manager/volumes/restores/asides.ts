import type { PlannedRestore, RestorePlan, RestoreWish } from '#proto/api/restores.ts';
import { isoTime } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import { openLossesOf, snapshotMsOfLoss } from '#proto/types/volumes/losses.ts';
import { formerAsOfMs } from '#proto/types/volumes/replacements.ts';
import type { Volume, WriteLoss } from '#proto/types/volumes/volume.ts';
import { timestamp } from '../../api/convert/time.ts';
import { groupOf } from '../../orchestrator/volumes/operations/group.ts';
import { findLoss } from '../../orchestrator/volumes/operations/losses.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import { requireFolderOfLoss } from '../../orchestrator/volumes/operations/restores.ts';
import type { StoreView } from '../../store/view.ts';
import { dueJobsAfter } from './due-jobs.ts';
import { replacedOf } from './plan.ts';

/** Plans the restore of the folders that a loss has left: that of the wish's volume, then those that were lost with it. Pure. */
export function planFromAside(view: StoreView, { Volumes = [], LossID, Alone }: RestoreWish): RestorePlan {
  const named = findVolume(view, Volumes[0] ?? '');
  const { id, group } = LossID === undefined ? onlyLossOf(named) : findLoss(named, LossID);
  const others = group
    .flatMap((name) => (name !== named.id && view.volumes.get(name)) || [])
    .filter(({ losses }) => !Alone && losses?.some((loss) => loss.id === id));
  const rows = [named, ...others];
  const times = new Map(
    rows.map((row) => [row.id, formerAsOfMs(findLoss(row, id), snapshotMsOfLoss(row, findLoss(row, id)))]),
  );
  const snapshots = rows.filter((row) => snapshotMsOfLoss(row, findLoss(row, id)) !== undefined);
  const leftOut = groupOf(view, named).filter((row) => !times.has(row.id));
  return {
    Volumes: rows.map((row) => plannedOf(view, row, findLoss(row, id))),
    ...dueJobsAfter(view, times),
    Warnings: [
      ...snapshots.map(
        (row) =>
          `The old data of volume ${row.id} is from a snapshot. It lacks the later writes, and may be older than the present data.`,
      ),
      ...leftOut.map((row) => `Volume ${row.id} shares a task with ${named.id}, and is left out.`),
    ],
  };
}

/** Acknowledged losses count only if there is no other. */
function onlyLossOf(volume: Volume): WriteLoss {
  const open = openLossesOf(volume);
  const losses = open.length > 0 ? open : (volume.losses ?? []);
  const [only, second] = losses;
  if (only === undefined)
    throw refused(
      `no loss of writes is recorded for volume ${volume.id}. For the data that a restore has replaced, use --undo. For other old data, "shoal volume inspect ${volume.id}" shows the node and path of each directory that was set aside`,
    );
  if (second === undefined) return only;
  const choices = losses.map(({ id, nodeName, atMs }) => `--loss ${id} (${nodeName}, ${isoTime(atMs)})`);
  throw refused(`volume ${volume.id} has ${losses.length} losses: choose ${choices.join(' or ')}`);
}

function plannedOf(view: StoreView, volume: Volume, loss: WriteLoss): PlannedRestore {
  return {
    ...replacedOf(view, volume.id),
    AsidePath: requireFolderOfLoss(volume, loss).path,
    LossID: loss.id,
    At: timestamp(snapshotMsOfLoss(volume, loss) ?? loss.atMs),
    Origin: 'this volume',
    LoadsDump: false,
  };
}
