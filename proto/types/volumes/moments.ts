import { MINUTE_MS } from '../../base/duration.ts';
import type { StoredBackup } from './backups.ts';

/* Which backups of several volumes can be restored together. */

export type BackupOfVolume = StoredBackup & Required<Pick<StoredBackup, 'volume'>>;

/** The backups of one pause or stop, or a single one. */
export interface BackupSet {
  readonly backups: readonly BackupOfVolume[];
  /** When the first upload began, in whole seconds. The pause was before. */
  readonly atMs: number;
  /** The volumes of the pause whose backup has failed or was deleted. */
  readonly missing: readonly string[];
}

/** The newest backup that each volume had at a time, if that tears no set apart. */
export interface Moment {
  readonly atMs: number;
  readonly sets: readonly BackupSet[];
}

/** The backups of one schedule or command follow each other within this time. */
const RUN_GAP_MS_MAX = 10 * MINUTE_MS;

export function volumesOf({ backups }: Pick<BackupSet, 'backups'>): string[] {
  return backups.map(({ volume }) => volume.name);
}

/**
 * Returns the sets of these volumes, the newest first. `backups` are sorted by time. Those of releases before 0.6.0 do not name
 * their pause: they belong together if they are of one run, and `groupOf` gives their volumes the same value.
 */
export function setsOf(
  backups: readonly StoredBackup[],
  names: readonly string[],
  groupOf: (name: string) => string = (name) => name,
): BackupSet[] {
  const own = backups.filter((backup): backup is BackupOfVolume => names.includes(backup.volume?.name ?? ''));
  const keyOf = ({ id, clusterId, epoch, line, moment, volume, isLive }: BackupOfVolume): string =>
    isLive ? id : JSON.stringify([clusterId, epoch, line?.id, moment ?? groupOf(volume.name)]);
  const order = new Map(own.map((backup, at) => [backup, at]));
  const rankOf = (set: BackupSet): number => Math.min(...set.backups.map((each) => order.get(each) ?? 0));
  return [...Map.groupBy(own.toReversed(), keyOf).values()]
    .flatMap((same) => (same[0]?.moment ? [same] : runsOf(same, ({ volume }) => [volume.name])))
    .map((same) => setOf(same, names))
    .sort((a, b) => rankOf(b) - rankOf(a));
}

/** A daemon that restarts may upload the same copy twice. */
function setOf(same: readonly BackupOfVolume[], names: readonly string[]): BackupSet {
  const byName = new Map(same.toReversed().map((backup) => [backup.volume.name, backup]));
  return {
    backups: [...byName.values()],
    atMs: Math.floor(Math.min(...same.map(({ atMs }) => atMs)) / 1_000) * 1_000,
    missing: (same[0]?.moment?.volumes ?? []).filter((name) => names.includes(name) && !byName.has(name)),
  };
}

/** Splits items, the newest first, where a volume comes again or much time has passed. */
function runsOf<Item extends { readonly atMs: number }>(
  items: readonly Item[],
  namesOf: (item: Item) => readonly string[],
): Item[][] {
  const runs: Item[][] = [];
  for (const item of items) {
    const run = runs.at(-1) ?? [];
    const isNear = (run.at(-1)?.atMs ?? Number.POSITIVE_INFINITY) - item.atMs <= RUN_GAP_MS_MAX;
    const repeats = run.flatMap(namesOf).some((name) => namesOf(item).includes(name));
    if (isNear && !repeats) run.push(item);
    else runs.push([item]);
  }
  return runs;
}

/**
 * Returns the newest moment up to a time; undefined if there is no complete set. It has each of the `wanted` volumes that had
 * a backup then, and those that were saved with them.
 */
export function momentAt(
  sets: readonly BackupSet[],
  wanted: readonly string[],
  untilMs = Number.POSITIVE_INFINITY,
): Moment | undefined {
  const usable = usableOf(sets, wanted).filter(({ atMs }) => atMs <= untilMs);
  for (const [from, { atMs }] of usable.entries()) {
    const newest = newestOfEach(usable.values().drop(from), wanted);
    if (newest !== undefined) return { atMs, sets: newest };
  }
  return undefined;
}

function usableOf(sets: readonly BackupSet[], wanted: readonly string[]): BackupSet[] {
  return sets.filter(
    (set) => set.missing.length === 0 && volumesOf(set).some((name) => wanted.includes(name)),
  );
}

/** Returns undefined if a volume's newest set also has a volume with a newer backup. */
function newestOfEach(sets: Iterable<BackupSet>, wanted: readonly string[]): BackupSet[] | undefined {
  const chosen: BackupSet[] = [];
  const covered = new Set<string>();
  for (const set of sets) {
    const names = volumesOf(set);
    if (!names.some((name) => wanted.includes(name) && !covered.has(name))) continue;
    if (names.some((name) => covered.has(name))) return undefined;
    chosen.push(set);
    for (const name of names) covered.add(name);
    if (wanted.every((name) => covered.has(name))) break;
  }
  return chosen;
}

/** Returns the moment after each of the last runs of backups, the oldest first. */
export function momentsOf(sets: readonly BackupSet[], wanted: readonly string[], countMax: number): Moment[] {
  const moments: Moment[] = [];
  for (const [last] of runsOf(usableOf(sets, wanted), volumesOf)) {
    if (moments.length >= countMax) break;
    if (last === undefined || last.atMs >= (moments.at(-1)?.atMs ?? Number.POSITIVE_INFINITY)) continue;
    const moment = momentAt(sets, wanted, last.atMs);
    if (moment !== undefined) moments.push(moment);
  }
  return moments.reverse();
}

/** Returns a volume's backup from the newest moment that it shares with those of `others` that this repository has. */
export function newestSharedOf(
  backups: readonly StoredBackup[],
  name: string,
  others: readonly string[],
): StoredBackup | undefined {
  const names = [name, ...others].filter((each) => backups.some(({ volume }) => volume?.name === each));
  const sets = momentAt(setsOf(backups, names), names)?.sets ?? [];
  return sets.flatMap((set) => set.backups).find(({ volume }) => volume.name === name);
}
