import test from 'ava';
import { messageOf } from '#proto/base/errors.ts';

test('a failed cleanup does not hide the first cause', (t) => {
  const both = new SuppressedError(new Error('cannot unmount'), new Error('no space left'));
  t.is(messageOf(both), 'no space left; the cleanup has failed, too: cannot unmount');
});
