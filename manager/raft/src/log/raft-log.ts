import { assert, SnapshotTemporarilyUnavailableError } from '../errors.ts';
import type { EntryId, Tracer } from '../trace.ts';
import type { Entry, Snapshot, Storage } from '../types.ts';
import { entriesBytes, entryBytes } from './entry-list.ts';
import { Unstable } from './unstable.ts';

/** See Config. */
export interface LogOpts {
  /** Limit on committed entries that were returned and not yet reported as applied. */
  readonly committedBytesMax: number;
  readonly trace: Tracer | undefined;
}

/**
 * The whole log: the entries in storage, then those that are not durable yet. Invariant: applied <= applying <=
 * committed <= lastIndex. Entries up to `committed` never change.
 */
export class RaftLog {
  readonly #opts: LogOpts;
  readonly #storage: Storage;
  readonly unstable: Unstable;

  /** Highest index known to be durable on a quorum. */
  #committed: number;

  /** Highest index that ready() has returned for applying. */
  #applying: number;

  /** Highest index that the caller reported as applied. */
  #applied: number;

  /** Size of the entries between applied and applying. A single entry may exceed the limit. */
  #applyingBytes = 0;

  /** Whether the limit is reached: no entries are returned until some are reported as applied. */
  #applyingPaused = false;

  constructor(opts: LogOpts, storage: Storage) {
    this.#opts = opts;
    this.#storage = storage;
    this.unstable = new Unstable(storage.lastIndex() + 1, opts.trace);
    this.#committed = storage.firstIndex() - 1;
    this.#applying = this.#committed;
    this.#applied = this.#committed;
  }

  get committed(): number {
    return this.#committed;
  }

  get applying(): number {
    return this.#applying;
  }

  get applied(): number {
    return this.#applied;
  }

  get firstIndex(): number {
    const snapshot = this.unstable.snapshot;
    return snapshot === undefined ? this.#storage.firstIndex() : snapshot.meta.index + 1;
  }

  get lastIndex(): number {
    return this.unstable.end - 1;
  }

  /** Index and term of the last entry. */
  get last(): EntryId {
    const index = this.lastIndex;
    const term = this.term(index);
    assert(term !== undefined, `the term of the last entry, ${index}, is unknown`);
    return { term, index };
  }

  /** Returns the term at an index; undefined outside the log. Also works for the index just before `firstIndex`. */
  term(index: number): number | undefined {
    const term = this.unstable.term(index);
    if (term !== undefined) return term;
    return index + 1 < this.firstIndex || index > this.lastIndex ? undefined : this.#storage.term(index);
  }

  matches(id: EntryId): boolean {
    return this.term(id.index) === id.term;
  }

  /** Whether a log that ends with `last` is at least as up to date as the local log (Raft paper, section 5.4.1). */
  isUpToDate(last: EntryId): boolean {
    const own = this.last;
    return last.term > own.term || (last.term === own.term && last.index >= own.index);
  }

  /** Returns entries from `lo` on, up to `bytesMax` bytes but at least one entry; undefined if they were compacted. */
  entriesFrom(lo: number, bytesMax: number): readonly Entry[] | undefined {
    if (lo > this.lastIndex) return [];
    return lo < this.firstIndex ? undefined : this.slice(lo, this.lastIndex + 1, bytesMax);
  }

  /** Whether reading this entry takes long, because it is not in memory. */
  takesLong(index: number): boolean {
    return index < (this.#storage.firstAtHand?.() ?? 0);
  }

  /** Returns the existing entries lo <= index < hi, up to `bytesMax` bytes but at least one entry. */
  slice(lo: number, hi: number, bytesMax: number): readonly Entry[] {
    const border = this.unstable.offset;
    if (lo >= border) return this.unstable.slice(lo, hi, bytesMax);
    const stable = this.#storage.entries(lo, Math.min(hi, border), bytesMax);
    if (hi <= border || stable.length < border - lo) return stable;
    const room = bytesMax - entriesBytes(stable);
    const rest = this.unstable.slice(border, hi, room);
    // unstable.slice returns one entry even if it exceeds `room`; leave it out, because `stable` is not empty.
    if (rest.length === 1 && entryBytes(rest[0] as Entry) > room) return stable;
    return [...stable, ...rest];
  }

  /** Appends the leader's own entries. */
  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    assert(first.index > this.#committed, `entry ${first.index} is committed and must not be replaced`);
    this.unstable.append(entries);
  }

  /**
   * Appends a leader's entries, which follow `prev`. Local entries from the first conflict on are replaced. Returns the
   * index of the last new entry, or undefined if the log does not contain `prev`.
   */
  maybeAppend(prev: EntryId, entries: readonly Entry[], committed: number): number | undefined {
    if (!this.matches(prev)) return undefined;
    const lastNew = prev.index + entries.length;
    const newEntries = this.#firstNew(entries);
    if (newEntries < entries.length) this.append(newEntries === 0 ? entries : entries.slice(newEntries));
    this.commitTo(Math.min(committed, lastNew));
    return lastNew;
  }

  /** Position of the first entry that is missing here or has another term. */
  #firstNew(entries: readonly Entry[]): number {
    for (let at = 0; at < entries.length; at += 1) {
      const entry = entries[at] as Entry;
      if (entry.index > this.lastIndex) return at;
      if (this.matches(entry)) continue;
      const ownTerm = this.term(entry.index) ?? 0;
      this.#opts.trace?.({ kind: 'log-conflict', index: entry.index, term: entry.term, ownTerm });
      return at;
    }
    return entries.length;
  }

