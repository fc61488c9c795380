import test from 'ava';
import { tableLines } from '#deploy/cli/output.ts';

test('table: columns are as wide as their widest cell on a terminal', (t) => {
  const rows = [
    ['日本', 'two\nlines', ''],
    ['e\u0301', '', 'x'],
  ];
  t.deepEqual(tableLines(['A', 'B', 'C'], rows), [
    'A      B       C',
    '日本   two',
    '       lines',
    'e\u0301              x',
  ]);
});

test('table: has room for 200,000 rows', (t) => {
  const rows = Array.from({ length: 200_000 }, (_, at) => [String(at), 'x']);
  t.is(tableLines(['A', 'B'], rows).at(1), '0        x');
});
