import test from 'ava';
import { explanationLines } from '#deploy/cli/service/explain.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { WINDOW_MS } from '#manager/orchestrator/memory-estimates.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { COMPOSE, MeasuredCluster, MIB } from './measured-cluster.ts';
import { mount } from './volumes/reporting-cluster.ts';

/** Node b has one large task, and c two tiny ones. */
function unequal(): MeasuredCluster {
  const cluster = new MeasuredCluster();
  for (const name of ['a', 'b', 'c']) cluster.sized(name, 700);
  cluster.app('big', 400, { on: 'b' });
  for (const name of ['x', 'y']) cluster.app(name, 1, { on: 'c' });
  return cluster;
}

const DRAINS: [title: string, labels: LabelMap, node: string][] = [
  ['a task of shoal deploy goes to the node with room', COMPOSE, 'c'],
  ['so does one with the label', { 'shoal.placement.load': 'measured' }, 'c'],
  ['the label turns that off', { ...COMPOSE, 'shoal.placement.load': 'off' }, 'b'],
  ['other services are placed by counting', {}, 'b'],
  ['so are those of docker stack deploy', { 'com.docker.stack.namespace': 'old' }, 'b'],
];
for (const [title, labels, node] of DRAINS)
  test(`memory: after a drain and a change of leader, ${title}`, async (t) => {
    const cluster = unequal();
    const search = cluster.app('search', 400, { on: 'a', labels });
    await cluster.measure();
    cluster.changeLeader();
    cluster.drain('a');
    t.is(cluster.nodesOf(search), node);
  });

test('memory: an estimate that fits nowhere leaves no task pending', async (t) => {
  const cluster = unequal();
  const huge = cluster.app('huge', 2_000, { on: 'a' });
  await cluster.measure();
  cluster.drain('a');
  t.is(cluster.running(huge).length, 1);
});

for (const [order, node] of [
  ['start-first', 'c'],
  ['stop-first', 'a'],
] as const)
  test(`memory: a ${order} update counts the old task only if both run at once`, async (t) => {
    const cluster = unequal();
    const search = cluster.app('search', 400, { on: 'a', update: { order } });
    await cluster.measure();
    cluster.image(search, 'search:2');
    cluster.settle();
    t.is(cluster.nodesOf(search), node);
  });

test('memory: a task that is asked to stop right after it got its node counts once', (t) => {
  const cluster = new MeasuredCluster();
  cluster.sized('a', 700);
  for (const on of ['b', 'c']) cluster.app(on, 1, { on, mode: { kind: 'replicated', replicas: 2 } });
  const task = { container: { image: 'app' }, resources: { reservations: { memoryBytes: 300 * MIB } } };
  const first = cluster.service('first', { task });
  cluster.reconcile();
  cluster.scale(first, 0);
  const second = cluster.service('second', { task });
  cluster.reconcile();
  t.like(cluster.tasks(second), [{ nodeId: 'a' }]);
});

test('memory: a standby copy and a moved volume go to the node with room for their task', async (t) => {
  const cluster = new MeasuredCluster();
  for (const name of ['a', 'b', 'c']) cluster.sized(name, 700);
  const db = cluster.database(['data'], { 'shoal.volume.standby': '1m' }, { labels: COMPOSE });
  cluster.uses.set(db, 400);
  await cluster.measure(MINUTE_MS);
  const first = cluster.volume('data').standby?.nodeId as NodeId;
  const other = (first === 'b' ? 'c' : 'b') as NodeId;
  cluster.app('big', 400, { on: first });
  await cluster.measure(3 * MINUTE_MS);
  t.is(cluster.volume('data').standby?.nodeId, other);
  cluster.drain('a');
  cluster.advance(MINUTE_MS);
  t.is(cluster.nodesOf(db), other);
});

test('estimates: rise at once, and fall only after a whole window of one leader', async (t) => {
  const cluster = unequal();
  const web = cluster.app('web', 100);
  await cluster.measure();
  cluster.uses.set(web, 320);
  await cluster.measure();
  t.is(cluster.estimateOf(web), 320);
  cluster.uses.set(web, 64);
  cluster.changeLeader();
  await cluster.measure(WINDOW_MS - MINUTE_MS);
  t.is(cluster.estimateOf(web), 320);
  await cluster.measure(2 * MINUTE_MS);
  t.is(cluster.estimateOf(web), 64);
  cluster.removeService(web);
  await cluster.measure();
  t.is(cluster.view.memoryEstimates.get(web), undefined);
});

