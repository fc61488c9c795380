import test from 'ava';
import { sortRows } from '#manager/store/tasks/page-loader.ts';
import { SortedIndex } from '#manager/store/tasks/sorted-index.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';

const PROBE = 0;
const ROWS = 5_000;

/** Values by row number, of which the highest digits are the key. The test sets the value of the probe row. */
function indexOf(keys: number): { readonly values: Float64Array; readonly rows: SortedIndex } {
  const random = seededRandom(keys);
  const values = Float64Array.from({ length: ROWS + 1 }, (_, row) => randomInt(random, keys) * 1e4 + row);
  const rows = new SortedIndex({
    key: (row) => Math.floor((values[row] as number) / 1e4),
    compare: (a, b) => (values[a] as number) - (values[b] as number),
  });
  return { values, rows };
}

for (const keys of [1, 50, 2 ** 26])
  test(`sorted index: stays in order and finds its rows while they are added and removed, with ${keys} keys`, (t) => {
    const { values, rows } = indexOf(keys);
    const random = seededRandom(2);
    const inOrder = (some: Iterable<number>) =>
      [...some].sort((a, b) => (values[a] as number) - (values[b] as number));
    const there = new Set(Array.from({ length: 600 }, (_, at) => 1 + at));
    t.deepEqual([...rows.load(Uint32Array.from(inOrder(there)))], []);
    for (let i = 0; i < 4 * ROWS; i++) {
      const row = 1 + randomInt(random, ROWS);
      if (there.delete(row)) rows.remove(row);
      else {
        rows.add(row);
        there.add(row);
      }
    }
    const sorted = inOrder(there);
    const from = (fits: (row: number) => boolean, max?: number) => rows.from(PROBE, fits, max);
    values[PROBE] = 0;
    t.deepEqual(from(Boolean), sorted);
    t.deepEqual(
      from((row) => row !== sorted[700]),
      sorted.slice(0, 700),
    );
    t.deepEqual(from(Boolean, 3), sorted.slice(0, 3));
    for (let row = 1; row <= ROWS; row++) {
      values[PROBE] = values[row] as number;
      t.is(rows.find(PROBE), there.has(row) ? row : 0);
      if (there.has(row)) rows.remove(row);
    }
    values[PROBE] = 0;
    t.deepEqual(from(Boolean), []);
  });

test('sortRows: sorts by key and keeps the order of equal keys', (t) => {
  for (const span of [1, 100, 2 ** 20, 2 ** 50]) {
    const random = seededRandom(span);
    const keys = Array.from({ length: 2_000 }, () => randomInt(random, 2 ** 30) % span);
    const steps = sortRows(Uint32Array.from(keys.keys()), (row) => keys[row] as number);
    let step = steps.next();
    while (!step.done) step = steps.next();
    const expected = [...keys.keys()].sort((a, b) => (keys[a] as number) - (keys[b] as number) || a - b);
    t.deepEqual([...step.value], expected);
  }
});
