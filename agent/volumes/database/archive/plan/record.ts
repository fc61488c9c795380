import { DAY_MS } from '#proto/base/duration.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf } from '#proto/types/volumes/database-log.ts';
import type { Segment } from '../../follower/plan/chain.ts';

/* Divides the log of a chain into batches. proto/types/volumes/log-archive.ts reads them. */

/** What a node stores beside a chain's log. */
export interface ArchiveRecord {
  /** The location to which the batches go. */
  readonly repository: string;
  /** The batch that grows. */
  readonly number: number;
  readonly fromMs: number;
  /** The name of its first segment. */
  readonly first: string;
  /** `fromMs` of the first batch after the last gap. */
  readonly sinceMs: number;
  /** The directory has all commits from before this time. */
  readonly completeUntilMs: number;
  /** `files` changes with each write to the directory. */
  readonly uploaded?: { readonly untilMs: number; readonly files: string };
  /** The snapshots that were written since replaced ones were last deleted. */
  readonly uploads: number;
  readonly hasDropped?: boolean;
}

/** The node keeps the files of the open batch, and a restore may fetch them in vain. */
const BATCH_BYTES_MAX = 2 ** 30;
const BATCH_SHARE_OF_FREE_DISK_MAX = 1 / 8;
/** Batches expire whole. */
const BATCH_MS_MAX = DAY_MS;

/** The oldest segment of a directory, and when the follower began it. */
export interface Oldest {
  readonly name: string;
  readonly createdAtMs: number;
}

/** Returns the record with a batch that the directory has whole. After a gap, only later backups can use it. */
export function withWholeBatch(
  record: ArchiveRecord | undefined,
  repository: string,
  oldest: Oldest,
): ArchiveRecord {
  const isSame = record?.repository === repository;
  if (isSame && oldest.name <= record.first) return record;
  const { number = -1, completeUntilMs = 0, uploads = 0 } = record ?? {};
  const start = {
    number: number + 2,
    fromMs: oldest.createdAtMs,
    sinceMs: oldest.createdAtMs,
    first: oldest.name,
  };
  const uploaded = isSame && record.uploaded;
  return {
    repository,
    ...start,
    completeUntilMs,
    uploads,
    ...(uploaded && { uploaded }),
    ...(isSame && { hasDropped: true }),
  };
}

export interface Upload {
  readonly uploaded: NonNullable<ArchiveRecord['uploaded']>;
  readonly segments: readonly Segment[];
  /** When the segments were listed. */
  readonly atMs: number;
  readonly freeBytes: number;
}

/**
 * Returns the record after an upload. The next batch begins with the last two segments: the newest is unfinished, and the last
 * record of a backup may begin in the one before.
 */
export function afterUpload({ hasDropped: _, ...before }: ArchiveRecord, upload: Upload): ArchiveRecord {
  const { segments, atMs, freeBytes, uploaded } = upload;
  const record = { ...before, uploaded, uploads: before.uploads + 1 };
  const closed = segments.slice(0, -2);
  const bytes = closed.reduce((sum, segment) => sum + segment.bytes, 0);
  const isFull = bytes >= Math.min(BATCH_BYTES_MAX, freeBytes * BATCH_SHARE_OF_FREE_DISK_MAX);
  const next = segments[closed.length];
  if (next === undefined || closed.length === 0 || !(isFull || atMs - record.fromMs >= BATCH_MS_MAX))
    return record;
  return { ...record, number: record.number + 1, fromMs: atMs, first: next.name };
}

/** Whether no follower adds to the chain any more. */
export function hasEnded(volume: AssignedVolume, chainId: string): boolean {
  const chain = chainOf(volume);
  return chain?.id !== chainId || chain.isClosed === true;
}

/** Returns the time before which the follower has all commits, as far as the claim "no loss" shows that; else 0. */
export function claimedUntilMs(volume: AssignedVolume, chainId: string): number {
  const { log, operation } = volume;
  if (log?.chain?.id !== chainId || log.chain.isDamaged) return 0;
  // The claim stays while a failover lasts.
  const isFailingOver = operation?.replay?.isComplete && operation.replay.volume === volume.id;
  const failoverMs = operation?.step === 'replay' ? operation.stepAtMs : operation?.startedAtMs;
  return Math.floor(Math.max(log.claim.completeUntilMs ?? 0, (isFailingOver && failoverMs) || 0));
}
