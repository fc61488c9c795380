import { EARLIER_REWINDS_MAX, rewindsOf } from '#proto/types/volumes/replacements.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { VolumeData } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { isOutdated, oldDataAcceptanceOf, outdatedText } from '../outdated.ts';
import { hasData, type Placed, whyBusy } from './begin.ts';
import { groupOf } from './group.ts';
import { nextOperationId, type PutVolume, put, replacingStampOf, withdrawn } from './operation.ts';
import { type AcceptRequest, checkFor, findVolume } from './requests.ts';

/**
 * Makes the older data with which a node has returned the current data, also for the volumes that share its tasks. Throws like
 * the functions of requests.ts.
 */
export function keepOlderData(
  view: StoreView,
  name: string,
  { accepted = [] }: AcceptRequest,
  nowMs: number,
): PutVolume[] {
  const check = checkFor('keep the older data of', name);
  const volume = findVolume(view, name);
  check(
    isOutdated(volume) ? undefined : 'its node has reported no older data, so there is nothing to decide',
  );
  const group = groupOf(view, volume).filter(hasData).filter(isOutdated);
  const acceptance = oldDataAcceptanceOf(volume);
  const danger = `DANGER (${acceptance}): ${outdatedText(view, volume)}. Its tasks would continue without the later writes. If you mean it, repeat the command with --accept ${acceptance}`;
  check(whyBusy(view, group) ?? (accepted.includes(acceptance) ? undefined : danger));
  const operationId = nextOperationId(view, group);
  return group.map((each) => {
    const { standby: _, ...row } = withdrawn(each, 'a user has kept older data', nowMs);
    return put({ ...row, data: keptDataOf(each, operationId, nowMs) });
  });
}

/** A new generation, so that no other snapshot passes for it. It counts as a restore, so that migrations run again. */
function keptDataOf(volume: Placed, operationId: number, nowMs: number): VolumeData {
  const { nodeId, replacement } = volume.data;
  const earlier = rewindsOf(replacement).slice(0, EARLIER_REWINDS_MAX);
  const asOfMs = Math.min(nowMs, dataFolderOf(volume)?.mark?.atMs ?? 0);
  return {
    ...{ nodeId, stamp: replacingStampOf(volume.data), state: 'found', isKept: true },
    replacement: {
      kind: 'restore',
      operationId,
      atMs: nowMs,
      asOfMs,
      holdsServices: true,
      ...(earlier.length > 0 && { earlier }),
    },
  };
}
