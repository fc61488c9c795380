import type { PlannedRestore, RangeView, RestoreWish } from '#proto/api/restores.ts';
import { isoTime } from '#proto/base/duration.ts';
import { invalid, refused, type ShoalError } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { withPinnedImage } from '#proto/types/specs.ts';
import { chainOf } from '#proto/types/volumes/database-log.ts';
import { isOfCluster } from '#proto/types/volumes/lines.ts';
import { rangeOf, rangesOf, reaches } from '#proto/types/volumes/log-archive.ts';
import type { BackupOfVolume, BackupSet } from '#proto/types/volumes/moments.ts';
import type { StoredBackup } from '#proto/types/volumes/stored-backup.ts';
import { timestamp } from '../../api/convert/time.ts';
import { archiveOf } from '../../orchestrator/volumes/database/archive.ts';
import { settingsOfVolume } from '../../orchestrator/volumes/operations/operation.ts';
import type { StoreView } from '../../store/view.ts';
import { stateOf } from '../state.ts';
import { type Catalog, rowsOf } from './catalog.ts';

/* Decides how far a restore replays the archived logs of databases. Pure. */

const RANGES_NAMED_MAX = 5;

/** Throws INVALID_ARGUMENT for a time that is not in RFC 3339. */
export function checkTime(text: string | undefined): void {
  if (text === undefined || (/^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:\d\d)$/.test(text) && Date.parse(text) >= 0))
    return;
  throw invalid(`invalid time ${JSON.stringify(text)}: expected one such as 2026-01-31T13:00:00Z`);
}

function backupsOf(name: string, { backups, access }: Catalog): StoredBackup[] {
  return backups.filter((backup) => backup.volume?.name === name && isOfCluster(backup, access));
}

/** Returns the unbroken ranges of these volumes. */
export function rangeViews(view: StoreView, names: readonly string[], catalog: Catalog): RangeView[] {
  return names
    .toSorted()
    .flatMap((Volume) =>
      rangesOf(backupsOf(Volume, catalog).map((backup) => withIdleTime(view, backup))).map(
        ({ fromMs, untilMs }) => ({ Volume, From: timestamp(fromMs), Until: timestamp(untilMs) }),
      ),
    );
}

/** While a database commits nothing, its node uploads nothing, and only reports that the archive is complete. */
function withIdleTime(view: StoreView, backup: StoredBackup): StoredBackup {
  const [row, last] = [view.volumes.get(backup.volume?.name ?? ''), backup.log?.at(-1)];
  const archive = row && chainOf(row)?.id === last?.chainId ? archiveOf(row) : undefined;
  if (last === undefined || archive?.uploadedUntilMs !== last.untilMs) return backup;
  return { ...backup, log: [{ ...last, untilMs: archive.untilMs }] };
}

/**
 * Returns the catalog without the pauses that are newer than the backup whose log reaches the wanted time. Such a pause has
 * ended within that second, or no log continues it.
 */
export function withReachingBases({ At }: RestoreWish, catalog: Catalog): Catalog {
  if (At === undefined) return catalog;
  const bases = catalog.backups.filter(
    (each) => isOfCluster(each, catalog.access) && reaches(each, Date.parse(At)),
  );
  const newest = new Map(bases.map((base) => [base.volume?.name, base.atMs]));
  const newer = catalog.backups.filter(({ volume, atMs }) => atMs > (newest.get(volume?.name) ?? atMs));
  const isOfNewer = (backup: StoredBackup): boolean =>
    newer.some(
      (each) => each === backup || (each.moment !== undefined && sameValue(each.moment, backup.moment)),
    );
  return { ...catalog, backups: catalog.backups.filter((backup) => !isOfNewer(backup)) };
}

/** Returns the volumes that get all of their log because their data is lost, and the wish names neither a time nor a backup. */
export function lostNamesOf(view: StoreView, wish: RestoreWish, nowMs: number): string[] {
  if (wish.At !== undefined || wish.BackupID !== undefined) return [];
  return rowsOf(view, wish).flatMap((row) => (isLost(stateOf(view, row, nowMs)) ? row.id : []));
}

