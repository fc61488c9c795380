import test from 'ava';
import { runClusterHistories } from '../support/sim/cluster/run-cluster-histories.ts';
import { sized } from '../support/suite.ts';

test(
  'deployments: whatever fails, a stack ends wholly new or wholly old, and the result tells which',
  runClusterHistories,
  {
    kind: 'deployments',
    from: 1,
    histories: sized({ short: 1, full: 100 }),
  },
);
