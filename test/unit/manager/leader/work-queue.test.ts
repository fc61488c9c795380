import test from 'ava';
import { wholeCluster } from '#manager/leader/pending-work.ts';
import { WorkQueue } from '#manager/leader/work-queue.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { SimulatedCluster } from './simulated-cluster.ts';

const TASKS_MAX = 10;

function withServices(sim: SimulatedCluster, ...replicas: number[]): ServiceId[] {
  return replicas.map((count, at) =>
    sim.service(`s${at}`, { mode: { kind: 'replicated', replicas: count } }),
  );
}

function takeScope(queue: WorkQueue, view: StoreView): string[] {
  const { nodes, services } = queue.take(view, TASKS_MAX);
  return [...nodes, ...services].map((id) => id.replace('service-', ''));
}

function takeAll(queue: WorkQueue, view: StoreView): string[][] {
  const scopes: string[][] = [];
  while (!queue.isEmpty) scopes.push(takeScope(queue, view));
  return scopes;
}

test('work queue: fills each scope up to tasksMax, nodes first, and gives a larger service its own', (t) => {
  const sim = new SimulatedCluster();
  const queue = new WorkQueue();
  queue.add(withServices(sim, 4, 4, 20, 1), [sim.node('a'), sim.node('b')]);
  t.deepEqual(takeAll(queue, sim.view), [['a', 'b', 's0', 's1'], ['s2'], ['s3']]);
});

test('work queue: when a node is down, its tasks count against tasksMax', (t) => {
  const sim = new SimulatedCluster();
  const queue = new WorkQueue();
  queue.add(withServices(sim, 6), [sim.node('a')]);
  sim.settle();
  sim.nodeState('a', 'down');
  t.deepEqual(takeAll(queue, sim.view), [['a'], ['s0']]);
});

test('work queue: when services are added while others wait, they come after those and none comes twice', (t) => {
  const sim = new SimulatedCluster();
  const queue = new WorkQueue();
  const services = withServices(sim, 9, 9, 9);
  queue.add(services.slice(1));
  t.deepEqual(takeScope(queue, sim.view), ['s1']);
  queue.add(services);
  t.deepEqual(takeAll(queue, sim.view), [['s2'], ['s0'], ['s1']]);
});

test('whole cluster: includes a removed node that still has tasks', (t) => {
  const sim = new SimulatedCluster();
  sim.node('a');
  const services = new Set(withServices(sim, 1));
  sim.settle();
  sim.removeNode('a');
  t.deepEqual(wholeCluster(sim.view), {
    services,
    nodes: new Set(['a' as NodeId]),
    volumes: new Set(),
    stacks: new Set(),
  });
});
