import test from 'ava';
import { usedImages } from '#manager/deployments/plan/images/uses.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { SimulatedCluster } from '../../../leader/simulated-cluster.ts';
import { deploymentOf, specOf } from '../../images/image-nodes.ts';

function usesIn({ view }: SimulatedCluster): Record<string, string> {
  return Object.fromEntries(
    [...usedImages(view)].map(([digest, { users }]) => [digest, [...users].join(', ')]),
  );
}

test('a service without tasks uses the images of its spec and its previous spec, until it is removed', (t) => {
  const cluster = new SimulatedCluster();
  const id = cluster.service('web', { mode: { kind: 'replicated', replicas: 0 } });
  t.deepEqual(usesIn(cluster), {}, 'a tag names no certain image');
  for (const digest of ['v1', 'v2']) cluster.image(id, `web@${digest}`);
  cluster.template(id, { container: { image: 'web' }, pinned: { image: 'web:latest@v3' } });
  t.deepEqual(usesIn(cluster), { v3: 'service web', v2: 'a rollback of service web' });
  cluster.removeService(id);
  t.deepEqual(usesIn(cluster), {});
});

test('after several failed updates, the image of the stable revision is still in use', (t) => {
  const cluster = new SimulatedCluster();
  cluster.node('a');
  const id = cluster.service('web', { task: { container: { image: 'web@good' } } });
  cluster.settle();
  cluster.advance(60_000);
  cluster.outcome = (_task, { container }) => (container.image === 'web@good' ? 'works' : 'fails');
  for (const digest of ['bad1', 'bad2', 'bad3']) {
    cluster.image(id, `web@${digest}`);
    cluster.advance(1_000);
  }
  t.deepEqual(Object.keys(usesIn(cluster)).sort(), ['bad2', 'bad3', 'good']);
});

test('a stack uses the images of its last three good deployments while it has services', (t) => {
  const cluster = new SimulatedCluster();
  const id = cluster.service('shop_web', { labels: { [STACK_LABEL]: 'shop' } });
  const results = ['succeeded', 'succeeded', 'rolled-back', 'succeeded', 'succeeded'] as const;
  for (const [at, result] of results.entries()) {
    const deployment = deploymentOf([specOf('shop_web', `web@v${at + 1}`)], { result }, at + 1);
    cluster.commit([{ kind: 'putDeployment', deployment }]);
  }
  t.deepEqual(Object.keys(usesIn(cluster)), ['v2', 'v4', 'v5']);
  t.is(usesIn(cluster)['v2'], 'deployment 2 of stack shop');
  cluster.removeService(id);
  t.deepEqual(usesIn(cluster), {});
});

test('an image that tasks mount by its digest is in use, also for a rollback', (t) => {
  const cluster = new SimulatedCluster();
  const id = cluster.service('web');
  for (const source of ['assets@v1', 'assets@v2'])
    cluster.template(id, {
      container: { image: 'web@w', mounts: [{ type: 'image', source, target: '/a' }] },
    });
  t.deepEqual(usesIn(cluster), { w: 'service web', v2: 'service web', v1: 'a rollback of service web' });
});
