import { isoTime } from '#proto/base/duration.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { compareCopies, recordOf } from '#proto/types/volumes/copies.ts';
import { isBehindLog } from '#proto/types/volumes/database-log.ts';
import { dataFolderOf, isSameStamp } from '#proto/types/volumes/rules.ts';
import type { StoreView } from '../../store/view.ts';
import { nodeNameOf } from '../slots.ts';
import { rebuildText } from './members.ts';
import type { VolumeRow } from './operations/operation.ts';
import { recoveriesOf } from './recovery.ts';

/* A volume whose node has come back with older data than it has had, as from a snapshot of its disk. */

/** The node decides this, because a late report may carry an earlier mark than the directory has. */
export function isOutdated(volume: VolumeRow): boolean {
  if (volume.data?.newerCopy !== undefined || isBehindLog(volume)) return true;
  return dataFolderOf(volume)?.isOutdated === true && isSameStamp(volume.mark, volume.data?.stamp);
}

export function oldDataAcceptanceOf({ id }: Pick<VolumeRow, 'id'>): string {
  return acceptanceOf('old-data', id);
}

interface WayOn {
  readonly command: string;
  readonly source: string;
}

/** Returns the ways to continue an outdated volume, the one that loses least first. Copies older than the directory are left out. */
export function waysOnOf(view: StoreView, volume: VolumeRow): [WayOn, ...WayOn[]] {
  const own = recordOf(dataFolderOf(volume));
  const copies = recoveriesOf(view, volume)
    .filter(
      ({ verb, mark }) =>
        compareCopies(mark, own) === 'newer' || (verb === 'failover' && isBehindLog(volume)),
    )
    .map(({ verb, what, atMs, isComplete }) => ({
      command: `shoal volume ${verb} ${volume.id}`,
      source: `the ${what}${isComplete ? ', which has every transaction' : ` of ${isoTime(atMs)}`}`,
    }));
  const command = `shoal volume keep ${volume.id} --accept ${oldDataAcceptanceOf(volume)}`;
  const keeping = { command, source: 'the older data' };
  if (rebuildText(view, volume) !== undefined) {
    const source = 'a rebuild of this member from the others, if they replicate its data';
    return [{ command: `shoal volume reset ${volume.id}`, source }, ...copies, keeping];
  }
  const [best = keeping, ...others] = [...waysToLaterData(view, volume), ...copies, keeping];
  return [best, ...others];
}

/** Managers follow a generation that they do not know only after a recovery, because any node could claim one. */
function waysToLaterData({ nodes }: StoreView, { data, copies }: VolumeRow): WayOn[] {
  const { nodeId, generation = 0 } = data?.newerCopy ?? {};
  const isLater = generation > (data?.stamp.generation ?? 0);
  if (!nodeId || !isLater || !copies.some((copy) => copy.nodeId === nodeId && copy.folder)) return [];
  const source = `the data on ${nodeNameOf(nodes, nodeId)}, which the manager then follows`;
  return [{ command: 'docker swarm init --force-new-cluster', source }];
}

/** Describes the directory of an outdated volume. */
export function outdatedText(view: StoreView, volume: VolumeRow): string {
  const { data, mark } = volume;
  const ownMs = dataFolderOf(volume)?.mark?.atMs;
  const node = data?.nodeId && nodeNameOf(view.nodes, data.nodeId);
  if (data?.newerCopy) {
    const { nodeId } = data.newerCopy;
    const copy = nodeId ? `${nodeNameOf(view.nodes, nodeId)} has a copy` : 'the repository has a backup';
    return `node ${node} has returned with older data, as from a snapshot: ${copy} with writes that it lacks`;
  }
  const follower = isBehindLog(volume) && volume.log?.chain?.nodeId;
  if (follower)
    return `node ${node} has returned with older data, as from a snapshot: the log on ${nodeNameOf(view.nodes, follower)} has transactions that it lacks`;
  const times = ownMs && mark ? `: it is of ${isoTime(ownMs)}, but was used until ${isoTime(mark.atMs)}` : '';
  return `node ${node} has returned with older data, as from a snapshot${times}`;
}

/** Returns why a volume's data must not be used or copied, with the ways on; undefined unless it is outdated. */
export function whyOutdated(view: StoreView, volume: VolumeRow): string | undefined {
  if (!isOutdated(volume)) return undefined;
  const ways = waysOnOf(view, volume).map(({ command, source }) => `"${command}" for ${source}`);
  return `${outdatedText(view, volume)}. Bringing its newest disk back loses nothing. Otherwise run ${ways.join(', or ')}`;
}
