import test from 'ava';
import { OpenCalls } from '#manager/api/node-call.ts';

test('open calls: are limited for a caller and for a node, until one ends', (t) => {
  const calls = new OpenCalls();
  const fill = (caller: string) => Array.from({ length: 256 }, () => calls.add('w1', caller));
  const [end] = fill('ann');
  t.throws(() => calls.add('w1', 'ann'), { code: 'TOO_MANY_REQUESTS' });
  for (const caller of ['ben', 'eve']) fill(caller);
  t.throws(() => calls.add('w1', 'joe'), { code: 'TOO_MANY_REQUESTS' });
  t.notThrows(() => calls.add('w2', 'ann'));
  end?.();
  t.notThrows(() => calls.add('w1', 'ann'));
});
