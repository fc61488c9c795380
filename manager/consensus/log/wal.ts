import type { Entry, HardState } from 'raft-ts';
import { assert } from '#proto/base/assert.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { DiskFile } from './disk.ts';
import { alignUp, BLOCK_BYTES, damagedStateError, RecordCipher } from './encrypted-file.ts';
import type { LogIndex } from './log-index.ts';
import { type Identity, itemBytesMax, type LogItem, writeItem } from './log-items.ts';
import { type EntryRange, readEntries } from './read-entries.ts';
import { type LogContent, readWal, type ScannedWal } from './read-wal.ts';
import { type OpenSegment, SEGMENT, SEGMENT_START, Segments, type SegmentsModules } from './segments.ts';

/** Target size of a record, and of a group that is written and synced together. */
const RECORD_BYTES = 1024 * 1024;
const GROUP_BYTES = 4 * 1024 * 1024;

export interface WalOpts {
  readonly directory: string;
  readonly identity: Identity;
  readonly segmentBytes: number;
}

export interface WalModules extends SegmentsModules {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly log: Log;
  /** Called with the duration of each write and sync. */
  readonly observeSync: (seconds: number) => void;
}

/** The items that one call makes durable. */
export interface WalBatch {
  readonly hardState?: HardState | undefined;
  readonly entries: readonly Entry[];
  /** Empties the log first, to continue after the snapshot at this index. */
  readonly restart?: { readonly index: number; readonly term: number } | undefined;
}

interface OlderSegment {
  readonly number: number;
  /** Offset at which the log ends in this segment. */
  readonly tail: number;
  /** Highest entry index in the segment. */
  readonly lastIndex: number;
  readonly keyId: number;
}

/**
 * The write-ahead log. Each append causes one write and one sync. After a failed append none of its items count as
 * durable; the caller may append the same batch again.
 */
export class Wal {
  readonly #opts: WalOpts;
  readonly #modules: WalModules;
  readonly #segments: Segments;
  readonly #index: LogIndex;
  /** Full segments that still hold needed entries. */
  #older: OlderSegment[];
  #current: (OpenSegment & { tail: number; lastIndex: number; readonly sealer: RecordCipher }) | undefined;
  #number: number;
  #sequence: number;
  #hardState: HardState;
  #scratch = Buffer.alloc(64 * 1024);
  #content = Buffer.alloc(64 * 1024);

  /** Opens the log in a directory and removes an incomplete write at its end. `content` is the state of the log. */
  static open(opts: WalOpts, modules: WalModules): { wal: Wal; content: LogContent } {
    modules.disk.makeDirectory(opts.directory);
    const found = readWal(opts.directory, modules);
    repair(opts.directory, found, modules);
    return { wal: new Wal(opts, modules, found), content: found.content };
  }

