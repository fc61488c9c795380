import test from 'ava';
import { runClusterHistories } from '../support/sim/cluster/run-cluster-histories.ts';

test('clusters: after any commands and faults, they become what their users asked for', runClusterHistories, {
  from: 1,
  histories: 50,
});
