import test from 'ava';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { COMPOSE, MeasuredCluster } from './measured-cluster.ts';

const TWO = { mode: { kind: 'replicated', replicas: 2 }, update: { order: 'start-first' } } as const;

/** All replicas of `web` run on a, and b has just returned. */
function together(spec: Partial<ServiceSpec> = {}, replicas = 2) {
  const cluster = new MeasuredCluster();
  for (const name of ['a', 'b', 'c']) cluster.sized(name, 1_000);
  cluster.removeNode('c');
  const web = cluster.app('web', 300, {
    on: 'a',
    mode: { kind: 'replicated', replicas },
    update: { order: 'start-first' },
    ...spec,
  });
  return { cluster, web };
}

test('replicas on one node: one moves after the other node has been well for a minute, and all keep running', (t) => {
  const { cluster, web } = together({}, 4);
  cluster.invariant = () => t.true(cluster.running(web).length >= 4);
  cluster.advance(MINUTE_MS - 1);
  t.is(cluster.nodesOf(web), 'a a a a');
  cluster.advance(10 * MINUTE_MS);
  t.is(cluster.nodesOf(web), 'a a a b');
  t.is(cluster.get(web).tasksMade, 5);
});

test('replicas on one node: they spread again after a reboot has let a task fail', (t) => {
  const { cluster, web } = together();
  cluster.advance(2 * MINUTE_MS);
  const task = cluster.running(web).find(({ nodeId }) => nodeId === 'b');
  cluster.nodeState('b', 'down');
  if (task) cluster.report(task, { state: TaskState.Failed });
  cluster.advance(MINUTE_MS);
  t.is(cluster.nodesOf(web), 'a a');
  cluster.nodeState('b', 'ready');
  cluster.advance(2 * MINUTE_MS);
  t.is(cluster.nodesOf(web), 'a b');
});

const BOUND = {
  container: { image: 'web:1', mounts: [{ type: 'volume', source: 'files', target: '/files' }] },
} as const;
const STAYING: [title: string, spec: Partial<ServiceSpec>][] = [
  ['the label turns the move off', { labels: { ...COMPOSE, 'shoal.placement.rebalance': 'off' } }],
  ['services of Swarm stay', { labels: {} }],
  ['services with data stay', { task: BOUND }],
];
for (const [title, spec] of STAYING)
  test(`replicas on one node: ${title}`, (t) => {
    const { cluster, web } = together(spec);
    cluster.advance(10 * MINUTE_MS);
    t.is(cluster.nodesOf(web), 'a a');
  });

test('replicas on one node: none moves to a node that lacks the memory', async (t) => {
  const { cluster, web } = together();
  cluster.others.set('b', 800);
  await cluster.measure(3 * MINUTE_MS);
  t.is(cluster.get(web).tasksMade, 2);
  cluster.others.set('b', 100);
  await cluster.measure(2 * MINUTE_MS);
  t.is(cluster.nodesOf(web), 'a b');
});

test('replicas on one node: a task that fails on the other node is not moved there again and again', (t) => {
  const { cluster, web } = together();
  cluster.outcome = ({ nodeId }) => (nodeId === 'b' ? 'fails' : 'works');
  cluster.invariant = () => t.true(cluster.running(web).filter(({ nodeId }) => nodeId === 'a').length >= 2);
  cluster.advance(30 * MINUTE_MS);
  const { tasksMade } = cluster.get(web);
  cluster.advance(30 * MINUTE_MS);
  t.is(cluster.get(web).tasksMade, tasksMade);
});

test('a lost node returns before the successors run: its tasks stay', (t) => {
  const { cluster, web } = together();
  const before = cluster.running(web).map(({ id }) => id);
  cluster.outcome = ({ id }) => (before.includes(id) ? 'works' : 'hangs');
  cluster.nodeState('a', 'down');
  cluster.advance(5_000);
  cluster.nodeState('a', 'ready');
  cluster.advance(5_000);
  t.deepEqual(
    cluster
      .tasks(web)
      .filter(({ desired }) => desired === TaskState.Running)
      .map(({ id }) => id),
    before,
  );
});

test('replicas on one node: of several services, only as many move as the other node has memory for', async (t) => {
  const { cluster, web } = together();
  const services = [
    web,
    ...['api', 'shop', 'blog'].map((name) => cluster.app(name, 300, { on: 'a', ...TWO })),
  ];
  cluster.others.set('b', 200);
  await cluster.measure(5 * MINUTE_MS);
  t.deepEqual(services.map((id) => cluster.nodesOf(id)).sort(), ['a a', 'a a', 'a b', 'a b']);
  t.deepEqual(services.map((id) => cluster.get(id).tasksMade).sort(), [2, 2, 3, 3]);
});

test('rebalancing: of several tasks at a time, only as many move as the other node has memory for', async (t) => {
  const { cluster, web } = together({ update: { order: 'start-first', parallelism: 0 } }, 8);
  cluster.node('b', { availability: 'pause' });
  cluster.others.set('b', 200);
  await cluster.measure();
  cluster.node('b', { availability: 'active' });
  cluster.commit([{ kind: 'setRebalancing', serviceId: web, on: true }]);
  await cluster.measure(3 * MINUTE_MS);
  t.is(cluster.nodesOf(web), 'a a a a a a b b');
  t.is(cluster.get(web).tasksMade, 10);
});

test('replicas on one node: none moves to a node that has just joined because another has been well', (t) => {
  const { cluster, web } = together();
  cluster.app('other', 1, { on: 'b' });
  cluster.advance(MINUTE_MS - 1_000);
  cluster.sized('c', 1_000);
  cluster.advance(MINUTE_MS - 1);
  t.false(cluster.nodesOf(web).includes('c'));
  cluster.advance(MINUTE_MS);
  t.not(cluster.nodesOf(web), 'a a');
});
