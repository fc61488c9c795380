const DIGIT = 2 ** 16;

/** Rows processed before yielding to the event loop: a few milliseconds of work. */
const STEP_ROWS = 2 ** 17;

/** Row numbers, and the key of each row at the same position. */
interface Keyed {
  readonly rows: Uint32Array;
  readonly keys: Float64Array;
}

/**
 * Sorts rows by a non-negative integer key (radix sort), yielding between steps. The sort is stable. Each key is read once,
 * because rows are far apart in memory.
 */
export function* sortRows(rows: Uint32Array, keyOf: (row: number) => number): Generator<void, Uint32Array> {
  const keys = new Float64Array(rows.length);
  let largest = 0;
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) keys[at] = keyOf(rows[at] as number);
    for (let at = from; at < to; at++) largest = Math.max(largest, keys[at] as number);
    yield;
  }
  let sorted: Keyed = { rows, keys };
  for (let scale = 1; scale <= largest; scale *= DIGIT) sorted = yield* sortedByDigit(sorted, scale);
  return sorted.rows;
}

function* sortedByDigit({ rows, keys }: Keyed, scale: number): Generator<void, Keyed> {
  const digitAt = (at: number): number => ((keys[at] as number) / scale) & (DIGIT - 1);
  const places = new Uint32Array(DIGIT + 1);
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) (places[digitAt(at) + 1] as number) += 1;
    yield;
  }
  for (let digit = 1; digit <= DIGIT; digit++) (places[digit] as number) += places[digit - 1] as number;
  const sorted = { rows: new Uint32Array(rows.length), keys: new Float64Array(rows.length) };
  for (const [from, to] of stepsOf(rows)) {
    for (let at = from; at < to; at++) {
      const place = (places[digitAt(at)] as number)++;
      sorted.rows[place] = rows[at] as number;
      sorted.keys[place] = keys[at] as number;
    }
    yield;
  }
  return sorted;
}

function* stepsOf({ length }: Uint32Array): Generator<[from: number, to: number]> {
  for (let from = 0; from < length; from += STEP_ROWS) yield [from, Math.min(from + STEP_ROWS, length)];
}
