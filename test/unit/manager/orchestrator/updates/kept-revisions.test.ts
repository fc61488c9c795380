import test from 'ava';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('kept revisions: the leader starts to keep them in a cluster that has kept none', (t) => {
  const sim = new SimulatedCluster();
  const { keepsRevisions: _, ...cluster } = sim.view.cluster ?? t.fail();
  sim.commit([{ kind: 'putCluster', cluster }]);
  t.falsy(sim.view.cluster?.keepsRevisions);
  sim.settle();
  t.true(sim.view.cluster?.keepsRevisions);
});
