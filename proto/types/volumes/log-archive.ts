import { DAY_MS } from '../../base/duration.ts';
import { isJsonObject, maybeParseJson } from '../../base/json.ts';
import { volumeSettingsOf } from '../settings/read.ts';
import type { LabelMap } from '../specs.ts';
import type { BaseMount, LogBase } from './database-log.ts';
import { isSameLine, type Writer } from './lines.ts';
import type { LogBatch, StoredBackup, StoredBatch } from './stored-backup.ts';

/* A database's log in the backup repository. docs/design/volumes.md#the-log-of-a-database has the rules. All lists are sorted by time. */

/** Each second of this period can be restored. */
export const LOG_KEPT_MS = 7 * DAY_MS;

/** Whether a volume's log goes to its repository. `settings` are those of `withSwarmDefaults`. */
export function isArchived(settings: LabelMap): boolean {
  const { database, backupRepository, backupSchedule } = volumeSettingsOf({ labels: settings });
  return database !== undefined && backupRepository !== undefined && backupSchedule !== 'never';
}

/** No tag begins with `volume=`, so every release knows that the snapshot is no backup. */
export function tagsOfBatch(batch: LogBatch): string[] {
  const { clusterId, epoch, line, volume, chainId, number, fromMs, untilMs, lastFile } = batch;
  const cluster = { cluster: clusterId, epoch, ...(line && { line: line.id }) };
  const own = { log: volume, chain: chainId, batch: number, from: fromMs, until: untilMs, last: lastFile };
  return ['shoal', ...Object.entries({ ...cluster, ...own }).map(([key, value]) => `${key}=${value}`)];
}

/** Returns undefined for a snapshot that is no batch. */
export function batchOf(tags: readonly string[]): LogBatch | undefined {
  const [clusterId, volume, chainId, lastFile, lineId] = ['cluster', 'log', 'chain', 'last', 'line'].map(
    (key) => tagIn(tags, key),
  );
  const [epoch = 0, number = 0, fromMs = 0, untilMs = 0] = ['epoch', 'batch', 'from', 'until'].map((key) =>
    Number(tagIn(tags, key)),
  );
  const hasNumbers = [epoch, number, fromMs, untilMs].every(Number.isSafeInteger);
  if (!tags.includes('shoal') || !clusterId || !volume || !chainId || !lastFile || !hasNumbers)
    return undefined;
  const line = lineId && { line: { id: lineId, ancestors: [] } };
  return { clusterId, epoch, ...line, volume, chainId, number, fromMs, untilMs, lastFile };
}

/** restic separates tags by commas, and reads quotes. */
export function tagsOfBase({ kind, chainId, image, dataPath, mounts }: LogBase): string[] {
  const values = { database: kind, chain: chainId, image, path: dataPath, mounts: JSON.stringify(mounts) };
  return Object.entries(values).map(
    ([key, value]) => `${key}=${value.replace(/[%,"\s]/g, encodeURIComponent)}`,
  );
}

/** Returns undefined for a backup that no log continues. */
export function baseOf(tags: readonly string[]): LogBase | undefined {
  const [kind, chainId, image, dataPath, mountsText] = ['database', 'chain', 'image', 'path', 'mounts'].map(
    (key) => maybeDecode(tagIn(tags, key)),
  );
  const mounts = maybeParseJson(mountsText ?? '');
  if (kind !== 'postgres' || !chainId || !image || !dataPath) return undefined;
  return Array.isArray(mounts) && mounts.every(isMount)
    ? { kind, chainId, image, dataPath, mounts }
    : undefined;
}

function isMount(value: unknown): value is BaseMount {
  if (!isJsonObject(value)) return false;
  return [value['volume'], value['target'], value['subpath'] ?? ''].every((each) => typeof each === 'string');
}

function tagIn(tags: readonly string[], key: string): string | undefined {
  return tags.find((tag) => tag.startsWith(`${key}=`))?.slice(key.length + 1);
}

