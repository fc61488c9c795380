import { DAY_MS } from '../../base/duration.ts';
import type { BackupSeries, VolumeBackup } from './backup-state.ts';
import { type BackupSubject, type StoredBackup, seriesTagsOf } from './backups.ts';

/*
 * Counts the backups of a series, so that the loss of an older one is noticed. The record of each backup says how many earlier
 * ones retention has left. All lists of backups are sorted by time.
 */

/** Nothing brings an older backup back, so its loss is reported for a time that alerts and people notice. */
const REPORTED_MS_MIN = DAY_MS;

export function seriesKeyOf(subject: BackupSubject): string {
  return seriesTagsOf(subject).join();
}

/** Returns the backups of a series, without those of the managers whose images are gone. */
function wholeBackupsOf(key: string, stored: readonly StoredBackup[]): StoredBackup[] {
  const ids = new Set(stored.map(({ id }) => id));
  return stored.filter(
    (each) => seriesKeyOf(each) === key && (each.imagesId === undefined || ids.has(each.imagesId)),
  );
}

/** Returns what a node reports with a new backup. `stored` was listed before retention deleted the `deletable` ones. */
export function countSeries(
  written: StoredBackup,
  stored: readonly StoredBackup[],
  deletable: readonly StoredBackup[],
): BackupSeries {
  const key = seriesKeyOf(written);
  const others = wholeBackupsOf(key, stored).filter(({ id }) => id !== written.id);
  const deleted = new Set(deletable.map(({ id }) => id));
  const expired = others.filter(({ id }) => deleted.has(id)).length;
  const newestAtMs = Math.max(written.atMs, others.at(-1)?.atMs ?? 0);
  return { key, kept: others.length - expired, expired, newestAtMs, previousAtMs: others.at(-1)?.atMs ?? 0 };
}

/**
 * Returns the record of a new backup, with the older ones that were lost since the `last`. A backup that a user has requested
 * acknowledges the losses that a check has reported.
 */
export function recordAfter(
  last: VolumeBackup | undefined,
  written: VolumeBackup,
  isRequested: boolean,
): VolumeBackup {
  const [before, { series, atMs }] = [last?.series, written];
  if (series === undefined || before?.key !== series.key || last?.repository !== written.repository)
    return written;
  // A backup whose result the managers never got may have deleted some.
  const isComparable = series.previousAtMs <= before.newestAtMs;
  const isAcknowledged = isRequested && before.missing !== undefined;
  const acknowledged = isAcknowledged ? (before.missing ?? 0) : 0;
  const expected = before.kept - acknowledged + (last?.isMissing || last?.lacksImages ? 0 : 1);
  const gone = isComparable ? Math.max(0, expected - series.kept - series.expired) : 0;
  const { lost: known = 0, lostAtMs = atMs } = before;
  const lost = gone + (isAcknowledged || atMs - lostAtMs >= REPORTED_MS_MIN ? 0 : known);
  if (lost === 0) return written;
  return { ...written, series: { ...series, lost, lostAtMs: gone > 0 ? atMs : lostAtMs } };
}

/** Returns the record with the number of earlier backups that a listing lacks. A newer backup may have deleted them. */
export function withMissingCounted(backup: VolumeBackup, stored: readonly StoredBackup[]): VolumeBackup {
  if (backup.series === undefined) return backup;
  const { missing: _, ...series } = backup.series;
  if (stored.some((each) => each.atMs > series.newestAtMs && seriesKeyOf(each) === series.key)) return backup;
  const missing =
    series.kept - wholeBackupsOf(series.key, stored).filter(({ id }) => id !== backup.id).length;
  return {
    ...backup,
    series: { ...series, ...((missing > 0 || series.lost) && { missing: Math.max(0, missing) }) },
  };
}

/** Returns how many backups before this one are gone, although retention has not deleted them. */
export function lostBefore({ series }: VolumeBackup): number {
  return (series?.missing ?? 0) + (series?.lost ?? 0);
}
