import { readFileSync } from 'node:fs';
import test from 'ava';
import { parse } from 'yaml';
import { shiftTimes } from '#manager/store/apply/times.ts';
import { TABLES } from '#manager/store/schema.ts';
import { anyChange } from '#test/support/arbitrary/changes.ts';
import { anyRevision, anyService, anyTask } from '#test/support/arbitrary/objects.ts';
import { anyVolume } from '#test/support/arbitrary/volumes.ts';
import fc from '#test/support/fast-check.ts';

const CLASSES: Record<string, string[]> = parse(readFileSync('test/data/stored-times.yaml', 'utf8'));

/** Random rows of every table. Those of `put` changes lack the times that the store adds to each row. */
async function sampleRows(): Promise<[string, object][]> {
  const some = (rows: fc.Arbitrary<object>, numRuns: number) => fc.sample(rows, { seed: 1, numRuns });
  const put = (await some(anyChange, 1_500)).flatMap((change) =>
    Object.entries(change).filter(([key, row]) => TABLES.includes(key as never) && typeof row === 'object'),
  );
  const whole = { task: anyTask, revision: anyRevision, service: anyService, volume: anyVolume };
  const others = await Array.fromAsync(Object.entries(whole), async ([table, rows]) =>
    (await some(rows, 40)).map((row): [string, object] => [table, row]),
  );
  return [...put.filter(([table]) => !(table in whole)), ...others.flat()];
}

function shifted(table: string, row: object): object {
  let result = row;
  const rowsOf = (name: string) => (name === table ? [row] : []);
  const tableOf = (name: string) => ({ all: () => rowsOf(name), unfinished: { all: () => rowsOf(name) } });
  const writer = {
    tables: { all: rowsOf, ...Object.fromEntries(TABLES.map((name) => [`${name}s`, tableOf(name)])) },
    redateTask: (task: object) => (result = task),
    change: (_table: string, _id: string, change: (row: object) => object) => (result = change(row)),
  };
  shiftTimes(writer as never, { kind: 'shiftTimes', byMs: -1, afterMs: 0, withReboots: true });
  return result;
}

function timesIn(value: unknown, path: string): [string, number][] {
  if (typeof value === 'number') return path.endsWith('Ms') ? [[path, value]] : [];
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  return Object.entries(value).flatMap(([key, each]) =>
    timesIn(each, Array.isArray(value) ? path : `${path}.${key}`),
  );
}

test('every stored time is listed as one that follows a step of the clock, or as one that stays', async (t) => {
  const rows = await sampleRows();
  t.deepEqual(new Set(rows.map(([table]) => table)).symmetricDifference(new Set(TABLES)), new Set());
  const all = new Set<string>();
  const moved = new Set<string>();
  for (const [table, row] of rows) {
    const after = timesIn(shifted(table, row), table);
    for (const [at, [path, ms]] of timesIn(row, table).entries()) {
      all.add(path);
      if (after[at]?.[1] !== ms) moved.add(path);
    }
  }
  const { shifted: listed = [], ...staying } = CLASSES;
  t.deepEqual([...moved].sort(), listed.toSorted());
  t.deepEqual([...all.difference(moved).difference(new Set(Object.values(staying).flat()))].sort(), []);
});
