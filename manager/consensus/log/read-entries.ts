import type { Entry } from 'raft-ts';
import { entryBytes } from 'raft-ts';
import type { Disk, DiskFile } from './disk.ts';
import {
  alignUp,
  BLOCK_BYTES,
  damagedStateError,
  decodeHeader,
  RECORD_HEADER_BYTES,
  RecordCipher,
} from './encrypted-file.ts';
import type { KeyRing } from './keys.ts';
import type { IndexMark } from './log-index.ts';
import { type LogItem, readItems } from './log-items.ts';
import { SEGMENT, segmentPath } from './segments.ts';

/*
 * Reads entries from the log on disk. This process has either written the data or verified it at startup, so invalid data
 * means damage. The reads block the Raft loop; therefore each call reads a limited amount.
 */

/** After reading this many bytes, a call returns the entries that it has found so far. */
const READ_BYTES = 1024 * 1024;
const WINDOW_BYTES = 64 * 1024;

/** Entries with lo <= index < hi, and the terms they must have. */
export interface EntryRange {
  readonly lo: number;
  readonly hi: number;
  /** Limit on the size of the result, as counted by entryBytes. The first entry may exceed it. */
  readonly bytesMax: number;
  readonly termAt: (index: number) => number;
}

export interface ReadEntriesModules {
  readonly disk: Disk;
  readonly keys: KeyRing;
}

/** Where to start reading, and the end of the log in that segment. */
export interface LogPosition {
  readonly directory: string;
  readonly mark: IndexMark;
  readonly tail: number;
}

/**
 * Returns at least the first requested entry, and those stored close after it. Throws FAILED_PRECONDITION on damage.
 */
export function readEntries(where: LogPosition, wanted: EntryRange, modules: ReadEntriesModules): Entry[] {
  const { mark, tail, directory } = where;
  const path = segmentPath(directory, mark.segment);
  const records = new SegmentRecords(path, tail, modules);
  try {
    const found = new EntryCollector(wanted);
    let { at, sequence } = mark;
    while (at < tail && !found.full && (found.entries.length === 0 || at - mark.at < READ_BYTES)) {
      const { items, end } = records.read(at, sequence);
      for (const item of items) found.take(item);
      at = end;
      sequence += 1;
    }
    if (found.entries.length > 0) return found.entries;
    throw damagedStateError(`${SEGMENT.name} ${path} does not hold entry ${wanted.lo} any more`);
  } finally {
    records.close();
  }
}

/** Collects the requested entries in order. Overwritten versions have another term and are skipped. */
class EntryCollector {
  readonly #wanted: EntryRange;
  readonly entries: Entry[] = [];
  full = false;
  #bytes = 0;

  constructor(wanted: EntryRange) {
    this.#wanted = wanted;
  }

  take(item: LogItem): void {
    const { lo, hi, bytesMax, termAt } = this.#wanted;
    const index = lo + this.entries.length;
    if (this.full || item.kind !== 'entry' || item.entry.index !== index) return;
    if (item.entry.term !== termAt(index)) return;
    this.#bytes += entryBytes(item.entry);
    if (this.#bytes <= bytesMax || this.entries.length === 0) this.entries.push(item.entry);
    this.full = this.#bytes >= bytesMax || index + 1 === hi;
  }
}

/** Reads the records of a segment through a buffer. */
class SegmentRecords {
  readonly #path: string;
  readonly #tail: number;
  readonly #file: DiskFile;
  readonly #sealer: RecordCipher;
  #window: Buffer = Buffer.alloc(0);
  #windowAt = 0;

  constructor(path: string, tail: number, { disk, keys }: ReadEntriesModules) {
    this.#path = path;
    this.#tail = tail;
    this.#file = disk.open(path, 'read');
    try {
      this.#sealer = new RecordCipher(SEGMENT, decodeHeader(SEGMENT, path, this.#load(0, BLOCK_BYTES)), keys);
    } catch (error) {
      this.#file.close();
      throw error;
    }
  }

  /** Returns the items of the record at `at`, and the offset of the next record. */
  read(at: number, sequence: number): { items: LogItem[]; end: number } {
    const bytes = this.#recordAt(at);
    const record = this.#sealer.find(bytes, 0);
    if (record?.sequence !== sequence)
      throw damagedStateError(
        `${SEGMENT.name} ${this.#path} is damaged at byte ${at}: it was complete when it was written`,
      );
    const items = readItems(this.#sealer.open(bytes, record));
    return { items, end: record.last ? alignUp(at + record.end, BLOCK_BYTES) : at + record.end };
  }

  close(): void {
    this.#file.close();
  }

  /** Returns the bytes from `at` on, at least as many as the record's header announces. */
  #recordAt(at: number): Buffer {
    const heldEntries = this.#from(at);
    const known = heldEntries.length >= RECORD_HEADER_BYTES ? heldEntries : this.#load(at, WINDOW_BYTES);
    if (known.length < RECORD_HEADER_BYTES) return known;
    const size = RecordCipher.sizeOf(RecordCipher.lengthIn(known));
    return size <= known.length ? known : this.#load(at, size);
  }

  #from(at: number): Buffer {
    const offset = at - this.#windowAt;
    return offset < 0 ? this.#window.subarray(0, 0) : this.#window.subarray(offset);
  }

  #load(at: number, bytes: number): Buffer {
    const size = Math.min(Math.max(bytes, WINDOW_BYTES), this.#tail - at);
    const window = Buffer.allocUnsafe(size);
    this.#window = window.subarray(0, this.#file.read(window, at));
    this.#windowAt = at;
    return this.#window;
  }
}
