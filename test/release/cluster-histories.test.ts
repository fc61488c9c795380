import test from 'ava';
import { runClusterHistories } from '../support/sim/cluster/run-cluster-histories.ts';

// `npm test` has the seeds up to 250.
for (const from of [251, 501, 751])
  test.serial(
    `clusters: they become what their users asked for, from seed ${from}`,
    runClusterHistories,
    from,
  );
