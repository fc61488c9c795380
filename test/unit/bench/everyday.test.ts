import test from 'ava';
import { CONSTANT, type Group, labelOf, ON_TASK, rowsBy, selected } from '../../bench/everyday/rows.ts';
import { resultsOf, summaryOf } from '../../bench/everyday/summary.ts';
import type { FigureValues } from '../../bench/subject.ts';

/* The choice of rows and their verdicts; nothing is measured here. */

const task = rowsBy(ON_TASK);
const SMALL: Group = {
  name: 'small',
  size: 1,
  unit: 'files',
  prepare: '',
  rows: [task('cp', '', ''), task('diff', '', '')],
};
const GROUPS: Group[] = [SMALL, { ...SMALL, name: 'large', isOnRequest: true }];

function labels(...slices: string[]): string[] {
  return selected(GROUPS, slices).flatMap((group) =>
    group.rows.flatMap((row) => row.ways.map((way) => labelOf(group, row, way))),
  );
}

test('everyday: a slice names a group, a row or a way, and a group on request runs only if it is named', (t) => {
  t.deepEqual(labels(), labels('small'));
  t.deepEqual(labels('cp'), ['small/cp@worker', 'small/cp@https']);
  t.deepEqual(labels('@https'), ['small/cp@https', 'small/diff@https']);
  t.deepEqual(labels('large/cp@worker', 'diff@https'), ['small/diff@https', 'large/cp@worker']);
  t.throws(() => labels('cp', 'cp@console'), { message: /no slice cp@console/ });
});

test('everyday: failed rows come first, then the worst ratio, and each broken limit is marked', (t) => {
  const row = rowsBy(['worker']);
  const cases = [
    { row: row('good', '', ''), ours: [10, 120], theirs: [10, 100], ping: 250 },
    { row: row('slow', '', ''), ours: [10, 100], theirs: [20, 50], ping: 1 },
    { row: row('steep', '', ''), ours: [10, 121], theirs: [], ping: 251 },
    { row: row('constant', '', '', CONSTANT), ours: [10, 21], theirs: [24, 21], ping: 1 },
    { row: row('broken', '', ''), ours: [10, Number.POSITIVE_INFINITY], theirs: [10], ping: 1 },
  ];
  const figures = new Map<string, FigureValues>(
    cases.flatMap(({ row: { name }, ours, theirs, ping }) => [
      [`small/${name}@worker:1x`, { ours: ours.slice(0, 1), theirs: theirs.slice(0, 1) }],
      [`small/${name}@worker:10x`, { ours: ours.slice(1), theirs: theirs.slice(1) }],
      [`small/${name}@worker:ping`, { ours: [0, ping], theirs: [] }],
    ]),
  );
  const results = resultsOf([{ ...SMALL, rows: cases.map((each) => each.row) }], figures);
  t.deepEqual(
    results.map(({ label, marks }) => [label, ...marks].join(' ')),
    [
      'small/broken@worker failed',
      'small/slow@worker slow',
      'small/good@worker',
      'small/constant@worker grows',
      'small/steep@worker grows silent',
    ],
  );
  t.regex(summaryOf(results), /geometric mean of 6 ratios: 0\.89/);
});
