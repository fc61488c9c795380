import test from 'ava';
import { explanationLines } from '#deploy/cli/service/explain.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { WINDOW_MS } from '#manager/orchestrator/memory-estimates.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { isTerminal } from '#proto/types/states.ts';
import { COMPOSE, MeasuredCluster, MIB } from './measured-cluster.ts';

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

/** Returns the free MiB of a node, from the stored rows alone, without one task. */
function roomOf(cluster: MeasuredCluster, id: NodeId, without: Task): number {
  const size = (cluster.view.nodes.get(id)?.description?.resources.memoryBytes ?? 0) / MIB;
  return cluster.view.tasks
    .byNode(id)
    .filter((task) => task.id !== without.id && !isTerminal(task.status.state))
    .reduce((room, { serviceId }) => room - cluster.estimateOf(serviceId), size - cluster.estimateOf(id));
}

for (let seed = 1; seed <= 8; seed++)
  test(`memory, seed ${seed}: no task goes where it does not fit while a node has room, and measurements move none`, async (t) => {
    const random = seededRandom(seed);
    const pick = <T>(items: readonly T[]): T => items[randomInt(random, items.length)] as T;
    const cluster = new MeasuredCluster();
    const nodes = ['a', 'b', 'c', 'd'].map((name) => cluster.sized(name, 500 + randomInt(random, 2_500)));
    const services = ['p', 'q', 'r', 's', 't'].map((name) => cluster.app(name, randomInt(random, 700)));
    const measureAnew = async (): Promise<void> => {
      cluster.uses.set(pick(services), randomInt(random, 700));
      cluster.others.set(pick(nodes), randomInt(random, 300));
      await cluster.measure(MINUTE_MS);
    };
    for (let round = 0; round < 12; round++) {
      await measureAnew();
      if (round % 5 === 4) cluster.changeLeader();
      const id = pick(services);
      const before = cluster.running(id).map((task) => task.id);
      cluster.scale(id, before.length + 1);
      cluster.settle();
      const task = cluster.running(id).find((each) => !before.includes(each.id)) as Task;
      const roomy = nodes.filter((node) => roomOf(cluster, node, task) >= cluster.estimateOf(id));
      t.true(roomy.length === 0 || roomy.includes(task.nodeId as NodeId), `round ${round}`);
    }
    const made = (): number[] => services.map((id) => cluster.get(id).tasksMade);
    const together = services.map((id) => new Set(cluster.nodesOf(id).split(' ')).size === 1);
    const before = made();
    for (let round = 0; round < 20; round++) await measureAnew();
    // Only replicas that shared a node may have moved, and only one of them.
    for (const [at, count] of made().entries()) t.true(count - (before[at] ?? 0) <= Number(together[at]));
  });
