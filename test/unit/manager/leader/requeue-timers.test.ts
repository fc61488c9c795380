import test from 'ava';
import { RequeueTimers } from '#manager/leader/requeue-timers.ts';
import type { ServiceId } from '#proto/types/ids.ts';

const [A, B] = ['a', 'b'] as ServiceId[] as [ServiceId, ServiceId];

test('requeue timers: when a timer expires, its service is returned once', (t) => {
  const timers = new RequeueTimers<ServiceId>();
  timers.set([A], 10);
  timers.set([B], 20);
  t.is(timers.nextAtMs, 10);
  t.deepEqual(timers.takeExpired(9), []);
  t.deepEqual(timers.takeExpired(10), [A]);
  t.is(timers.nextAtMs, 20);
  timers.set([B], Number.POSITIVE_INFINITY);
  t.is(timers.nextAtMs, Number.POSITIVE_INFINITY);
});
