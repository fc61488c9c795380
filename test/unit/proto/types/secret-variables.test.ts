import test from 'ava';
import { secretVariableEntry } from '#proto/types/secret-variables.ts';

const entryOf = (value: string): string =>
  secretVariableEntry({ secret: 'key', variable: 'A' }, Buffer.from(value));

test('secret in a variable: one final line ending is dropped, and nothing else', (t) => {
  t.deepEqual(['x\n', 'x\r\n', 'x\n\n', ' x=\ny ', '\n'].map(entryOf), [
    'A=x',
    'A=x',
    'A=x\n',
    'A= x=\ny ',
    'A=',
  ]);
});

test('secret in a variable: the limit counts bytes, with the name and without the final newline', (t) => {
  t.is(entryOf(`${'x'.repeat(131_069)}\n`).length, 131_071);
  t.throws(() => entryOf('é'.repeat(65_535)), { message: /131071 bytes/ });
});
