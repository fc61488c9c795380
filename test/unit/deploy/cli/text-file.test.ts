import test from 'ava';
import { readTextFile } from '#deploy/cli/text-file.ts';

test('text files: UTF-16 is read, and Latin-1 is refused by name instead of changed', (t) => {
  t.is(readTextFile('password', Buffer.from('\ufeffgrün', 'utf16le')), 'grün');
  t.throws(() => readTextFile('password', Buffer.from('grün', 'latin1')), { message: /^password .* UTF-8$/ });
});
