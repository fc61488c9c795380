import test from 'ava';
import { maskSecrets } from '#proto/base/text.ts';

test('mask: hides a secret wherever it appears, without regard to its final newline', (t) => {
  t.is(maskSecrets('a=pw1 b=pw1', ['pw1\n']), 'a=*** b=***');
});

test('mask: hides a secret that contains another one completely', (t) => {
  t.is(maskSecrets('root:hunter2', ['root', 'root:hunter2']), '***');
});

test('mask: hides single lines of a secret, except very short ones', (t) => {
  t.is(maskSecrets('{ "key": 1 } failed', ['{\r\n  "key": 1\r\n}\r\n']), '{ *** } failed');
});

test('mask: a blank secret hides nothing', (t) => {
  t.is(maskSecrets('a b', [' \n']), 'a b');
});
