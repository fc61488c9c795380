import type { Segment } from './chain.ts';

/* Decides which parts of a log a node deletes. */

/** Each need is the name of the oldest segment that must stay: `FIRST_SEGMENT` for all, undefined for none. */
export interface RetentionFacts {
  /** Sorted by name. */
  readonly segments: readonly Segment[];
  /** Neither a follower nor a failover will use the chain again. */
  readonly hasEnded: boolean;
  /** What a replay onto the standby copy would read. */
  readonly copyNeedsFrom: string | undefined;
  /** What is not in the backup repository yet. */
  readonly archiveNeedsFrom: string | undefined;
  readonly freeBytes: number;
}

export type Retention =
  /** `isFull`: the standby copy needs more log than the disk can spare, so the follower pauses until there is a newer copy. */
  | { readonly kind: 'keep'; readonly from: string | undefined; readonly isFull: boolean }
  | { readonly kind: 'remove' };

/** Beyond this, the archive gets a gap. pgBackRest prefers that to a full disk, too (`archive-push-queue-max`). */
const ARCHIVE_BACKLOG_BYTES_MAX = 4 * 2 ** 30;

/** Returns what stays of a chain. A log never takes more than half of the space that it could have. */
export function retentionOf(facts: RetentionFacts): Retention {
  const { segments, hasEnded, copyNeedsFrom, archiveNeedsFrom, freeBytes } = facts;
  const bytesMax = (freeBytes + bytesFrom(segments, '')) / 2;
  const backlogBytesMax = Math.min(bytesMax, ARCHIVE_BACKLOG_BYTES_MAX);
  const forArchive =
    archiveNeedsFrom === undefined ? undefined : newestWithin(segments, archiveNeedsFrom, backlogBytesMax);
  if (hasEnded)
    return forArchive === undefined ? { kind: 'remove' } : { kind: 'keep', from: forArchive, isFull: false };
  const isFull = copyNeedsFrom !== undefined && bytesFrom(segments, copyNeedsFrom) > bytesMax;
  const forCopy = segments.find(({ name }) => copyNeedsFrom !== undefined && name >= copyNeedsFrom);
  // The follower continues after its newest complete segment.
  const forFollower = segments.findLast(({ isPartial }) => !isPartial) ?? segments[0];
  const needs = [forArchive, forCopy?.name, forFollower?.name].filter((name) => name !== undefined);
  return { kind: 'keep', from: needs.sort()[0], isFull };
}

function bytesFrom(segments: readonly Segment[], first: string): number {
  return segments.reduce((sum, { name, bytes }) => (name >= first ? sum + bytes : sum), 0);
}

/** Returns the oldest segment from `first` on that fits into `bytesMax` together with all later ones. */
function newestWithin(segments: readonly Segment[], first: string, bytesMax: number): string | undefined {
  let leftBytes = bytesFrom(segments, first);
  for (const { name, bytes } of segments.filter((segment) => segment.name >= first)) {
    if (leftBytes <= bytesMax) return name;
    leftBytes -= bytes;
  }
  return undefined;
}
