import { assert } from '../errors.ts';
import type { Tracer } from '../trace.ts';
import type { Entry, Snapshot } from '../types.ts';
import { EntryList } from './entry-list.ts';

/**
 * The tail of the log that is not known to be durable: an optional snapshot, then entries. Entries that ready() has returned
 * for writing are "in progress". They stay here until the write is reported, because they may be overwritten meanwhile.
 */
export class Unstable {
  readonly #trace: Tracer | undefined;
  readonly #list: EntryList;
  #snapshot: Snapshot | undefined;
  #snapshotInProgress = false;
  /** Entries before this index are being written. offset <= offsetInProgress <= end. */
  #offsetInProgress: number;

  /** `offset`: the index after the last durable entry. */
  constructor(offset: number, trace: Tracer | undefined) {
    this.#list = new EntryList(offset);
    this.#offsetInProgress = offset;
    this.#trace = trace;
  }

  get snapshot(): Snapshot | undefined {
    return this.#snapshot;
  }

  /** Index after the last durable entry. */
  get offset(): number {
    return this.#list.offset;
  }

  get offsetInProgress(): number {
    return this.#offsetInProgress;
  }

  get length(): number {
    return this.#list.length;
  }

  /** Index after the last entry of the whole log. */
  get end(): number {
    return this.#list.end;
  }

  /** Returns the term at an index; undefined unless an unstable entry or the unstable snapshot has that index. */
  term(index: number): number | undefined {
    if (index >= this.#list.offset) return this.#list.at(index)?.term;
    return this.#snapshot?.meta.index === index ? this.#snapshot.meta.term : undefined;
  }

  slice(lo: number, hi: number, bytesMax: number): Entry[] {
    return this.#list.slice(lo, hi, bytesMax);
  }

  get hasNextEntries(): boolean {
    return this.#offsetInProgress < this.#list.end;
  }

  /** Entries that were not returned for writing yet. */
  nextEntries(): Entry[] {
    return this.#list.slice(this.#offsetInProgress, this.#list.end, Number.POSITIVE_INFINITY);
  }

  /** The snapshot that was not returned for writing yet. */
  nextSnapshot(): Snapshot | undefined {
    return this.#snapshotInProgress ? undefined : this.#snapshot;
  }

  /** Records that ready() has returned all unstable entries and the snapshot for writing. */
  acceptInProgress(): void {
    this.#offsetInProgress = this.#list.end;
    this.#snapshotInProgress = this.#snapshot !== undefined;
  }

  /** Records that the entries up to `index` are durable. Ignored if the entry at `index` no longer has `term`. */
  stableTo(index: number, term: number): void {
    const own = this.#list.at(index)?.term;
    if (own === undefined) this.#trace?.({ kind: 'stable-missing', index });
    else if (own !== term) this.#trace?.({ kind: 'stable-overwritten', index, term, ownTerm: own });
    else {
      this.#list.dropBefore(index + 1);
      this.#offsetInProgress = Math.max(this.#offsetInProgress, this.#list.offset);
    }
  }

  stableSnapshotTo(index: number): void {
    if (this.#snapshot?.meta.index !== index) return;
    this.#snapshot = undefined;
    this.#snapshotInProgress = false;
  }

  /** Empties the log, which continues after the snapshot. */
  restore(snapshot: Snapshot): void {
    this.#list.reset(snapshot.meta.index + 1);
    this.#offsetInProgress = this.#list.offset;
    this.#snapshot = snapshot;
    this.#snapshotInProgress = false;
  }

  /** Adds entries. They replace all existing entries at or after the first new index. */
  append(entries: readonly Entry[]): void {
    const from = (entries[0] as Entry).index;
    assert(from <= this.#list.end, `entries from ${from} leave a gap after ${this.#list.end - 1}`);
    if (from < this.#list.end) {
      if (from <= this.#list.offset) this.#list.reset(from);
      else this.#list.truncate(from);
      this.#trace?.({ kind: 'log-overwritten', from, whole: from === this.#list.offset });
    }
    this.#offsetInProgress = Math.min(this.#offsetInProgress, from);
    this.#list.extend(entries);
  }
}
