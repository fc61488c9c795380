import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

test('status: a rule is a problem from the removal of the service that it names until that is created again', (t) => {
  const sim = new SimulatedCluster();
  const summaries = (): string[] => {
    sim.settle();
    return findProblems(sim).flatMap(({ kind, summary }) => (kind === 'stale-rule' ? summary : []));
  };
  sim.node('a');
  const web = sim.service('web');
  sim.service('db', { labels: { 'shoal.network.allow-from': 'web, 192.0.2.0/24' } });
  t.deepEqual(summaries(), []);
  sim.commit([{ kind: 'delete', table: 'service', id: web }]);
  t.deepEqual(summaries(), ['the network rules of service db name a service that does not exist: web']);
  sim.service('web');
  t.deepEqual(summaries(), []);
});
