import test from 'ava';
import { Conditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';

test('conditions: problems of one kind with different subjects end independently', (t) => {
  const conditions = new Conditions({ log: nullLog });
  conditions.set('DiskFull', 'a is full', 'a');
  conditions.set('DiskFull', 'b is full', 'b');
  conditions.set('ClockOff', 'behind');
  conditions.clear('DiskFull', 'a');
  t.deepEqual(conditions.list(), [
    { kind: 'ClockOff', message: 'behind' },
    { kind: 'DiskFull', message: 'b is full' },
  ]);
});

test('conditions: listeners are called for changes only', (t) => {
  const conditions = new Conditions({ log: nullLog });
  let calls = 0;
  const stop = conditions.onChange(() => calls++);
  conditions.clear('ClockOff');
  for (const message of ['behind', 'behind', 'ahead']) conditions.set('ClockOff', message);
  conditions.clear('ClockOff');
  conditions.clear('ClockOff');
  stop();
  conditions.set('ClockOff', 'behind');
  t.is(calls, 3);
});

test('conditions: many long messages give a short list of single lines that keep their remedy', (t) => {
  const conditions = new Conditions({ log: nullLog });
  for (let n = 0; n < 100; n++)
    conditions.set('DataPlaneNotApplied', `cause\n${'x'.repeat(5_000)} remedy`, String(n));
  t.is(conditions.list().length, 4);
  for (const { message } of conditions.list()) t.regex(message, /^cause x{1,300} … x{1,300} remedy$/);
});
