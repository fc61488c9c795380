import test from 'ava';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

test('update: when the digest moves from the image name to the pinned image, the leader keeps the tasks', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 } });
  const image = 'web:1@sha256:abc';
  const platforms = [{ os: 'linux' }];
  sim.template(web, { container: { image }, placement: { platforms } });
  sim.advance(60_000);
  const before = sim.running(web).map(({ id }) => id);
  sim.template(web, { container: { image: 'web:1' }, placement: {}, pinned: { image, platforms } });
  sim.advance(60_000);
  t.deepEqual(
    sim.running(web).map(({ id }) => id),
    before,
  );
});
