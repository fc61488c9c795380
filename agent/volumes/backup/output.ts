import { ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { type StoredBackup, subjectOf } from '#proto/types/volumes/backups.ts';

/* Reads what restic writes with --json (https://restic.readthedocs.io/en/stable/075_scripting.html). */

/** The length of the ids that restic shows. Version 0.14 reports no longer one after a backup. */
const SHORT_ID_CHARS = 8;

/** Returns Shoal's backups in the output of `restic snapshots`, the oldest first. */
export function parseSnapshots(text: string): StoredBackup[] {
  const snapshots = maybeParseJson(text.trim().split('\n').at(-1) ?? '');
  if (snapshots === null) return [];
  if (!Array.isArray(snapshots)) throw unexpected('snapshots');
  return snapshots.flatMap(backupOf).sort((a, b) => a.atMs - b.atMs);
}

/** Returns all backups in the output of `restic forget` for one group, and those that it would delete; the oldest first. */
export function parseForgetting(text: string): Record<'series' | 'expired', StoredBackup[]> {
  const groups = maybeParseJson(text.split('\n').find((line) => line.startsWith('[')) ?? '[]');
  if (!Array.isArray(groups)) throw unexpected('forget');
  const backupsIn = (...names: string[]): StoredBackup[] =>
    groups
      .flatMap((group: unknown) => names.flatMap((name) => (isJsonObject(group) ? group[name] : [])))
      .flatMap(backupOf)
      .sort((a, b) => a.atMs - b.atMs);
  return { series: backupsIn('keep', 'remove'), expired: backupsIn('remove') };
}

/** A fault that `restic check` reports. `lost`: the index names a file that is missing or cut short, or cannot be read itself. */
export type Fault =
  { readonly kind: 'lost' | 'incomplete' } | { readonly kind: 'rotten'; readonly pack: string };

export function parseFault(line: string): Fault | undefined {
  if (/^pack \w+: (does not exist|unexpected file size)|error loading index/.test(line))
    return { kind: 'lost' };
  const [, pack] =
    /^(?:Pack ID does not match, want|pack) (\w{64})(?:, got| contains \d+ errors)/.exec(line) ?? [];
  if (pack !== undefined) return { kind: 'rotten', pack };
  return /not found in (the )?(index|repository)/.test(line) ? { kind: 'incomplete' } : undefined;
}

function backupOf(snapshot: unknown): StoredBackup[] {
  if (!isJsonObject(snapshot)) return [];
  const { id, time, tags, summary } = snapshot;
  const subject = Array.isArray(tags) ? subjectOf(tags.filter((tag) => typeof tag === 'string')) : undefined;
  const atMs = typeof time === 'string' ? Date.parse(time) : Number.NaN;
  if (subject === undefined || !isId(id) || Number.isNaN(atMs)) return [];
  const size = isJsonObject(summary) && { sizeBytes: countOf(summary['total_bytes_processed']) };
  return [{ ...subject, id: id.slice(0, SHORT_ID_CHARS), atMs, ...size }];
}

/** A line of `restic backup`. */
export type BackupLine =
  | {
      readonly kind: 'status';
      readonly copiedBytes: number;
      readonly totalBytes: number;
      readonly files: number;
    }
  | { readonly kind: 'summary'; readonly id: string; readonly sizeBytes: number };

export function parseBackupLine(line: string): BackupLine | undefined {
  const fields = maybeParseJson(line);
  if (!isJsonObject(fields)) return undefined;
  const { message_type: type, snapshot_id: id } = fields;
  const count = (name: string): number => countOf(fields[name]);
  if (type === 'summary' && isId(id))
    return { kind: 'summary', id: id.slice(0, SHORT_ID_CHARS), sizeBytes: count('total_bytes_processed') };
  if (type !== 'status') return undefined;
  const files = count('files_done') + count('total_files');
  return { kind: 'status', copiedBytes: count('bytes_done'), totalBytes: count('total_bytes'), files };
}

/** Returns the size in the output of `restic stats`. */
export function parseSize(text: string): number {
  const stats = maybeParseJson(text.trim().split('\n').at(-1) ?? '');
  if (!isJsonObject(stats)) throw unexpected('stats');
  return countOf(stats['total_size']);
}

export function unexpected(command: string): ShoalError {
  return new ShoalError(
    'INTERNAL',
    `cannot read the output of restic ${command}: install restic 0.14 or later`,
  );
}

function isId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{8,64}$/.test(value);
}

/** restic leaves out fields that are 0. */
function countOf(value: unknown): number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value > 0 ? value : 0;
}
