import test from 'ava';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import { numberWarnings, requestedRaftTimes } from '#manager/control/cluster-numbers.ts';

const ticks = (electionTicks: number, heartbeatTicks: number) => ({ electionTicks, heartbeatTicks });

test("Raft ticks: Docker's defaults and zeros leave the times to the managers", (t) => {
  for (const spec of [ticks(10, 1), ticks(0, 0)])
    t.deepEqual(requestedRaftTimes(spec), { electionMs: 0, heartbeatMs: 0 });
});

test('Raft ticks: other values are seconds', (t) => {
  t.deepEqual(requestedRaftTimes(ticks(20, 1)), { electionMs: 20_000, heartbeatMs: 0 });
  t.deepEqual(requestedRaftTimes(ticks(10, 2)), { electionMs: 10_000, heartbeatMs: 2_000 });
});

test('Raft ticks: values that cannot be applied are reduced, with a warning', (t) => {
  for (const spec of [ticks(3, 3), ticks(10, 50), ticks(5_000, 1)])
    t.regex(numberWarnings({ ...CLUSTER_DEFAULTS, ...spec }).join(), /^ElectionTick \d+ should be more than/);
  t.deepEqual(requestedRaftTimes(ticks(5_000, 9_000)), { electionMs: 300_000, heartbeatMs: 299_000 });
});
