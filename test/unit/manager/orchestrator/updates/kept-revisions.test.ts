import test from 'ava';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { nodeRow } from '../../leader/rows.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('kept revisions: when an upgrade ends, the leader starts to keep them when the last node has the new release', (t) => {
  const sim = new SimulatedCluster();
  const { keepsRevisions: _, ...cluster } = sim.view.cluster ?? t.fail();
  sim.commit([{ kind: 'putCluster', cluster }]);
  const node = (name: string, release: string): void => {
    const { description } = nodeRow(name);
    const engine = { version: engineVersionOf(release) };
    sim.node(name, {}, description && { description: { ...description, engine } });
    sim.settle();
  };
  node('a', SHOAL_VERSION);
  sim.commit([{ kind: 'putCluster', cluster }]);
  node('b', '0.2.0');
  t.falsy(sim.view.cluster?.keepsRevisions);
  node('b', SHOAL_VERSION);
  t.true(sim.view.cluster?.keepsRevisions);
});
