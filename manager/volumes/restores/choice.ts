import type { MomentView, RestoreWish, StackBackupsView } from '#proto/api/restores.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { chooseVolumeBackup, isOfCluster } from '#proto/types/volumes/backups.ts';
import { refuseFork } from '#proto/types/volumes/forks.ts';
import type { BackupSet } from '#proto/types/volumes/moments.ts';
import { momentAt, momentsOf, setsOf, volumesOf } from '#proto/types/volumes/moments.ts';
import { timestamp } from '../../api/convert/time.ts';
import { settingsOfVolume } from '../../orchestrator/volumes/operations/operation.ts';
import { companyOf } from '../../orchestrator/volumes/operations/restores.ts';
import type { StoreView } from '../../store/view.ts';
import type { Catalog } from './catalog.ts';
import { rowsOf, volumesOfStack } from './catalog.ts';
import { rangeViews, withReachingBases } from './logs.ts';

/* Chooses the backups of a restore. Pure. */

export interface Choice {
  readonly sets: readonly BackupSet[];
  /** The volumes that should be restored, and have no backup of that time. */
  readonly missing: readonly string[];
  /** Backups up to the wanted time that are newer than the chosen ones, but fit no others. */
  readonly skipped: readonly BackupSet[];
}

interface Candidates {
  /** The volumes that the wish is about. */
  readonly named: readonly string[];
  /** These, and those that may have been saved with them. */
  readonly all: readonly string[];
  /** Those whose backups must fit together. */
  readonly wanted: readonly string[];
  readonly sets: readonly BackupSet[];
}

const MOMENTS_MAX = 500;

export function stackBackups(view: StoreView, Stack: string, catalog: Catalog): StackBackupsView {
  const Ranges = rangeViews(view, candidatesOf(view, { Stack }, catalog).named, catalog);
  return { Moments: stackMoments(view, Stack, catalog), ...(Ranges.length > 0 && { Ranges }) };
}

function stackMoments(view: StoreView, Stack: string, catalog: Catalog): MomentView[] {
  const { sets, wanted } = candidatesOf(view, { Stack }, catalog);
  return momentsOf(sets, wanted, MOMENTS_MAX).map((moment) => ({
    At: timestamp(moment.atMs),
    Volumes: moment.sets
      .flatMap(({ backups, atMs }) =>
        backups.map(({ id, volume }) => ({ Name: volume.name, BackupID: id, At: timestamp(atMs) })),
      )
      .sort((a, b) => a.Name.localeCompare(b.Name)),
    Missing: absentFrom(moment.sets, wanted),
  }));
}

/** Throws NOT_FOUND if the stack, or a volume that is named, has no backup to restore. */
export function chooseBackups(view: StoreView, wish: RestoreWish, all: Catalog): Choice {
  const catalog = withReachingBases(wish, all);
  const candidates = candidatesOf(view, wish, catalog);
  if (wish.BackupID !== undefined) return chooseById(view, candidates, wish.BackupID, catalog);
  const { named, wanted, sets } = candidates;
  const untilMs = wish.At === undefined ? Number.POSITIVE_INFINITY : Date.parse(wish.At);
  const isNamed = (set: BackupSet): boolean => volumesOf(set).some((name) => named.includes(name));
  const chosen = momentAt(sets, wanted, untilMs)?.sets.filter(isNamed) ?? [];
  const missing = absentFrom(chosen, named);
  if (chosen.length === 0 || (wish.Stack === undefined && missing.length > 0))
    throw noMoment(wish, missing, catalog);
  const earlier = catalog.backups.filter(({ atMs }) => atMs <= untilMs);
  for (const backup of chosen.flatMap(({ backups }) => backups)) refuseFork(backup, earlier, catalog.access);
  const isNewer = (set: BackupSet): boolean =>
    chosen.some(
      (each) => each.atMs < set.atMs && volumesOf(each).some((name) => volumesOf(set).includes(name)),
    );
  return { sets: chosen, missing, skipped: sets.filter((set) => set.atMs <= untilMs && isNewer(set)) };
}

