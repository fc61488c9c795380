import test from 'ava';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import { heartbeatPeriodMsOf, numberWarnings, withinLimits } from '#manager/control/cluster-numbers.ts';

test('cluster settings: the defaults apply as given, without a warning', (t) => {
  t.deepEqual(withinLimits(CLUSTER_DEFAULTS), CLUSTER_DEFAULTS);
  t.deepEqual(numberWarnings(CLUSTER_DEFAULTS), []);
  t.deepEqual(numberWarnings({ ...CLUSTER_DEFAULTS, heartbeatPeriodNs: 0 }), []);
});

test('cluster settings: a count above its limit is reduced, with a warning', (t) => {
  const spec = { ...CLUSTER_DEFAULTS, taskHistoryPerSlot: 1_000_000, snapshotEveryEntries: 2 ** 50 };
  t.like(withinLimits(spec), { taskHistoryPerSlot: 1_000, snapshotEveryEntries: 1_000_000 });
  t.deepEqual(numberWarnings(spec), [
    'TaskHistoryRetentionLimit is unlimited or above 1000: 1000 applies',
    'SnapshotInterval is unlimited or above 1000000: 1000000 applies',
  ]);
});

test('cluster settings: a tiny heartbeat period gives the default, and a huge one an hour', (t) => {
  const periodsMs = [10, 100e6, 7e9, 1e15].map((heartbeatPeriodNs) =>
    heartbeatPeriodMsOf({ heartbeatPeriodNs }),
  );
  t.deepEqual(periodsMs, [5_000, 100, 7_000, 3_600_000]);
  t.deepEqual(numberWarnings({ ...CLUSTER_DEFAULTS, heartbeatPeriodNs: 10 }), [
    'HeartbeatPeriod is 10ns, outside of 100ms to 3600000ms: 5000ms applies',
  ]);
});
