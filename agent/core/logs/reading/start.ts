import { parseRecords } from '../format.ts';
import { stampOfNs } from '../kept/stamps.ts';
import type { OpenLog, Piece } from './open-log.ts';
import type { ReadOpts } from './selection.ts';
import { type LineCounts, TailCount } from './tail-count.ts';
import { offsetOfTime } from './time-index.ts';

/** The beginning of a line is searched at least this far back, behind the output of the other stream. */
const LEAD_IN_BYTES = 48 * 1024;
/** Up to this many lines, reading the tail is cheaper than a first search by time. */
const SHORT_TAIL = 10_000;

/** The beginning of a line in one of the files of a log. */
interface Place {
  readonly index: number;
  readonly offset: number;
}

const LOG_START: Place = { index: 0, offset: 0 };

/** Where to begin reading, and the lines to skip from there. */
export interface Start extends Place {
  readonly skip: LineCounts;
}

/** Returns a place shortly before the first selected line. `files` has the oldest first. Yields after each read. */
export async function* findStart(files: readonly OpenLog[], opts: ReadOpts): AsyncGenerator<[], Start> {
  const { tail, sinceNs, accepts } = opts;
  const isShort = tail !== undefined && tail <= SHORT_TAIL && accepts === undefined;
  const floor = sinceNs === undefined || isShort ? LOG_START : yield* placeOfTime(files, sinceNs);
  if (tail === undefined) return { ...floor, skip: { stdout: 0, stderr: 0 } };
  const count = new TailCount(tail);
  let [start, leadIn] = [floor, 0];
  for await (const piece of backwards(files, endOf(files), floor)) {
    let isInTail = !count.hasEnough;
    for (const record of parseRecords(piece.bytes).reverse())
      if ((accepts?.(record) ?? true) && count.add(record)) isInTail = true;
    start = { index: piece.index, offset: piece.start };
    leadIn = isInTail ? 0 : leadIn + piece.bytes.length;
    if (leadIn >= LEAD_IN_BYTES) break;
    yield [];
  }
  return { ...start, skip: count.skipped(opts.follow) };
}

async function* placeOfTime(files: readonly OpenLog[], sinceNs: bigint): AsyncGenerator<[], Place> {
  let place = endOf(files);
  for (const [index, file] of files.entries()) {
    const offset = yield* offsetOfTime(file, stampOfNs(sinceNs));
    if (offset === undefined) continue;
    place = { index, offset };
    break;
  }
  let leadIn = 0;
  for await (const { index, start, bytes } of backwards(files, place, LOG_START)) {
    place = { index, offset: start };
    leadIn += bytes.length;
    if (leadIn >= LEAD_IN_BYTES) break;
  }
  return place;
}

function endOf(files: readonly OpenLog[]): Place {
  return { index: Math.max(0, files.length - 1), offset: files.at(-1)?.stats.size ?? 0 };
}

/** Yields the pieces between two places, the newest first. */
async function* backwards(
  files: readonly OpenLog[],
  from: Place,
  floor: Place,
): AsyncGenerator<Piece & { readonly index: number }> {
  for (const [index, file] of [...files.entries()].slice(floor.index, from.index + 1).reverse()) {
    const first = index === floor.index ? floor.offset : 0;
    for (let end = index === from.index ? from.offset : file.stats.size; end > first;) {
      const piece = await file.pieceBefore(end, first);
      end = piece.start;
      yield { ...piece, index };
    }
  }
}
