import { spanIn } from '../format.ts';
import { EARLIEST, later, type Stamp } from '../kept/stamps.ts';
import type { OpenLog } from './open-log.ts';

/*
 * A clock can be set back, so the times in a file need not rise, and a bisection could miss lines. Instead, the first search by
 * time scans the times of a file, and notes the latest one so far at intervals. Later searches scan only what was appended.
 */

const STEP_BYTES = 256 * 1024;
const FILES_MAX = 4_096;

/** No record before `offset` is later than `latest`. */
interface Mark {
  readonly offset: number;
  readonly latest: Stamp;
}

const FILE_START: Mark = { offset: 0, latest: EARLIEST };

/** By the identity of the file. The one that was used last is at the end. */
const indexes = new Map<string, Mark[]>();

/**
 * Returns an offset shortly before the first record from `since` on, or undefined if the file has no such record. Yields after
 * each read.
 */
export async function* offsetOfTime(file: OpenLog, since: Stamp): AsyncGenerator<[], number | undefined> {
  const marks = await marksOf(file);
  for (let last = lastOf(marks); last.latest < since; last = lastOf(marks)) {
    const { bytes } = await file.pieceFrom(last.offset, file.stats.size, STEP_BYTES);
    if (bytes.length === 0) return undefined;
    // Another search may have added this piece meanwhile.
    if (last === lastOf(marks))
      add(marks, { offset: last.offset + bytes.length, latest: later(last.latest, spanIn(bytes).latest) });
    yield [];
  }
  return (marks.findLast(({ latest }) => latest < since) ?? FILE_START).offset;
}

async function marksOf(file: OpenLog): Promise<Mark[]> {
  const identity = await file.identity();
  const known = indexes.get(identity) ?? [];
  // The file may have been cut short.
  const marks =
    lastOf(known).offset <= file.stats.size ? known : known.filter(({ offset }) => offset <= file.stats.size);
  indexes.delete(identity);
  indexes.set(identity, marks);
  for (const oldest of indexes.keys().take(Math.max(0, indexes.size - FILES_MAX))) indexes.delete(oldest);
  return marks;
}

function lastOf(marks: readonly Mark[]): Mark {
  return marks.at(-1) ?? FILE_START;
}

/** Replaces a mark that is close to the one before it, so that polling does not add a mark for each call. */
function add(marks: Mark[], mark: Mark): void {
  if (lastOf(marks).offset - (marks.at(-2) ?? FILE_START).offset < STEP_BYTES / 2) marks.pop();
  marks.push(mark);
}
