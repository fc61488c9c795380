import test from 'ava';
import { printable, printableJson } from '#deploy/cli/printable.ts';

const TEXT = '\x1b]0;title\x07a\tü\r\n\x00\x9b\u202e';

test('printable: a terminal gets control characters as text, except tabs', (t) => {
  t.is(printable(TEXT, { isTTY: true }), '\\x1b]0;title\\x07a\tü\\x0d\\x0a\\x00\\x9b\\u202e');
});

test('printable: JSON for a terminal has no control characters, and the same value', (t) => {
  const json = printableJson(JSON.stringify([TEXT], null, 4), { isTTY: true });
  t.regex(json, /^[\n -~ü]*$/);
  t.deepEqual(JSON.parse(json), [TEXT]);
});

test('printable: a pipe gets the text unchanged', (t) => {
  t.is(printable(TEXT, {}), TEXT);
});
