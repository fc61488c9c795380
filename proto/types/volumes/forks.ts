import { isoTime } from '../../base/duration.ts';
import { refused } from '../../base/errors.ts';
import {
  isOfCluster,
  isSameLine,
  isUnrecorded,
  lineName,
  recordOf,
  startOfEpoch,
  type Writer,
  writerName,
} from './lines.ts';
import type { StoredBackup } from './stored-backup.ts';

/* Finds the lines between which an operator must choose. All lists of backups are sorted by time. */

export function isOfManagers({ volume, holdsImages }: StoredBackup): boolean {
  return volume === undefined && !holdsImages;
}

/**
 * Returns the lines that no other one continues, each by its newest backup of the managers. Several are a fork, or different
 * clusters.
 */
export function tipsOf(backups: readonly StoredBackup[]): StoredBackup[] {
  const heads: StoredBackup[] = [];
  for (const backup of backups.filter(isOfManagers).reverse())
    if (!heads.some((head) => isSameLine(head, backup))) heads.push(backup);
  heads.sort((a, b) => a.epoch - b.epoch);
  return heads.filter((head) => !heads.some((child) => continues(child, head, backups)));
}

/** Whether `child` comes from the newest state of a line that has written nothing since. */
function continues(child: StoredBackup, head: StoredBackup, backups: readonly StoredBackup[]): boolean {
  const stateAtMs = recordOf(head, child)?.stateAtMs ?? head.atMs;
  return head.epoch < child.epoch && head.atMs <= stateAtMs && isOfCluster(lastOfLine(head, backups), child);
}

/** Returns the newest backup of any kind in the line of this one. */
export function lastOfLine(backup: StoredBackup, backups: readonly StoredBackup[]): StoredBackup {
  return backups.findLast((each) => isSameLine(each, backup)) ?? backup;
}

/** Returns the option that chooses a line, where that comes from, and when it last wrote. */
export function choiceText(head: StoredBackup, backups: readonly StoredBackup[]): string {
  const volume = backups.findLast((each) => each.volume && isSameLine(each, head));
  const times = `managers saved at ${isoTime(head.atMs)}${volume ? `, volumes at ${isoTime(volume.atMs)}` : ''}`;
  return `--backup ${head.id} for cluster ${head.clusterId}: ${writerName(head)}${partingText(head)}; ${times}`;
}

function partingText({ epoch, line }: Writer): string {
  const [parent] = line?.ancestors ?? [];
  const atMs = parent?.untilMs ?? startOfEpoch(epoch);
  if (!Number.isFinite(atMs)) return '';
  const from = parent ? ` from ${lineName(parent)} as of ${isoTime(parent.stateAtMs)}` : '';
  return `, restored at ${isoTime(atMs)}${from}`;
}

/** Returns the backups of the same volume that are newer, and outside the cluster's history. */
export function newerInOtherLines(
  chosen: StoredBackup,
  backups: readonly StoredBackup[],
  cluster: Writer,
): StoredBackup[] {
  return backups.filter(
    (each) => isOfSameVolume(each, chosen) && each.atMs > chosen.atMs && !isOfCluster(each, cluster),
  );
}

function isOfSameVolume(a: StoredBackup, b: StoredBackup): boolean {
  return a.clusterId === b.clusterId && a.volume?.name === b.volume?.name;
}

/** Throws FAILED_PRECONDITION if a volume's newest backup is an ancestor's, and that of another line may be the right one. */
export function refuseFork(chosen: StoredBackup, backups: readonly StoredBackup[], cluster: Writer): void {
  if (isSameLine(chosen, cluster)) return;
  const rival = unseenRivalOf(chosen, backups, cluster) ?? unrecordedRivalOf(chosen, backups, cluster);
  if (rival === undefined) return;
  const name = chosen.volume?.name;
  const commands = [chosen, rival].map(
    (each) =>
      `"shoal volume restore ${name} --backup ${each.id}" for ${writerName(each)} at ${isoTime(each.atMs)}`,
  );
  throw refused(`the backups of volume ${name} fork into two lines: run ${commands.join(', or ')}`);
}

/** A restore from a file shows no fork, and neither does a line that has saved only volumes. */
function unseenRivalOf(
  chosen: StoredBackup,
  backups: readonly StoredBackup[],
  cluster: Writer,
): StoredBackup | undefined {
  if (cluster.line === undefined || cluster.line.isChosen) return undefined;
  return newerInOtherLines(chosen, backups, cluster).findLast((each) => !recordOf(each, cluster));
}

/** If two epochs wrote side by side, no record tells which one is the ancestor. */
function unrecordedRivalOf(
  chosen: StoredBackup,
  backups: readonly StoredBackup[],
  cluster: Writer,
): StoredBackup | undefined {
  if (!isUnrecorded(chosen, cluster)) return undefined;
  return backups.findLast(
    (each) =>
      isOfSameVolume(each, chosen) && each.epoch < chosen.epoch && each.atMs > startOfEpoch(chosen.epoch),
  );
}
