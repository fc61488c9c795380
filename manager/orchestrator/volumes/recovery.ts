import { MINUTE_MS } from '#proto/base/duration.ts';
import { humanAge } from '#proto/text/age.ts';
import type { Service } from '#proto/types/objects.ts';
import type { VolumeBackup } from '#proto/types/volumes/backup-state.ts';
import { compareCopies } from '#proto/types/volumes/copies.ts';
import { hasLastingNodeFolder, hostFoldersText, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { folderOfLoss, snapshotMsOfLoss } from '#proto/types/volumes/losses.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import type { WriteMark } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { isGone, nodeNameOf } from '../slots.ts';
import { coveredUntilMs, losesNoCommit, standbyMarkOf } from './database/coverage.ts';
import { rebuildText } from './members.ts';
import { replacesData, settingsOfVolume, type VolumeRow } from './operations/operation.ts';

/* What is left of a volume if its node is lost, and how its tasks continue. */

/** Returns the last backup, unless a restore would not find it: it is missing, or the labels now name another repository. */
export function restorableBackupOf(view: StoreView, volume: VolumeRow): VolumeBackup | undefined {
  const { lastBackup } = volume;
  if (lastBackup?.isMissing) return undefined;
  const location = settingsOfVolume(view, volume).backupRepository?.location;
  if (location === undefined) return undefined;
  return lastBackup?.repository === undefined || isAt(lastBackup, location) ? lastBackup : undefined;
}

/** A copy of a volume's data outside its node. */
export interface Recovery {
  /** The command of `shoal volume` that continues from it. */
  readonly verb: 'failover' | 'restore';
  /** Such as `backup`, or `standby copy on w2`. */
  readonly what: string;
  readonly atMs: number;
  readonly mark: WriteMark | undefined;
  /** With its log, it has every confirmed commit. */
  readonly isComplete?: boolean;
}

/** A backup carries the time at which its upload began, and needs a download. So it must be clearly newer to win. */
const FRESHER_MS_MIN = MINUTE_MS;

/** Returns the copies from which a volume can continue, the newest first. Times decide only about copies without marks. */
export function recoveriesOf(view: StoreView, volume: VolumeRow): Recovery[] {
  const [{ standby }, last] = [volume, restorableBackupOf(view, volume)];
  const backups: Recovery[] = last
    ? [{ verb: 'restore', what: 'backup', atMs: last.atMs, mark: last.mark }]
    : [];
  if (standby === undefined || isGone(view.nodes.get(standby.nodeId))) return backups;
  const [atMs, mark] = [coveredUntilMs(volume, standby.atMs), standbyMarkOf(volume)];
  const copy: Recovery = {
    verb: 'failover',
    what: `standby copy on ${nodeNameOf(view.nodes, standby.nodeId)}`,
    atMs,
    mark,
  };
  if (losesNoCommit(volume)) return [{ ...copy, isComplete: true }, ...backups];
  const order = compareCopies(mark, last?.mark);
  const isSecond = order === 'unknown' ? atMs < (last?.atMs ?? 0) - FRESHER_MS_MIN : order === 'older';
  return isSecond ? [...backups, copy] : [copy, ...backups];
}

export function recoveryOf(view: StoreView, volume: VolumeRow): Recovery | undefined {
  return recoveriesOf(view, volume)[0];
}

/** Returns a text such as `backup, 3 hours old`, about the newest copy or the one that `verb` takes. */
export function recoveryText(
  view: StoreView,
  volume: VolumeRow,
  nowMs: number,
  verb?: Recovery['verb'],
): string {
  const recovery = recoveriesOf(view, volume).find((each) => each.verb === (verb ?? each.verb));
  if (recovery?.isComplete) return `${recovery.what}, no loss`;
  return recovery ? `${recovery.what}, ${humanAge(recovery.atMs, nowMs).toLowerCase()} old` : 'no backup';
}

/** Returns the commands that let tasks continue without the data. It has no ages, so that a stored copy of it stays true. */
export function waysOutOf(view: StoreView, volume: VolumeRow): string {
  const node = absentStandbyOf(view, volume);
  return `${node ? `start ${node}, whose standby copy has every transaction, or ` : ''}${commandsOf(view, volume)}`;
}

/** Returns the name of the standby node if it is down, and would continue without loss. */
export function absentStandbyOf({ nodes }: StoreView, volume: VolumeRow): string | undefined {
  const node = volume.standby && nodes.get(volume.standby.nodeId);
  return node && isGone(node) && losesNoCommit(volume) ? nodeNameOf(nodes, node.id) : undefined;
}

function commandsOf(view: StoreView, volume: VolumeRow): string {
  const { id } = volume;
  const rebuild = rebuildText(view, volume);
  if (rebuild !== undefined) return rebuild;
  const recovery = recoveryOf(view, volume);
  const reset = `"shoal volume reset ${id}" to start empty`;
  const others = [...waysToOldData(view, volume).slice(-1), reset].join(', or ');
  if (recovery !== undefined)
    return `run "shoal volume ${recovery.verb} ${id}" for the last ${recovery.what}, or ${others}`;
  if (settingsOfVolume(view, volume).backupRepository === undefined)
    return `run ${others}, because it has no backup`;
  if (volume.lastBackup?.isMissing)
    return `run ${others}; its last backup is missing, but "shoal volume backups ${id}" lists any older ones`;
  // Managers that were restored from a backup do not know of the later ones.
  return `run ${others}; no backup of it is recorded, but "shoal volume backups ${id}" reads the repository`;
}

/**
 * Returns the ways out for a node that is down, in a text that may be stored. Whether tasks that have outlived their daemon still
 * serve depends on the time, so it leaves that case to the status.
 */
export function waysWithoutNodeOf(view: StoreView, volume: VolumeRow): string {
  const { data, servedAtMs } = volume;
  const status = data?.nodeId && view.nodes.get(data.nodeId)?.status;
  return status?.state === 'down' && servedAtMs !== undefined && servedAtMs >= (status.sinceMs ?? 0)
    ? 'see "shoal status" before you give up data: its tasks have outlived the daemon, and may still serve'
    : waysOutOf(view, volume);
}

/** Returns the commands that go back to data that a returned node has set aside, oldest first. */
function waysToOldData({ nodes }: StoreView, volume: VolumeRow): string[] {
  return (volume.losses ?? []).flatMap((loss) => {
    const nodeId = folderOfLoss(volume, loss)?.nodeId;
    if (nodeId === undefined || isGone(nodes.get(nodeId))) return [];
    const what = snapshotMsOfLoss(volume, loss) === undefined ? 'the data' : 'an older snapshot';
    return `"shoal volume restore ${volume.id} --from-aside --loss ${loss.id}" for ${what} on ${nodeNameOf(nodes, nodeId)} from before the ${loss.kind}`;
  });
}

/** Returns the one command that continues these lost volumes; undefined if nothing is left of any. */
export function recoveryCommandOf(view: StoreView, volumes: readonly VolumeRow[]): string | undefined {
  if (volumes.every(({ operation }) => replacesData(operation?.kind))) return 'shoal volume ls';
  const [verb] = volumes.flatMap((volume) => recoveryOf(view, volume)?.verb ?? []).sort();
  return verb && `shoal volume ${verb} ${volumes.length === 1 ? volumes[0]?.id : '--lost'}`;
}

/** Whether services keep data in a volume that has no backup, although its labels do not say `never`. */
export function lacksBackup(view: StoreView, volume: VolumeRow): boolean {
  const isUsed = volume.data !== undefined && volume.users.some(({ isBound }) => isBound);
  return (
    isUsed &&
    restorableBackupOf(view, volume) === undefined &&
    settingsOfVolume(view, volume).backupSchedule !== 'never'
  );
}

/** Names the host folders that keep these services on a node. No backup has such folders. */
export function unsavedHostFolders(services: Iterable<Pick<Service, 'spec'>>): string[] {
  return [...services].flatMap(({ spec }) =>
    tiedNodeOf(spec) && hasLastingNodeFolder(spec) ? `${hostFoldersText(spec)} of ${spec.name}` : [],
  );
}
