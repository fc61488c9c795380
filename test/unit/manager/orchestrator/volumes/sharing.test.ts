import test from 'ava';
import { mergeOf } from '#manager/orchestrator/volumes/merge.ts';
import { beginRemove } from '#manager/orchestrator/volumes/operations/remove.ts';
import { isSplit } from '#manager/orchestrator/volumes/sharing.ts';
import { hasWriter } from '#manager/orchestrator/volumes/writers.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { VolumeData } from '#proto/types/volumes/volume.ts';
import { OperatedCluster } from './operations/operated-cluster.ts';
import { mount } from './reporting-cluster.ts';

const DATA = [mount('data')];
const SHARED = { labels: { 'shoal.volume.shared': 'true' } };

function replicas(count: number) {
  return { mode: { kind: 'replicated', replicas: count } } as const;
}

function nodesOf(sim: OperatedCluster, ...ids: ServiceId[]): string {
  return ids
    .flatMap((id) => sim.running(id).map(({ nodeId }) => nodeId))
    .sort()
    .join('');
}

test('sharing: replicas and read-only users run at the volume, and move with it', (t) => {
  const sim = new OperatedCluster();
  const web = sim.deploy('web', DATA, { ...SHARED, ...replicas(3) });
  const reader = sim.deploy('reader', [{ ...mount('data'), readOnly: true }], { ...SHARED, ...replicas(2) });
  t.is(nodesOf(sim, web, reader), 'aaaaa');
  sim.drain('a');
  sim.advance(60_000);
  t.is(sim.describe('data'), 'b 2 ready');
  t.is(nodesOf(sim, web, reader), 'bbbbb');
  t.false(hasWriter(sim.view, 'data'), 'a one-off task may write beside replicas');
});

test('sharing: a move goes to a node with room for all replicas', (t) => {
  const sim = new OperatedCluster();
  const web = sim.deploy('web', DATA, { ...SHARED, ...replicas(3) });
  const reserving = {
    resources: {
      reservations: {
        nanoCpus: Number(sim.view.nodes.get('a' as NodeId)?.description?.resources.nanoCpus) / 4,
      },
    },
  };
  sim.template(web, reserving);
  const container = { image: 'other:1' };
  sim.service('other', {
    ...replicas(2),
    task: { container, ...reserving, placement: { constraints: ['node.hostname==b'] } },
  });
  sim.service('idle', {
    ...replicas(9),
    task: { container, placement: { constraints: ['node.hostname==c'] } },
  });
  sim.advance(600_000);
  sim.drain('a');
  sim.advance(60_000);
  t.is(nodesOf(sim, web), 'ccc');
});

test('sharing: a start-first update of all replicas keeps them running', (t) => {
  const sim = new OperatedCluster();
  const update = { order: 'start-first', parallelism: 0 } as const;
  const web = sim.deploy('web', DATA, { ...SHARED, ...replicas(2), update, on: 'a' });
  let least = 2;
  sim.invariant = () => {
    least = Math.min(least, sim.running(web).length);
  };
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.deepEqual([sim.describeTasks(web), least], ['1:web:2@a 2:web:2@a', 2]);
});

test('sharing: a service with max_replicas_per_node keeps a folder on each node', (t) => {
  const sim = new OperatedCluster();
  const task = { container: { image: 'web:1', mounts: DATA }, placement: { maxReplicas: 1 } };
  const web = sim.service('web', { ...SHARED, ...replicas(3), task });
  sim.settle();
  for (const node of 'abc') sim.folder('data', node, { sizeBytes: 1 });
  t.deepEqual([nodesOf(sim, web), isSplit(sim.view, sim.volume('data'))], ['abc', false]);
});

for (const hasOwner of [false, true])
  test(`sharing: a split volume ${hasOwner ? 'with' : 'without'} followed data stays split until its other folders are gone`, (t) => {
    const sim = new OperatedCluster();
    if (hasOwner) sim.deploy('worker', DATA, { ...SHARED, on: 'a' });
    const web = sim.deploy('web', DATA, replicas(3));
    for (const node of hasOwner ? 'bc' : 'abc') sim.folder('data', node, { sizeBytes: node === 'a' ? 2 : 1 });
    const tasks = sim.running(web);
    sim.deploy('web', DATA, SHARED);
    sim.advance(60_000);
    t.deepEqual(sim.running(web), tasks);
    t.true(isSplit(sim.view, sim.volume('data')));
    t.throws(() => mergeOf(sim.view, 'data'), { message: /"shoal service scale web=0/ });
    const removeOn = (node: string) =>
      sim.request((view, context) => beginRemove(view, 'data', { nodeId: node as NodeId }, context));
    t.throws(() => removeOn('b'), { message: /in use by service web/ });

    for (const count of [0, 3]) sim.deploy('web', DATA, replicas(count));
    t.is(nodesOf(sim, web), 'abc', 'a stop hides no folder');

    sim.deploy('web', DATA, replicas(0));
    for (const node of 'bc') {
      removeOn(node);
      sim.folder('data', node, null);
    }
    sim.deploy('web', DATA, replicas(3));
    t.deepEqual([nodesOf(sim, web), isSplit(sim.view, sim.volume('data'))], ['aaa', false]);
  });

test('sharing: the label binds replicas that are on one node, and replaces none', (t) => {
  const sim = new OperatedCluster();
  const web = sim.database(['data'], undefined, replicas(2));
  sim.folder('data', 'a');
  const tasks = sim.running(web);
  sim.deploy('db', DATA, SHARED);
  t.deepEqual(sim.running(web), tasks);
  sim.deploy('db', DATA, replicas(4));
  t.is(nodesOf(sim, web), 'aaaa');
});

test('sharing: a stop-first update leaves one of two replicas running', (t) => {
  const sim = new OperatedCluster();
  const web = sim.deploy('web', DATA, { ...SHARED, ...replicas(2) });
  const counts = new Set<number>();
  sim.invariant = () => void counts.add(sim.running(web).length);
  sim.image(web, 'web:2');
  sim.advance(60_000);
  t.deepEqual([sim.describeTasks(web), Math.min(...counts)], ['1:web:2@a 2:web:2@a', 1]);
});

test('sharing: the folder of a lost node is no split after a failover or restore, and is not merged', (t) => {
  const sim = new OperatedCluster();
  sim.deploy('db', DATA, { ...SHARED, on: 'a' });
  const data = sim.volume('data').data as VolumeData;
  const stamp = { ...data.stamp, generation: 2 };
  sim.changeVolume('data', () => ({ data: { ...data, stamp } }));
  sim.folder('data', 'a', { stamp, sizeBytes: 1 });
  sim.folder('data', 'b', { stamp: data.stamp, sizeBytes: 1 });
  t.false(isSplit(sim.view, sim.volume('data')));
  t.throws(() => mergeOf(sim.view, 'data'), { message: /no directories on several nodes/ });
  sim.folder('data', 'b', { sizeBytes: 1 });
  t.true(isSplit(sim.view, sim.volume('data')));
});