function chooseById(
  view: StoreView,
  { named, all }: Candidates,
  backupId: string,
  { backups, access }: Catalog,
): Choice {
  const backup = chooseVolumeBackup(backups, { volume: named[0] ?? '', backupId }, access);
  // If a copy was uploaded twice, the set gets the upload that was asked for.
  const isTwin = (each: StoredBackup): boolean =>
    each !== backup &&
    each.volume?.name === named[0] &&
    Boolean(each.moment) &&
    sameValue(each.moment, backup.moment);
  const sets = setsOf(
    backups.filter((each) => !isTwin(each)),
    all,
    (name) => guessedGroupOf(view, name),
  ).filter((set) => set.backups.some(({ id }) => id === backup.id));
  const lacking = new Set([...sets.flatMap(({ missing }) => missing), ...absentFrom(sets, named)]);
  if (lacking.size === 0) return { sets, missing: [], skipped: [] };
  throw refused(
    `${[...lacking].join(', ')} has no backup from the same moment as backup ${backup.id} of ${named[0]}: choose another backup, or restore this volume with --alone`,
  );
}

function candidatesOf(view: StoreView, wish: RestoreWish, { backups, access }: Catalog): Candidates {
  const own = backups.filter((backup) => isOfCluster(backup, access));
  const named = wish.Stack === undefined ? (wish.Volumes ?? []) : namesOfStack(view, wish.Stack, own);
  const others = wish.Alone
    ? []
    : [
        ...rowsOf(view, wish).map(({ id }) => id),
        ...formerCompanyOf(view, named, wish.BackupID ? backups : own),
      ];
  const all = [...new Set([...named, ...others])].filter(
    (name) => named.includes(name) || hasRepository(view, name),
  );
  // The old backup of a volume that no longer gets any must not hold the others back.
  const current = all.filter((name) => wish.Volumes?.includes(name) || !isUnscheduled(view, name));
  const sets = setsOf(own, all, (name) => guessedGroupOf(view, name));
  const wanted = all.filter(
    (name) => current.includes(name) || !current.some((each) => sharesTask(view, each, name)),
  );
  return { named, all, wanted, sets };
}

/** A stack that was removed with its volumes is known only from its backups. Older ones tell it by their names. */
function namesOfStack(view: StoreView, stack: string, backups: readonly StoredBackup[]): string[] {
  const rows = volumesOfStack(view, stack);
  const known = rows.map(({ id }) => id);
  if (rows.some(({ users }) => users.length > 0)) return known;
  const names = backups.flatMap(({ stack: tagged, volume }) =>
    volume && (tagged === undefined ? volume.name.startsWith(`${stack}_`) : tagged === stack)
      ? volume.name
      : [],
  );
  return [...known, ...new Set(names.filter((name) => view.volumes.get(name)?.data === undefined))];
}

/** Without services, only the last backup of a volume tells which others belong to it. */
function formerCompanyOf(
  view: StoreView,
  names: readonly string[],
  backups: readonly StoredBackup[],
): string[] {
  const isUnused = (name: string): boolean => !view.volumes.get(name)?.users.length;
  return names
    .filter(isUnused)
    .flatMap((name) => backups.findLast(({ volume }) => volume?.name === name)?.moment?.volumes ?? [])
    .filter(isUnused);
}

function guessedGroupOf(view: StoreView, name: string): string {
  return companyOf(view, name) || name;
}

function sharesTask(view: StoreView, a: string, b: string): boolean {
  return guessedGroupOf(view, a) === guessedGroupOf(view, b);
}

function hasRepository(view: StoreView, name: string): boolean {
  const row = view.volumes.get(name);
  return row === undefined || settingsOfVolume(view, row).backupRepository !== undefined;
}

function isUnscheduled(view: StoreView, name: string): boolean {
  return volumeSettingsOf(view.volumes.get(name)).backupSchedule === 'never';
}

function absentFrom(sets: readonly BackupSet[], names: readonly string[]): string[] {
  return names.filter((name) => !sets.some((set) => volumesOf(set).includes(name)));
}

function noMoment(
  { Stack, At }: RestoreWish,
  [volume = '']: readonly string[],
  { backups, access }: Catalog,
): ShoalError {
  const until = At === undefined ? '' : ` up to ${At}`;
  if (Stack !== undefined)
    return new ShoalError(
      'NOT_FOUND',
      `stack ${Stack} has no complete backup${until}: see "shoal backup ls ${Stack}"`,
    );
  // Throws if the volume has no backup of this cluster at all.
  chooseVolumeBackup(backups, { volume }, access);
  return new ShoalError(
    'NOT_FOUND',
    `volume ${volume} has no backup${until} for which the other volumes of its pause have one, too: see "shoal volume backups ${volume}", or restore it with --alone`,
  );
}
