import type { Disk } from '../log/disk.ts';
import { BLOCK_BYTES } from '../log/encrypted-file.ts';
import type { KeyRing } from '../log/keys.ts';
import type { LogItem } from '../log/log-items.ts';
import {
  type LoadedSegment,
  liveSegments,
  loadSegment,
  readGroup,
  type ScannedRecord,
} from '../log/read-wal.ts';
import { SEGMENT_START, segmentNumbers, segmentPath } from '../log/segments.ts';
import { type FileFinding, messageWithoutAdvice } from './finding.ts';

interface Modules {
  readonly disk: Disk;
  readonly keys: KeyRing;
}

/**
 * Checks every segment of a log, and that the log continues where the newest snapshot ends. Unlike readWal, it
 * continues after damage.
 */
export function verifyLog(directory: string, snapshotIndex: number, modules: Modules): FileFinding[] {
  const numbers = segmentNumbers(modules.disk, directory);
  const live = liveSegments(numbers);
  const stale = numbers.filter((number) => !live.includes(number));
  const findings = stale.map((number): FileFinding => {
    const detail = 'obsolete: older than a deleted segment';
    return { path: segmentPath(directory, number), state: 'leftover', detail };
  });
  const files = live.map((number) => load(directory, number, modules));
  const log = new LogScan(snapshotIndex);
  for (const [at, file] of files.entries()) {
    if ('state' in file) findings.push(file);
    else findings.push(...log.segment(file, firstSequenceOf(files[at + 1])));
  }
  return findings;
}

function load(directory: string, number: number, modules: Modules): LoadedSegment | FileFinding {
  try {
    return loadSegment(directory, number, modules);
  } catch (error) {
    return { path: segmentPath(directory, number), state: 'damaged', detail: messageWithoutAdvice(error) };
  }
}

function firstSequenceOf(file: LoadedSegment | FileFinding | undefined): number | undefined {
  return file === undefined || 'state' in file ? undefined : file.header.firstSequence;
}

/** The records of one write and their position. */
interface Group {
  readonly records: readonly ScannedRecord[];
  readonly end: number;
  readonly nextSequence: number;
}

/** Checks the segments of a log in order. */
class LogScan {
  readonly #snapshotIndex: number;
  /** Index of the last entry found so far; initially the index of the snapshot. */
  #lastIndex: number;
  /** Commit index according to the log, and whether the log has entries. */
  #committedIndex = 0;
  #hasEntries = false;

  constructor(snapshotIndex: number) {
    this.#snapshotIndex = snapshotIndex;
    this.#lastIndex = snapshotIndex;
  }

  /** Checks one segment. `until` is the first sequence number of the next segment. */
  segment(file: LoadedSegment, until: number | undefined): FileFinding[] {
    const findings: FileFinding[] = [];
    let at = SEGMENT_START;
    let next = file.header.firstSequence;
    let entries = 0;
    while (until === undefined || next < until) {
      const group = groupAt(file, at, next);
      if (group instanceof Error) return [...findings, damage(file, at, messageWithoutAdvice(group))];
      if (group === undefined) {
        const later = laterGroup(file, at, next, until);
        if (later === undefined) break;
        findings.push(damage(file, at, `bytes ${at} to ${later.at} are lost or changed`));
        at = later.at;
        next = later.sequence;
        continue;
      }
      const items = group.records.flatMap((record) => record.items);
      findings.push(...this.#gaps(file, items));
      entries += items.filter(({ kind }) => kind === 'entry').length;
      at = group.end;
      next = group.nextSequence;
    }
    return [...findings, ...this.#end(file, at, next, until, { entries, found: findings.length })];
  }

  /**
   * Checks how a segment ends: the next segment continues it, it is the end of the log, or its last write is
   * incomplete.
   */
  #end(
    file: LoadedSegment,
    at: number,
    next: number,
    until: number | undefined,
    { entries, found }: { entries: number; found: number },
  ): FileFinding[] {
    if (until !== undefined && next !== until) {
      return [damage(file, at, `data from byte ${at} on is lost or changed, but records follow`)];
    }
    if (until === undefined && startsRecord(file, at, next)) {
      const detail = `the write at byte ${at} is incomplete: interrupted before it was acknowledged, or changed later`;
      return [{ path: file.path, state: 'torn', detail }];
    }
    if (found > 0) return [];
    if (until === undefined && !this.#hasEntries && this.#committedIndex > this.#snapshotIndex) {
      const what = `no entries, and the snapshot at index ${this.#committedIndex} before its first entry is missing`;
      return [damage(file, undefined, what)];
    }
    const detail = `${entries} entries, ${at} of ${file.bytes.length} bytes used`;
    return [{ path: file.path, state: 'whole', detail }];
  }

  /** Finds missing entries between the previous items and these. */
  #gaps(file: LoadedSegment, items: readonly LogItem[]): FileFinding[] {
    const findings: FileFinding[] = [];
    for (const item of items) {
      if (item.kind === 'restart') {
        if (item.index > this.#snapshotIndex)
          findings.push(
            damage(file, undefined, `the snapshot at index ${item.index} before its first entry is missing`),
          );
        this.#lastIndex = item.index;
      }
      if (item.kind === 'hard-state') this.#committedIndex = item.hardState.commit;
      if (item.kind !== 'entry') continue;
      this.#hasEntries = true;
      const { index } = item.entry;
      if (index > this.#lastIndex + 1) {
        findings.push(
          damage(file, undefined, `entries ${this.#lastIndex + 1} to ${index - 1} are missing before it`),
        );
      }
      this.#lastIndex = index;
    }
    return findings;
  }
}

function groupAt(file: LoadedSegment, at: number, sequence: number): Group | Error | undefined {
  try {
    return readGroup(file, at, sequence);
  } catch (error) {
    return error as Error;
  }
}

/** Returns the next complete group after an incomplete one. */
function laterGroup(
  file: LoadedSegment,
  from: number,
  after: number,
  until: number | undefined,
): { at: number; sequence: number } | undefined {
  for (let at = from + BLOCK_BYTES; at < file.bytes.length; at += BLOCK_BYTES) {
    const record = file.sealer.find(file.bytes, at);
    if (record === undefined || record.sequence !== record.group || record.group <= after) continue;
    if (until === undefined || record.group < until) return { at, sequence: record.group };
  }
  return undefined;
}

/**
 * Whether a record with this sequence number starts at `at`, complete or not. Any other data at that offset is left over
 * from an earlier use of the file.
 */
function startsRecord({ bytes, sealer }: LoadedSegment, at: number, sequence: number): boolean {
  return sealer.peek(bytes, at)?.sequence === sequence;
}

function damage({ path }: LoadedSegment, at: number | undefined, what: string): FileFinding {
  return { path, state: 'damaged', detail: at === undefined ? what : `at byte ${at}: ${what}` };
}