  private constructor(opts: WalOpts, modules: WalModules, found: ScannedWal) {
    this.#opts = opts;
    this.#modules = modules;
    this.#index = found.index;
    this.#older = found.segments.map(({ number, tail, lastIndex, keyId }) => ({
      number,
      tail,
      lastIndex,
      keyId,
    }));
    this.#number = found.segments.at(-1)?.number ?? 0;
    this.#sequence = found.nextSequence;
    this.#hardState = found.content.hardState;
    this.#segments = new Segments(opts, modules);
    for (const number of found.stale) this.#segments.retire(number);
  }

  /** Durable on return. */
  append(batch: WalBatch): void {
    const items: LogItem[] = [];
    if (batch.restart !== undefined) items.push({ kind: 'restart', ...batch.restart });
    if (batch.hardState !== undefined) items.push({ kind: 'hard-state', hardState: batch.hardState });
    for (const entry of batch.entries) items.push({ kind: 'entry', entry });
    for (const group of splitBySize(items, GROUP_BYTES)) this.#appendGroup(group);
  }

  /**
   * Reads entries from disk: at least the first, and as many more as can be read quickly. Throws FAILED_PRECONDITION on
   * damage.
   */
  entries(wanted: EntryRange): Entry[] {
    const mark = this.#index.find(wanted.lo);
    const segment = [...this.#older, this.#current].find((one) => one?.number === mark?.segment);
    if (mark === undefined || segment === undefined)
      throw damagedStateError(`the log in ${this.#opts.directory} does not hold entry ${wanted.lo} any more`);
    return readEntries({ directory: this.#opts.directory, mark, tail: segment.tail }, wanted, this.#modules);
  }

  /** Returns the lowest entry index from which the log up to `index` takes at most `bytes`. */
  firstWithin(index: number, bytes: number): number {
    return this.#index.firstWithin(index, bytes);
  }

  /** Deletes the segments whose entries are all older than `firstIndex`. */
  deleteSegmentsBefore(firstIndex: number): void {
    const keep = this.#current === undefined ? this.#older.length - 1 : this.#older.length;
    let free = 0;
    while (free < keep && (this.#older[free] as { lastIndex: number }).lastIndex < firstIndex) free += 1;
    if (free === 0) return;
    for (const { number } of this.#older.splice(0, free)) {
      this.#segments.retire(number);
      this.#index.forgetBefore(number + 1);
    }
    this.#modules.disk.syncDirectory(this.#opts.directory);
  }

  /** Writes the current hard state again, which starts a new segment if the key has changed. */
  startSegment(): void {
    this.#appendGroup([{ kind: 'hard-state', hardState: this.#hardState }]);
  }

  /** Ids of the keys that the segments are encrypted with. */
  get keyIds(): readonly number[] {
    const current = this.#current === undefined ? [] : [this.#current.header.keyId];
    return [...this.#older.map(({ keyId }) => keyId), ...current];
  }

  /** Writes some blocks of the next segment in advance. Called while no write waits. */
  prepareSegment(): void {
    if (this.#current !== undefined && this.#current.tail * 2 > this.#current.bytes) this.#segments.prepare();
  }

  close(): void {
    this.#current?.file.close();
    this.#segments.close();
  }

  #appendGroup(items: readonly LogItem[]): void {
    let records = splitBySize(items, RECORD_BYTES);
    const bytes = records.reduce((sum, record) => sum + RecordCipher.sizeOf(sizeOfAll(record)), 0);
    if (this.#current === undefined || this.#needsNewSegment(this.#current, bytes)) {
      records = [this.#checkpoint(), ...records];
      this.#openSegment(bytes + RecordCipher.sizeOf(sizeOfAll(this.#checkpoint())));
    }
    const segment = this.#current;
    assert(segment !== undefined, 'a segment is open');
    const from = segment.tail;
    const ends = this.#seal(segment.sealer, records);
    this.#write(segment, this.#scratch.subarray(0, ends.at(-1)));
    for (const [position, record] of records.entries()) {
      const [at, end] = [from + (ends[position - 1] ?? 0), from + (ends[position] as number)];
      this.#index.record({ segment: segment.number, at, end, sequence: this.#sequence + position }, record);
    }
    this.#sequence += records.length;
    for (const item of items) this.#updateState(segment, item);
  }

  /** Whether the segment has too little space for `bytes`, or uses an older key. */
  #needsNewSegment({ tail, bytes: size, header }: OpenSegment & { tail: number }, bytes: number): boolean {
    return tail + bytes > size || header.keyId !== this.#modules.keys.current.id;
  }

  /** Returns the first items of every segment: identity and hard state, repeated so that older segments can be deleted. */
  #checkpoint(): LogItem[] {
    return [
      { kind: 'identity', identity: this.#opts.identity },
      { kind: 'hard-state', hardState: this.#hardState },
    ];
  }

  #openSegment(bytes: number): void {
    this.#closeSegment();
    const segment = this.#segments.create(
      this.#number + 1,
      this.#sequence,
      SEGMENT_START + alignUp(bytes, BLOCK_BYTES),
    );
    this.#number = segment.number;
    const sealer = new RecordCipher(SEGMENT, segment.header, this.#modules.keys);
    this.#current = { ...segment, tail: SEGMENT_START, lastIndex: 0, sealer };
  }

  #closeSegment(): void {
    if (this.#current === undefined) return;
    this.#current.file.close();
    const { number, tail, lastIndex, header } = this.#current;
    this.#older.push({ number, tail, lastIndex, keyId: header.keyId });
    this.#current = undefined;
  }

  /** Encrypts the records into #scratch, padded to a whole block, and returns the end offset of each. */
  #seal(sealer: RecordCipher, records: readonly (readonly LogItem[])[]): number[] {
    const ends: number[] = [];
    let at = 0;
    for (const [position, record] of records.entries()) {
      const size = sizeOfAll(record);
      if (this.#content.length < size) this.#content = Buffer.alloc(size);
      let length = 0;
      for (const item of record) length = writeItem(this.#content, length, item);
      this.#growScratch(at, at + RecordCipher.sizeOf(length));
      const sequence = this.#sequence + position;
      const last = position === records.length - 1;
      const label = { sequence, group: this.#sequence, last };
      at = sealer.seal(this.#scratch, at, label, this.#content.subarray(0, length));
      ends.push(at);
    }
    const end = alignUp(at, BLOCK_BYTES);
    this.#scratch.fill(0, at, end);
    ends[ends.length - 1] = end;
    return ends;
  }

  #growScratch(used: number, needed: number): void {
    const bytes = alignUp(needed, BLOCK_BYTES);
    if (bytes <= this.#scratch.length) return;
    const larger = Buffer.alloc(Math.max(bytes, 2 * this.#scratch.length));
    this.#scratch.copy(larger, 0, 0, used);
    this.#scratch = larger;
  }

  /**
   * After a failed write the content of the segment is undefined. The next write starts a new segment, whose header
   * says where this one ends.
   */
  #write(segment: OpenSegment & { tail: number }, bytes: Buffer): void {
    const startedAtMs = this.#modules.clock.monotonicMs();
    try {
      writeDurably(segment.file, bytes, segment.tail);
    } catch (error) {
      this.#closeSegment();
      throw error;
    }
    segment.tail += bytes.length;
    this.#modules.observeSync((this.#modules.clock.monotonicMs() - startedAtMs) / 1000);
  }

  #updateState(segment: { lastIndex: number }, item: LogItem): void {
    if (item.kind === 'hard-state') this.#hardState = item.hardState;
    if (item.kind === 'entry') segment.lastIndex = Math.max(segment.lastIndex, item.entry.index);
  }
}

function writeDurably(file: DiskFile, bytes: Buffer, at: number): void {
  if (file.writeThrough?.(bytes, at)) return;
  file.write(bytes, at);
  file.sync();
}

/** Truncates the last segment where the log ends, so that the rest of an interrupted write can't be read later. */
function repair(directory: string, found: ScannedWal, modules: WalModules): void {
  const last = found.segments.at(-1);
  if (last === undefined || last.tail === last.bytes) return;
  const file = modules.disk.open(last.path, 'write');
  try {
    file.truncate(last.tail);
    file.sync();
  } finally {
    file.close();
  }
  modules.log.debug('truncated the last log segment', {
    directory,
    segment: last.number,
    bytes: last.bytes - last.tail,
  });
}

function sizeOfAll(items: readonly LogItem[]): number {
  return items.reduce((sum, item) => sum + itemBytesMax(item), 0);
}

/** Splits `items` into consecutive lists of at most `bytesMax`; a larger item gets a list of its own. */
function splitBySize(items: readonly LogItem[], bytesMax: number): LogItem[][] {
  const lists: LogItem[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const item of items) {
    const size = itemBytesMax(item);
    if (bytes + size > bytesMax) {
      lists.push([]);
      bytes = 0;
    }
    bytes += size;
    (lists.at(-1) as LogItem[]).push(item);
  }
  return lists;
}