  /**
   * Returns the last position at which the local log may match a log that has `term` at `index`: the last local entry at or
   * before `index` whose term is at most `term`. The returned term is 0 if the local term there is unknown.
   */
  findConflictByTerm(index: number, term: number): EntryId {
    for (let at = index; at > 0; at -= 1) {
      const own = this.term(at);
      if (own === undefined) return { index: at, term: 0 };
      if (own <= term) return { index: at, term: own };
    }
    return { index: 0, term: 0 };
  }

  /** Commits up to an index if the entry there has this term (Raft paper, section 5.4.2). */
  maybeCommit(index: number, term: number): boolean {
    if (index <= this.#committed || this.term(index) !== term) return false;
    this.commitTo(index);
    return true;
  }

  /** Raises the commit index; it never decreases. */
  commitTo(index: number): void {
    if (index <= this.#committed) return;
    assert(index <= this.lastIndex, `commit ${index} is beyond the log, which ends at ${this.lastIndex}`);
    this.#committed = index;
  }

  /** Whether there are entries to apply. `allowUnstable` includes entries that the same Ready makes durable. */
  hasNextCommitted(allowUnstable: boolean): boolean {
    // While a snapshot waits to be restored, no entries are applied: the snapshot replaces the entries up to its index, and
    // later entries must be applied after it.
    if (this.#applyingPaused || this.unstable.snapshot !== undefined) return false;
    return this.#applying < this.#appliableIndex(allowUnstable);
  }

  nextCommitted(allowUnstable: boolean): readonly Entry[] {
    if (!this.hasNextCommitted(allowUnstable)) return [];
    const room = this.#opts.committedBytesMax - this.#applyingBytes;
    assert(room > 0, 'entries are handed out beyond the limit of what is being applied');
    return this.slice(this.#applying + 1, this.#appliableIndex(allowUnstable) + 1, room);
  }

  #appliableIndex(allowUnstable: boolean): number {
    return allowUnstable ? this.#committed : Math.min(this.#committed, this.unstable.offset - 1);
  }

  /** Records that ready() returned the committed entries up to `index`; `bytes` is their size. */
  acceptApplying(index: number, bytes: number, allowUnstable: boolean): void {
    assert(index <= this.#committed, `entry ${index} is handed out before it is committed`);
    this.#applying = index;
    this.#applyingBytes += bytes;
    // If the limit cut this batch short, pause until entries are reported as applied: many small batches are slower.
    this.#applyingPaused =
      this.#applyingBytes >= this.#opts.committedBytesMax || index < this.#appliableIndex(allowUnstable);
  }

  /** Records that entries up to `index` are applied; `bytes` is their size. */
  appliedTo(index: number, bytes: number): void {
    const expected = index >= this.#applied && index <= this.#committed;
    assert(expected, `applied ${index}, but ${this.#applied} is applied and ${this.#committed} committed`);
    this.#applied = index;
    this.#applying = Math.max(this.#applying, index);
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes);
    this.#applyingPaused = this.#applyingBytes >= this.#opts.committedBytesMax;
  }

  /** Empties the log, which continues after this snapshot. */
  restore(snapshot: Snapshot): void {
    this.#opts.trace?.({
      kind: 'snapshot-restoring',
      snapshot: { term: snapshot.meta.term, index: snapshot.meta.index },
      commit: this.#committed,
      applied: this.#applied,
      applying: this.#applying,
      unstableOffset: this.unstable.offset,
      unstableOffsetInProgress: this.unstable.offsetInProgress,
      unstableLength: this.unstable.length,
    });
    this.#committed = snapshot.meta.index;
    this.unstable.restore(snapshot);
  }

  /** Returns the newest snapshot for a peer that needs it; undefined while one is being created. */
  snapshot(): Snapshot | undefined {
    if (this.unstable.snapshot !== undefined) return this.unstable.snapshot;
    try {
      return this.#storage.snapshot();
    } catch (error) {
      if (error instanceof SnapshotTemporarilyUnavailableError) return undefined;
      throw error;
    }
  }

  /** Whether `wanted` accepts an entry lo <= index < hi. Reads the entries in pages. */
  some(lo: number, hi: number, wanted: (entry: Entry) => boolean): boolean {
    let at = lo;
    while (at < hi) {
      const page = this.slice(at, hi, this.#opts.committedBytesMax);
      if (page.some(wanted)) return true;
      at += page.length;
    }
    return false;
  }
}