test('estimates: a short build and small changes write nothing', async (t) => {
  const cluster = unequal();
  const web = cluster.app('web', 320);
  cluster.others.set('a', 160);
  await cluster.measure(WINDOW_MS + MINUTE_MS);
  const { version } = cluster.view;
  cluster.others.set('a', 600);
  cluster.uses.set(web, 340);
  await cluster.measure(5 * MINUTE_MS);
  t.deepEqual([cluster.view.version, cluster.estimateOf('a')], [version, 160]);
});

test('estimates: a cluster without a service that is placed by memory stores none', async (t) => {
  const cluster = new MeasuredCluster();
  cluster.app('web', 400, { labels: {} });
  await cluster.measure();
  t.is(cluster.view.memoryEstimates.size, 0);
});

test('explain: shows the estimate and the free memory of each node', async (t) => {
  const cluster = unequal();
  const search = cluster.app('search', 400, { on: 'a' });
  await cluster.measure();
  const explanation = explainService(cluster.view, cluster.context.usage, cluster.get(search), cluster.nowMs);
  t.deepEqual(
    explanation.Memory?.Nodes.map(({ Name, FreeBytes }) => `${Name} ${FreeBytes / MIB}`),
    ['c 700', 'a 300', 'b 300'],
  );
  t.regex(
    explanationLines(explanation).join('\n'),
    /has lately used 419.*\n {2}c: .* free\n {2}a: .* comes last/,
  );
});

test('explain: names a node as having room only if the estimate fits', async (t) => {
  const cluster = unequal();
  const search = cluster.app('search', 400, { on: 'a' });
  const roomLine = async (): Promise<string | undefined> => {
    await cluster.measure();
    const explanation = explainService(
      cluster.view,
      cluster.context.usage,
      cluster.get(search),
      cluster.nowMs,
    );
    return explanationLines(explanation).find((line) => line.startsWith('One more task'));
  };
  t.is(await roomLine(), 'One more task of search: room on c; too little free memory on a, b');
  cluster.uses.set(search, 800);
  t.is(
    await roomLine(),
    'One more task of search: too little free memory on a, b, c; it would start there anyway',
  );
});

test('memory: a task that all nodes have rejected still goes to the node with room', async (t) => {
  const cluster = unequal();
  const search = cluster.app('search', 400, { on: 'a' });
  await cluster.measure();
  const rejecting = new Set<string | undefined>(['b', 'c']);
  cluster.outcome = ({ nodeId }, _spec, step) =>
    step === 'prepare' && rejecting.delete(nodeId) ? 'fails' : 'works';
  cluster.drain('a');
  cluster.advance(MINUTE_MS);
  t.deepEqual([rejecting.size, cluster.nodesOf(search)], [0, 'c']);
});

/** Two databases of 400 MiB run on a. Node b has fewer tasks than c. */
async function twoDatabases(sizes: { b: number; c: number }, labels?: LabelMap) {
  const cluster = new MeasuredCluster();
  for (const [name, size] of Object.entries({ a: 1_000, ...sizes })) cluster.sized(name, size);
  for (const name of ['x', 'y', 'z']) cluster.app(name, 1, { on: 'c' });
  const ids = ['one', 'two'].map((name) =>
    cluster.app(name, 400, {
      on: 'a',
      task: { container: { image: 'db:1', mounts: [mount(name, labels)] } },
    }),
  );
  await cluster.measure();
  return { cluster, nodes: (): string[] => ids.map((id) => cluster.nodesOf(id)).sort() };
}

test('memory: a volume waits for the node with room while that receives another volume', async (t) => {
  const { cluster, nodes } = await twoDatabases({ b: 300, c: 1_000 });
  cluster.drain('a');
  cluster.advance(MINUTE_MS);
  t.deepEqual(nodes(), ['c', 'c']);
});

test('memory: a volume does not follow another to a node that has room for only one', async (t) => {
  const { cluster, nodes } = await twoDatabases({ b: 500, c: 900 });
  cluster.app('w', 1, { on: 'c' });
  const mounts = [mount('three')];
  const third = cluster.app('three', 400, { on: 'a', task: { container: { image: 'db:1', mounts } } });
  await cluster.measure();
  cluster.drain('a');
  cluster.advance(MINUTE_MS);
  t.deepEqual([...nodes(), cluster.nodesOf(third)].sort(), ['b', 'c', 'c']);
});

test('memory: standby copies of one node part if their tasks would not fit on the other together', async (t) => {
  const { cluster } = await twoDatabases({ b: 500, c: 500 }, { 'shoal.volume.standby': '1m' });
  const copies = (): string => ['one', 'two'].map((name) => cluster.volume(name).standby?.nodeId).join();
  await cluster.measure(2 * MINUTE_MS);
  t.is(copies(), 'b,c');
  cluster.invariant = () => t.is(copies(), 'b,c');
  await cluster.measure(3 * MINUTE_MS);
});
