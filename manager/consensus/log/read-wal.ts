import type { Entry, HardState } from 'raft-ts';
import { type Disk, readWholeFile } from './disk.ts';
import {
  alignUp,
  BLOCK_BYTES,
  damagedStateError,
  decodeHeader,
  type FileHeader,
  RecordCipher,
} from './encrypted-file.ts';
import type { KeyRing } from './keys.ts';
import { LogIndex, type RecordPosition } from './log-index.ts';
import { type Identity, type LogItem, readItems } from './log-items.ts';
import { SEGMENT, SEGMENT_START, segmentNumbers, segmentPath } from './segments.ts';

/*
 * Reads the write-ahead log. The records of one write form a group, which is valid only as a whole, and each group is
 * written only after the previous one is durable. So an incomplete group at the end of the log is an interrupted write;
 * an incomplete group with valid records after it is damage.
 */

/** The valid records of a segment file. */
interface ScannedSegment {
  readonly number: number;
  readonly path: string;
  readonly bytes: number;
  /** Id of the key that the segment is encrypted with. */
  readonly keyId: number;
  /**
   * Offset at which the log ends in this segment. The bytes after it are empty or left from an earlier use of the file.
   */
  readonly tail: number;
  /** Highest entry index in the segment, 0 if it has none. */
  readonly lastIndex: number;
  readonly items: readonly LogItem[];
}

/** The state that results from all items of the log. */
export interface LogContent {
  readonly identity: Identity | undefined;
  readonly hardState: HardState;
  /** The commit index as stored. Unlike `hardState.commit`, it may be higher than the last entry on disk. */
  readonly committedIndex: number;
  /** Consecutive; the first may have any index. */
  readonly entries: readonly Entry[];
  /** Position of the snapshot that last replaced the whole log. */
  readonly restart: { readonly index: number; readonly term: number } | undefined;
}

export interface ScannedWal {
  readonly segments: readonly ScannedSegment[];
  /** Numbers of leftover segments that are older than the log. */
  readonly stale: readonly number[];
  readonly nextSequence: number;
  readonly content: LogContent;
  /** Positions of the entries on disk. */
  readonly index: LogIndex;
}

/** Reads the whole log without changing it. Throws FAILED_PRECONDITION on damage, a wrong key or a newer format. */
export function readWal(directory: string, modules: { disk: Disk; keys: KeyRing }): ScannedWal {
  const numbers = segmentNumbers(modules.disk, directory);
  const live = liveSegments(numbers);
  const load = (at: number): LoadedSegment | undefined =>
    at < live.length ? loadSegment(directory, live[at] as number, modules) : undefined;
  const segments: ScannedSegment[] = [];
  const [replay, index] = [new Replay(), new LogIndex()];
  let file = load(0);
  let sequence = file?.header.firstSequence ?? 0;
  while (file !== undefined) {
    const next = load(segments.length + 1);
    const scanned = scan(file, sequence, next?.header.firstSequence);
    for (const item of scanned.found.items) replay.add(item, file.path);
    for (const { place, items } of scanned.records) index.record(place, items);
    segments.push(scanned.found);
    sequence = scanned.nextSequence;
    file = next;
  }
  const stale = numbers.filter((number) => !live.includes(number));
  return { segments, stale, nextSequence: sequence, content: replay.content(), index };
}

/**
 * Returns the last run of consecutive segment numbers. Segments are deleted oldest first, so a segment before a gap is a
 * deleted file that reappeared after a crash.
 */
export function liveSegments(numbers: readonly number[]): number[] {
  const last = numbers.at(-1) ?? 0;
  return numbers.filter((number, at) => last - number === numbers.length - 1 - at);
}

/** The content of a segment file, its header decoded. */
export interface LoadedSegment {
  readonly number: number;
  readonly path: string;
  readonly header: FileHeader;
  readonly sealer: RecordCipher;
  readonly bytes: Buffer;
}

/** Throws FAILED_PRECONDITION if the header is damaged or the key is missing. */
export function loadSegment(
  directory: string,
  number: number,
  modules: { disk: Disk; keys: KeyRing },
): LoadedSegment {
  const path = segmentPath(directory, number);
  const bytes = readWholeFile(modules.disk, path);
  const header = decodeHeader(SEGMENT, path, bytes);
  if (header.number !== number)
    throw damagedStateError(`${SEGMENT.name} ${path} is number ${header.number} renamed`);
  return { number, path, header, sealer: new RecordCipher(SEGMENT, header, modules.keys), bytes };
}

