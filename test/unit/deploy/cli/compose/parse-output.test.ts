import test from 'ava';
import { parseOutput } from '#deploy/cli/compose/parse-output.ts';

test('output: a block that begins with an empty line keeps its indentation, and blocks inside it stay text', (t) => {
  const lines = [
    'a:',
    '  - |',
    '',
    '      b',
    '    c: |',
    '',
    '     d',
    '  - e: |-',
    '',
    '       f',
    '    g: |-',
    '      h',
    '',
  ];
  t.deepEqual(parseOutput(lines.join('\n')), { a: ['\n  b\nc: |\n\n d\n', { e: '\n f', g: 'h' }] });
});

test('output: only null and booleans are not text', (t) => {
  t.deepEqual(parseOutput('[null, true, no, 0x1f, 0440, 1e999]'), [
    null,
    true,
    'no',
    '0x1f',
    '0440',
    '1e999',
  ]);
});
