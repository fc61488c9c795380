import test from 'ava';
import { lossOf, overfullNodes } from '#manager/deployments/forecast/loss.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { COMPOSE, MeasuredCluster, MIB } from '../../orchestrator/measured-cluster.ts';

const ROUTED = { ...COMPOSE, 'shoal.http.host': 'shop.example.com' };

test('loss: names the node that would lack memory, the data that waits, and the routes without a task', async (t) => {
  const cluster = new MeasuredCluster();
  for (const name of ['a', 'b', 'c']) cluster.sized(name, 700);
  cluster.database(['data'], undefined, { labels: { 'shoal.http.host': 'db.example.com' } });
  cluster.removeNode('c');
  cluster.app('big', 400, { on: 'b' });
  cluster.app('web', 400, { on: 'a', labels: ROUTED });
  await cluster.measure();
  const before = cluster.view;
  cluster.lose('a');
  cluster.advance(MINUTE_MS);
  t.deepEqual(await overfullNodes(before, cluster.view), [{ name: 'b', lackingBytes: 100 * MIB }]);
  t.deepEqual(lossOf(before, cluster.view, ['a' as NodeId]), {
    VolumesUnavailable: ['data'],
    VolumesReplaced: [],
    RoutesDown: ['db'],
    RoutesInterrupted: ['web'],
  });
});

test('loss: a route is down with a service that it needs, also through another', (t) => {
  const cluster = new MeasuredCluster();
  cluster.database();
  const task = { container: { image: 'web:1' }, placement: { constraints: ['node.hostname==b'] } };
  cluster.service('cache', {
    task: { container: { image: 'cache:1' }, placement: { constraints: ['node.hostname!=b'] } },
  });
  cluster.service('api', { task, labels: { 'shoal.depends-on': 'db' } });
  for (const [name, needed] of Object.entries({ shop: 'api', blog: 'cache' }))
    cluster.service(name, {
      task,
      labels: { 'shoal.http.host': `${name}.test`, 'shoal.depends-on': needed },
    });
  cluster.advance(MINUTE_MS);
  const before = cluster.view;
  const costOf = (node: string) => {
    cluster.lose(node);
    cluster.advance(MINUTE_MS);
    return lossOf(before, cluster.view, [node as NodeId]);
  };
  t.like(costOf('c'), { RoutesDown: [], RoutesInterrupted: ['blog'] });
  t.like(costOf('a'), { RoutesDown: ['shop'], RoutesInterrupted: [] });
});
