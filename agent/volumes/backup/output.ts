import { ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { type StoredBackup, subjectOf } from '#proto/types/volumes/backups.ts';
import { batchOf } from '#proto/types/volumes/log-archive.ts';
import type { StoredBatch } from '#proto/types/volumes/stored-backup.ts';

/* Reads what restic writes with --json (https://restic.readthedocs.io/en/stable/075_scripting.html). */

/** The length of the ids that restic shows. Version 0.14 reports no longer one after a backup. */
const SHORT_ID_CHARS = 8;

type Snapshot = Readonly<Record<string, unknown>> & { readonly id: string };

/** Reads the output of `restic snapshots`. */
export function parseSnapshots(text: string): Snapshot[] {
  const snapshots = maybeParseJson(text.trim().split('\n').at(-1) ?? '');
  if (snapshots === null) return [];
  if (!Array.isArray(snapshots)) throw unexpected('snapshots');
  return snapshots.filter(isSnapshot);
}

/** Reads the output of `restic cat snapshot`, which lacks the id. */
export function parseSnapshot(id: string, text: string): Snapshot {
  const snapshot = maybeParseJson(text);
  if (!isJsonObject(snapshot)) throw unexpected('cat');
  return { ...snapshot, id };
}

function isSnapshot(value: unknown): value is Snapshot {
  return isJsonObject(value) && isId(value['id']);
}

/** Returns the snapshots that are Shoal's backups, the oldest first. */
export function backupsIn(snapshots: readonly unknown[]): StoredBackup[] {
  return snapshots.flatMap(backupOf).sort((a, b) => a.atMs - b.atMs);
}

/** Returns the snapshots that have the logs of databases, the oldest first. */
export function batchesIn(snapshots: readonly Snapshot[]): StoredBatch[] {
  const batches = snapshots.flatMap(({ id, time, tags }) => {
    const batch = Array.isArray(tags) ? batchOf(tags.filter((tag) => typeof tag === 'string')) : undefined;
    const atMs = typeof time === 'string' ? Date.parse(time) : Number.NaN;
    return batch && !Number.isNaN(atMs) ? { ...batch, id: id.slice(0, SHORT_ID_CHARS), atMs } : [];
  });
  return batches.sort((a, b) => a.atMs - b.atMs);
}

/** Returns the backups that `restic forget` would delete. */
export function parseExpired(text: string): StoredBackup[] {
  const groups = maybeParseJson(text.split('\n').find((line) => line.startsWith('[')) ?? '[]');
  if (!Array.isArray(groups)) throw unexpected('forget');
  return backupsIn(groups.flatMap((group: unknown) => (isJsonObject(group) ? group['remove'] : [])));
}

/**
 * What a line of `restic check` claims. Neither its exit code nor the JSON of newer versions tells a failed request from damage.
 * - `absent`: the index names a file that the storage has not listed, perhaps because the listing has failed.
 * - `resized`: the storage has listed the file with another size.
 * - `suspect`: reading the file has failed. After a complete download, `hashes` has the hash of what arrived.
 * - `broken-index`: a file of the index has arrived, with wrong contents.
 * - `incomplete`: a backup needs data that the index lacks.
 */
export type Claim =
  | { readonly kind: 'broken-index' | 'incomplete' }
  | { readonly kind: 'absent' | 'resized'; readonly pack: string }
  | { readonly kind: 'suspect'; readonly pack: string; readonly hashes: readonly string[] };

export function parseClaim(line: string): Claim | undefined {
  const [, pack, rest = ''] = /^(?:Pack ID does not match, want|pack) ([0-9a-f]{64})(.*)/.exec(line) ?? [];
  if (pack === undefined) {
    if (/error loading index.*(invalid data returned|ciphertext verification failed)/.test(line))
      return { kind: 'broken-index' };
    return /not found in (the )?(index|repository)/.test(line) ? { kind: 'incomplete' } : undefined;
  }
  if (rest.startsWith(': does not exist')) return { kind: 'absent', pack };
  if (rest.startsWith(': unexpected file size')) return { kind: 'resized', pack };
  if (!/^(, got| contains \d+ errors| failed to download)/.test(rest)) return undefined;
  return { kind: 'suspect', pack, hashes: rest.match(/[0-9a-f]{64}/g) ?? [] };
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