export type PlannedReplay = Pick<PlannedRestore, 'Replay' | 'ReplayedAt'>;

/** Returns the replay of each volume that holds a part of a database. Throws if a database cannot return to the wanted time. */
export function replaysFor(
  view: StoreView,
  wish: RestoreWish,
  sets: readonly BackupSet[],
  catalog: Catalog,
  lost: readonly string[] = [],
): Map<string, PlannedReplay> {
  const chosen = sets.flatMap(({ backups }) => backups.map(({ volume }) => volume.name));
  const replays = new Map<string, PlannedReplay>();
  for (const set of sets)
    for (const backup of set.backups) {
      const Database = backup.volume.name;
      const own = lost.includes(Database) ? { WholeLog: true } : wish;
      const atMs = replayedMsOf(view, own, { backup, set }, catalog);
      if (atMs === undefined) continue;
      const Replay = { Database, ...(wish.At !== undefined && { Until: timestamp(atMs) }) };
      for (const { volume } of backup.base?.mounts ?? []) {
        if (!chosen.includes(volume))
          throw refused(
            `the database in volume ${Database} also has files in volume ${volume}, so its log needs both: restore them together`,
          );
        replays.set(volume, { Replay, ReplayedAt: timestamp(atMs) });
      }
    }
  return replays;
}

/** A time at which `shoal backup ls` lists a backup always means a state that can be restored. */
function replayedMsOf(
  view: StoreView,
  { At, WholeLog }: RestoreWish,
  { backup, set }: { readonly backup: BackupOfVolume; readonly set: BackupSet },
  catalog: Catalog,
): number | undefined {
  if (At === undefined) return WholeLog && backup.log ? (rangeOf(backup)?.untilMs ?? set.atMs) : undefined;
  const [atMs, { name }] = [Date.parse(At), backup.volume];
  if (reaches(backup, atMs)) return atMs;
  const row = view.volumes.get(name);
  const isDatabase = row?.users.length ? settingsOfVolume(view, row).database : backup.base?.kind;
  const listed = catalog.backups.filter((each) => each.volume && isOfCluster(each, catalog.access));
  const isListed = set.atMs === atMs || listed.some((each) => Math.floor(each.atMs / 1_000) * 1_000 === atMs);
  if (isDatabase === undefined || isListed) return undefined;
  throw outOfRange(name, atMs, set, catalog);
}

function outOfRange(name: string, atMs: number, earlier: BackupSet, catalog: Catalog): ShoalError {
  const distanceOf = ({ fromMs, untilMs }: { fromMs: number; untilMs: number }): number =>
    Math.max(fromMs - atMs, atMs - untilMs);
  const lines = rangesOf(backupsOf(name, catalog))
    .sort((a, b) => distanceOf(a) - distanceOf(b))
    .slice(0, RANGES_NAMED_MAX)
    .sort((a, b) => a.fromMs - b.fromMs)
    .map(({ fromMs, untilMs }) => `\n  any second from ${secondOf(fromMs)} to ${secondOf(untilMs)}`);
  return refused(
    `the log of volume ${name} does not cover ${secondOf(atMs)}. --at can be${lines.join('')}\n  ${secondOf(earlier.atMs)}, the last backup before that time, without its log`,
  );
}

function secondOf(ms: number): string {
  return isoTime(ms).replace(/\.\d+/, '');
}

/** A backup is replayed with the image that has written it, which another major version could not start. */
export function imageWarningsOf(view: StoreView, { base, volume: { name } }: BackupOfVolume): string[] {
  const { log } = view.volumes.get(name) ?? {};
  const task = log && view.services.get(log.serviceId)?.spec.task;
  const image = task && withPinnedImage(task).container.image;
  const [then, now] = [base?.image, image].map((each) => each?.split('@')[0]);
  if (then === undefined || now === undefined || then === now) return [];
  return [
    `The backup of volume ${name} is of the image ${then}, but its service now runs ${now}. Another major version cannot use it.`,
  ];
}
