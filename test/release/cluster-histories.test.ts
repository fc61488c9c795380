import test from 'ava';
import { runClusterHistories } from '../support/sim/cluster/run-cluster-histories.ts';

// 250 histories take about three minutes of processor time.
for (const from of [1, 251, 501, 751])
  test.serial(`clusters: they become what their users asked for, from seed ${from}`, runClusterHistories, {
    from,
    histories: 250,
  });
