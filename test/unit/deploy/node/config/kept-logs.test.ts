import test from 'ava';
import { keptLogsOf } from '#deploy/node/config/engine-opts.ts';

const [GIB, DAY_MS] = [2 ** 30, 86_400_000];

test('kept-logs: a service gets a quarter of the size by default', (t) => {
  t.deepEqual(keptLogsOf({}), { ageMsMax: 7 * DAY_MS, bytesMax: GIB, serviceBytesMax: GIB / 4 });
  t.deepEqual(keptLogsOf({ 'kept-logs': { maxAge: '30d', maxSize: '8G' } }), {
    ...{ ageMsMax: 30 * DAY_MS, bytesMax: 8 * GIB, serviceBytesMax: 2 * GIB },
  });
  t.like(keptLogsOf({ 'kept-logs': { maxSize: 0 } }), { bytesMax: 0 });
});

test('kept-logs: malformed values are refused by their name', (t) => {
  for (const [key, value] of [
    ['maxAge', 'long'],
    ['maxAge', '1s'],
    ['maxSize', 'big'],
    ['maxServiceSize', '-1'],
  ] as const)
    t.throws(() => keptLogsOf({ 'kept-logs': { [key]: value } }), {
      message: new RegExp(`kept-logs.${key} is`),
    });
});
