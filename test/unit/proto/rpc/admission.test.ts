import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { Admission } from '#proto/rpc/calls.ts';

test('admission: many calls arrive at once, begins them in order and 32 in each turn', async (t) => {
  const admission = new Admission();
  for (let burst = 0; burst < 2; burst++) {
    const begun: number[] = [];
    const calls = Array.from({ length: 100 }, (_, call) => call);
    for (const call of calls) void admission.enter().then(() => begun.push(call));
    const counts: number[] = [];
    for (let turn = 0; turn < 5; turn++) {
      await nextTurn();
      counts.push(begun.length);
    }
    t.deepEqual(counts, [64, 96, 100, 100, 100]);
    t.deepEqual(begun, calls);
  }
});