function maybeDecode(text = ''): string | undefined {
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

/** Returns the last snapshot of each batch. It has all that the earlier ones have. */
function currentOf(batches: readonly StoredBatch[]): StoredBatch[] {
  const keyOf = ({ clusterId, volume, chainId, number }: StoredBatch): string =>
    [clusterId, volume, chainId, number].join();
  // A clock may have gone back between two uploads.
  const byLength = batches.toSorted((a, b) => a.untilMs - b.untilMs || compare(a.lastFile, b.lastFile));
  return [...new Map(byLength.map((batch) => [keyOf(batch), batch])).values()];
}

function compare(a: string, b: string): number {
  return Number(a > b) - Number(a < b);
}

/** Returns the backups, each with the batches that continue it without a gap. */
export function withLogs(backups: readonly StoredBackup[], batches: readonly StoredBatch[]): StoredBackup[] {
  const current = currentOf(batches).sort((a, b) => a.number - b.number);
  return backups.map((backup) => {
    const log = backup.base ? batchesAfter(backup, current) : [];
    return log.length > 0 ? { ...backup, log } : backup;
  });
}

function batchesAfter(backup: StoredBackup, current: readonly StoredBatch[]): StoredBatch[] {
  const { clusterId, volume, base, moment } = backup;
  const chain = current.filter(
    (each) => each.clusterId === clusterId && each.volume === volume?.name && each.chainId === base?.chainId,
  );
  const first = chain.findLast(({ fromMs }) => moment !== undefined && fromMs <= moment.beganAtMs);
  if (first === undefined) return [];
  return chain.slice(chain.indexOf(first)).filter(({ number }, at) => number === first.number + at);
}

/** The whole seconds to which a database can be restored. */
export interface LogRange {
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Returns the seconds that a backup reaches with its log. Its upload began after its pause. */
export function rangeOf({ atMs, log }: StoredBackup): LogRange | undefined {
  const fromMs = Math.ceil(atMs / 1_000) * 1_000;
  const untilMs = Math.floor((log?.at(-1)?.untilMs ?? 0) / 1_000) * 1_000;
  return fromMs <= untilMs ? { fromMs, untilMs } : undefined;
}

export function reaches(backup: StoredBackup, atMs: number): boolean {
  const range = rangeOf(backup);
  return range !== undefined && range.fromMs <= atMs && atMs <= range.untilMs;
}

/** Returns the unbroken ranges of one volume's backups. */
export function rangesOf(backups: readonly StoredBackup[]): LogRange[] {
  const ranges: LogRange[] = [];
  for (const range of backups.flatMap((backup) => rangeOf(backup) ?? [])) {
    const last = ranges.at(-1);
    if (last === undefined || range.fromMs > last.untilMs) ranges.push(range);
    else ranges[ranges.length - 1] = { ...last, untilMs: Math.max(last.untilMs, range.untilMs) };
  }
  return ranges;
}

/**
 * Returns those backups of a series that the log of the last days needs: the one before that period, and each with which a range
 * begins.
 */
export function neededBasesOf(series: readonly StoredBackup[], nowMs: number): StoredBackup[] {
  const sinceMs = nowMs - LOG_KEPT_MS;
  const recent = series.filter((backup) => (rangeOf(backup)?.untilMs ?? sinceMs) > sinceMs);
  const ranges = Map.groupBy(recent, ({ log }) => log?.at(-1)?.id);
  return [...ranges.values()].flatMap(
    (same) => same.findLast(({ atMs }) => atMs <= sinceMs) ?? same[0] ?? [],
  );
}

/** Returns the snapshots of a volume's log that no second of the last days needs. A line deletes only its own. */
export function expiredBatchesOf(
  {
    backups,
    batches,
  }: { readonly backups: readonly StoredBackup[]; readonly batches: readonly StoredBatch[] },
  of: Writer & { readonly volume: string },
  nowMs: number,
): StoredBatch[] {
  const ofVolume = backups.filter(
    (each) => each.volume?.name === of.volume && each.clusterId === of.clusterId,
  );
  const needed = new Set(neededBasesOf(ofVolume, nowMs).flatMap(({ log = [] }) => log.map(({ id }) => id)));
  return batches.filter(
    (batch) =>
      batch.volume === of.volume &&
      isSameLine(batch, of) &&
      batch.atMs <= nowMs - LOG_KEPT_MS &&
      !needed.has(batch.id),
  );
}

/** Returns the snapshots of a volume's log that a later one of their batch has replaced. */
export function supersededOf(
  batches: readonly StoredBatch[],
  of: Writer & { readonly volume: string },
): StoredBatch[] {
  const own = batches.filter((batch) => batch.volume === of.volume && isSameLine(batch, of));
  const current = new Set(currentOf(own));
  return own.filter((batch) => !current.has(batch));
}
