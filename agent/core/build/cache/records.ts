/** Kinds of build cache, under BuildKit's names. */
export type CacheKind = 'regular' | 'exec.cachemount' | 'source.local';

/** One removable part of the build cache: the result of an instruction, or a folder. */
export interface CacheRecord {
  readonly id: string;
  readonly kind: CacheKind;
  readonly description: string;
  readonly bytes: number;
  readonly createdAtMs: number;
  /** End of the last build that used the record; undefined if no build has used it again. */
  readonly usedAtMs: number | undefined;
  readonly useCount: number;
  readonly parents: readonly string[];
  /** A running build or a container uses it. */
  readonly inUse: boolean;
  /** An image contains the same files, so removing the record frees no disk space. */
  readonly shared: boolean;
}

/** What to remove from the build cache. Without limits, everything that matches. */
export interface CacheRule {
  /** Includes records that share their files with images. */
  readonly all?: boolean;
  readonly matches?: (record: CacheRecord) => boolean;
  /** Keeps records that were used within this time. */
  readonly keepMs?: number;
  /** Cache size in bytes that is kept regardless of the other limits. */
  readonly reservedBytes?: number;
  /** Removes records until the cache is not larger than this. */
  readonly usedBytesMax?: number;
  /** Removes records until this much of the disk is free. */
  readonly freeBytesMin?: number;
}

export interface DiskState {
  readonly nowMs: number;
  readonly freeBytes: number;
}

/** Returns the records that a rule removes, least recently used first. Pure. */
export function chooseRemovals(
  records: readonly CacheRecord[],
  rule: CacheRule,
  { nowMs, freeBytes }: DiskState,
): CacheRecord[] {
  let total = bytesFreedBy(records);
  const kept = bytesToKeep(total, rule, freeBytes);
  const isOld = (record: CacheRecord): boolean => !rule.keepMs || lastUse(record) <= nowMs - rule.keepMs;
  const candidates = records
    .filter((record) => !record.inUse && (rule.all || !record.shared) && isOld(record))
    .filter((record) => rule.matches?.(record) ?? true)
    // Instructions of one build were used at the same time. Later instructions go first, as they are useless without earlier ones.
    .sort((a, b) => lastUse(a) - lastUse(b) || b.createdAtMs - a.createdAtMs);
  const removals: CacheRecord[] = [];
  for (const record of candidates) {
    if (total <= kept) break;
    total -= bytesFreedBy([record]);
    removals.push(record);
  }
  return removals;
}

/** Returns the bytes that the cache may keep; -1 if the rule has no limit, so that records of size 0 are removed too. */
function bytesToKeep(total: number, rule: CacheRule, freeBytes: number): number {
  const { reservedBytes = 0, usedBytesMax = 0, freeBytesMin = 0 } = rule;
  if (reservedBytes === 0 && usedBytesMax === 0 && freeBytesMin === 0) return -1;
  const missing = Math.max(0, freeBytesMin - freeBytes);
  const isLimited = usedBytesMax > 0 || freeBytesMin > 0;
  const allowed = isLimited ? Math.min(usedBytesMax || total, total - missing) : 0;
  return Math.max(allowed, reservedBytes);
}

function lastUse({ usedAtMs, createdAtMs }: CacheRecord): number {
  return usedAtMs ?? createdAtMs;
}

/** Returns the disk space that removing the records would free. */
export function bytesFreedBy(records: readonly CacheRecord[]): number {
  return records.reduce((bytes, record) => bytes + (record.shared ? 0 : record.bytes), 0);
}
