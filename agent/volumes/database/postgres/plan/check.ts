import type { Segment } from '../../follower/plan/chain.ts';
import type { Control, LogRecord, Walk } from './outputs.ts';
import { gapIn, segmentAt, timelineOf } from './positions.ts';

/*
 * Decides whether and how far a log is replayed onto a copy. PostgreSQL takes a missing or damaged segment for the end of
 * the log, and a log that is shorter than the copy destroys the copy.
 */

export type Verdict =
  /** The copy has all that is wanted of the log. */
  | { readonly kind: 'skip' }
  | {
      readonly kind: 'replay';
      readonly target: bigint;
      /** The record at `target` is replayed, too. */
      readonly isInclusive: boolean;
      readonly asOfMs: number | undefined;
    }
  | { readonly kind: 'damage'; readonly segment: string; readonly problem: string }
  | { readonly kind: 'too-new' };

/** The part of the log that has to be walked next. */
export interface Stretch {
  readonly kind: 'walk';
  /** The copy's last record. */
  readonly from: LogRecord;
  readonly first: Segment;
  readonly last: Segment;
  /** The segment after `last`, if it is missing although the log goes on. */
  readonly gap: string | undefined;
}

export interface CopyFacts {
  readonly control: Control;
  /** The copy's own log, from its redo position on. */
  readonly own: Walk & { readonly last: LogRecord };
  readonly segments: readonly Segment[];
  readonly untilMs: number | undefined;
}

export interface LogFacts {
  readonly walk: Walk;
  /** The position after the last byte of the stretch that is not zero. */
  readonly dataEnd: bigint;
  /** After a wrong checksum: the length of that record. */
  readonly failedBytes: number;
  /** See ReplayJob. */
  readonly checksTail: boolean;
}

const SKIP = { kind: 'skip' } as const;
const PAGE_BYTES = 8_192;
const PAGE_HEADER_BYTES_MAX = 40;
/** A disk that loses power writes this much entirely or not at all. */
const SECTOR_BYTES = 512n;

/** A replay ends with a new timeline. So such a copy has been replayed, or is newer than the log for another reason. */
export function isPastLog({ redoSegment }: Control, segments: readonly Segment[]): boolean {
  return segments.length > 0 && segments.every(({ name }) => timelineOf(name) < timelineOf(redoSegment));
}

export function judgeCopy({ control, own, segments, untilMs }: CopyFacts): Verdict | Stretch {
  const { isBegun, segmentBytes } = control;
  if (own.later && isBegun) return replayBefore(own.later, own);
  if (own.later || (!isBegun && control.checkpointMs > (untilMs ?? Number.POSITIVE_INFINITY)))
    return { kind: 'too-new' };
  const start = segmentOf(own.last.position, control);
  const gap = gapIn(segments, start, segmentBytes);
  const usable = segments.filter(
    ({ name, bytes }) => name >= start && bytes === segmentBytes && (gap === undefined || name < gap),
  );
  const [first, last] = [usable[0], usable.at(-1)];
  if (first && last) return { kind: 'walk', from: own.last, first, last, gap };
  return gap === undefined && !isBegun ? SKIP : missing(gap ?? start);
}

export function judgeLog({ control, own }: CopyFacts, stretch: Stretch, facts: LogFacts): Verdict {
  const { from, gap } = stretch;
  const { walk, dataEnd } = facts;
  if (walk.first?.text !== from.text) {
    const endsEarlier = walk.first === undefined && gap === undefined && dataEnd <= endOf(from);
    if (endsEarlier && !control.isBegun) return SKIP;
    return {
      kind: 'damage',
      segment: stretch.first.name,
      problem: 'is damaged, or does not continue the copy',
    };
  }
  const committed = { committedMs: walk.committedMs ?? own.committedMs };
  if (walk.later) return replayBefore(walk.later, committed);
  const last = walk.last ?? from;
  if (walk.stop && walk.stop.kind !== 'end' && !isEndOfLog(control, stretch, facts)) {
    const segment = segmentOf(walk.stop.position ?? last.position, control);
    return { kind: 'damage', segment, problem: `is damaged: ${walk.stop.message}` };
  }
  if (gap !== undefined) return missing(gap);
  if (last.position === from.position && !control.isBegun) return SKIP;
  return { kind: 'replay', target: last.position, isInclusive: true, asOfMs: committed.committedMs };
}

/** Whether the walk has stopped where the follower has: a record that was cut off was never confirmed. */
function isEndOfLog(control: Control, { last }: Stretch, facts: LogFacts): boolean {
  const { walk, dataEnd, failedBytes, checksTail } = facts;
  if (walk.stop === undefined || walk.stop.kind === 'end') return true;
  const { kind, position } = walk.stop;
  if (position === undefined || !last.isPartial) return false;
  const isInLast = segmentOf(position, control) === last.name;
  if (isInLast && !checksTail) return true;
  if (kind === 'unwritten') return isInLast && dataEnd <= position;
  const writtenEnd = ((dataEnd + SECTOR_BYTES - 1n) / SECTOR_BYTES) * SECTOR_BYTES;
  // Any other failure is a cut-off write only if the data ends within the record's header of 24 bytes.
  return writtenEnd < position + BigInt(kind === 'checksum' ? failedBytes : 24);
}

/** Returns a position that is not before the record's end. */
function endOf({ position, bytes }: LogRecord): bigint {
  return position + BigInt(bytes + (Math.ceil(bytes / PAGE_BYTES) + 1) * PAGE_HEADER_BYTES_MAX);
}

function segmentOf(position: bigint, { redoSegment, segmentBytes }: Control): string {
  return segmentAt(position, timelineOf(redoSegment), segmentBytes);
}

function replayBefore({ position }: LogRecord, { committedMs }: Pick<Walk, 'committedMs'>): Verdict {
  return { kind: 'replay', target: position, isInclusive: false, asOfMs: committedMs };
}

function missing(segment: string): Verdict {
  return { kind: 'damage', segment, problem: 'is missing, or cut off' };
}