/**
 * Reads the groups of a segment up to sequence number `until`, the first of the next segment. After a failed write the log
 * continues in a new segment, so any records from `until` on in this segment are invalid.
 */
function scan(
  file: LoadedSegment,
  sequence: number,
  until: number | undefined,
): { found: ScannedSegment; records: readonly ScannedRecord[]; nextSequence: number } {
  const records: ScannedRecord[] = [];
  let tail = SEGMENT_START;
  let next = sequence;
  while (until === undefined || next < until) {
    const group = readGroup(file, tail, next);
    if (group === undefined) break;
    records.push(...group.records);
    tail = group.end;
    next = group.nextSequence;
  }
  refuseGaps(file, tail, next, until);
  const { number, path, bytes } = file;
  const items = records.flatMap((record) => record.items);
  let lastIndex = 0;
  for (const item of items) if (item.kind === 'entry') lastIndex = Math.max(lastIndex, item.entry.index);
  const { keyId } = file.header;
  const found = { number, path, bytes: bytes.length, keyId, tail, lastIndex, items };
  return { found, records, nextSequence: next };
}

/** A decoded record and its position. */
export interface ScannedRecord {
  readonly place: RecordPosition;
  readonly items: readonly LogItem[];
}

/** Returns the group that starts at `from` with this sequence number; undefined if it is missing or incomplete. */
export function readGroup(
  file: LoadedSegment,
  from: number,
  group: number,
): { records: readonly ScannedRecord[]; end: number; nextSequence: number } | undefined {
  const records: ScannedRecord[] = [];
  let at = from;
  for (let sequence = group; ; sequence += 1) {
    const record = file.sealer.find(file.bytes, at);
    if (record === undefined || record.sequence !== sequence || record.group !== group) return undefined;
    const end = record.last ? alignUp(record.end, BLOCK_BYTES) : record.end;
    const items = readItems(file.sealer.open(file.bytes, record));
    records.push({ place: { segment: file.number, at, end, sequence }, items });
    at = end;
    if (record.last) return { records, end, nextSequence: sequence + 1 };
  }
}

function refuseGaps(file: LoadedSegment, tail: number, next: number, until: number | undefined): void {
  if (until !== undefined) {
    if (next === until) return;
    throw damagedStateError(`${SEGMENT.name} ${file.path} is damaged at byte ${tail}, but records follow`);
  }
  for (let at = tail; at < file.bytes.length; at += 8) {
    const record = file.sealer.find(file.bytes, at);
    if (record !== undefined && record.group > next) {
      throw damagedStateError(
        `${SEGMENT.name} ${file.path} is damaged at byte ${tail}: records that were written later, at byte ${at}, are complete, ` +
          'so this is not an interrupted write: data was lost or changed',
      );
    }
  }
}

/** Computes the state of the log from its items. */
class Replay {
  #identity: Identity | undefined;
  #hardState: HardState = { term: 0, vote: 0, commit: 0 };
  #entries: Entry[] = [];
  #restart: { index: number; term: number } | undefined;

  add(item: LogItem, path: string): void {
    switch (item.kind) {
      case 'identity':
        this.#identity = item.identity;
        break;
      case 'hard-state':
        this.#hardState = item.hardState;
        break;
      case 'entry':
        this.#append(item.entry, path);
        break;
      case 'restart':
        this.#entries = [];
        this.#restart = { index: item.index, term: item.term };
        break;
    }
  }

  #append(entry: Entry, path: string): void {
    const first = this.#entries[0]?.index ?? (this.#restart ? this.#restart.index + 1 : entry.index);
    const next = first + this.#entries.length;
    if (entry.index > next) {
      throw damagedStateError(
        `${SEGMENT.name} ${path} holds entry ${entry.index} where entry ${next} belongs`,
      );
    }
    if (entry.index < first) this.#entries = [];
    else this.#entries.length = entry.index - first;
    this.#entries.push(entry);
  }

  /**
   * A crash can leave a commit index on disk without the last entries that it covers. This member never acknowledged those
   * entries, so the commit index is lowered to the last entry on disk.
   */
  content(): LogContent {
    const lastIndex = this.#entries.at(-1)?.index ?? this.#restart?.index ?? 0;
    const commit = Math.min(this.#hardState.commit, lastIndex);
    return {
      identity: this.#identity,
      hardState: { ...this.#hardState, commit },
      committedIndex: this.#hardState.commit,
      entries: this.#entries,
      restart: this.#restart,
    };
  }
}
