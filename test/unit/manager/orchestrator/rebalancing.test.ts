import test from 'ava';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const AUTO = { 'shoal.placement.rebalance': 'auto' };

/** Returns how many tasks of `web` run on each node, such as `a3 b1`. */
function shares(sim: SimulatedCluster): string {
  const counts = Map.groupBy(sim.running(sim.service('web')), ({ nodeId }) => nodeId);
  return [...counts]
    .map(([node, tasks]) => `${node}${tasks.length}`)
    .sort()
    .join(' ');
}

/** Creates `web` with 6 tasks on the nodes a and b, and then the node c. */
function crowded(labels: Readonly<Record<string, string>> = {}): SimulatedCluster {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.node('b');
  sim.service('web', { mode: { kind: 'replicated', replicas: 6 }, labels, update: { order: 'start-first' } });
  sim.settle();
  sim.node('c');
  return sim;
}

test('rebalancing: running tasks stay where they are until it is requested, then they are spread once', (t) => {
  const sim = crowded();
  sim.advance(60_000);
  t.is(shares(sim), 'a3 b3');
  const web = sim.service('web');
  sim.invariant = () => t.true(sim.running(web).length >= 6);
  sim.commit([{ kind: 'setRebalancing', serviceId: web, on: true }]);
  sim.advance(60_000);
  t.is(shares(sim), 'a2 b2 c2');
  t.is(sim.get(web).rebalancing, undefined);
  sim.node('d');
  sim.advance(60_000);
  t.is(shares(sim), 'a2 b2 c2');
});

test('rebalancing: with the label, tasks move to nodes that join, one at a time', (t) => {
  const sim = crowded(AUTO);
  const web = sim.service('web');
  sim.invariant = () =>
    t.true(sim.tasks(web).filter(({ status }) => status.state < TaskState.Running).length <= 1);
  sim.advance(60_000);
  t.is(shares(sim), 'a2 b2 c2');
});

test('rebalancing: waits while a task of the service does not run', (t) => {
  const sim = crowded(AUTO);
  const [first] = sim.running(sim.service('web'));
  sim.outcome = (task) => (task.slot === first?.slot ? 'fails' : 'works');
  sim.advance(60_000);
  t.regex(shares(sim), /^a\d b\d$/);
});

test('rebalancing: waits until an update has ended', (t) => {
  const sim = crowded({ ...AUTO, 'shoal.update.canary': '1' });
  const web = sim.service('web');
  sim.image(web, 'web:2');
  sim.settle();
  const before = sim.tasks(web).map(({ id }) => id);
  sim.node('d');
  sim.advance(60_000);
  t.is(sim.get(web).update?.state, 'updating');
  t.deepEqual(
    sim.tasks(web).map(({ id }) => id),
    before,
  );
});

const SETBACKS = [
  { what: 'a power cut has ended five tasks', state: TaskState.Failed, count: 5 },
  { what: 'it has rejected a task before a reboot', state: TaskState.Rejected, count: 1 },
];
for (const { what, state, count } of SETBACKS)
  test(`rebalancing: restarts no task while placement avoids a node because ${what}`, async (t) => {
    const sim = new SimulatedCluster();
    sim.node('a');
    sim.node('b');
    const web = sim.service('web', { mode: { kind: 'replicated', replicas: 2 * count } });
    sim.advance(10_000);
    const lost = sim.running(web).filter(({ nodeId }) => nodeId === 'b');
    sim.nodeState('b', 'down');
    for (const task of lost) sim.report(task, { state });
    sim.advance(60_000);
    sim.nodeState('b', 'ready');
    const { tasksMade } = sim.get(web);
    sim.commit([{ kind: 'setRebalancing', serviceId: web, on: true }]);
    t.deepEqual(
      explainService(sim.view, await countedUsage(sim.view), sim.get(web), sim.nowMs).AvoidedNodes,
      ['b'],
    );
    sim.advance(10 * 60_000);
    t.is(shares(sim), `a${count} b${count}`);
    t.is(sim.get(web).tasksMade, tasksMade + count);
    t.is(sim.get(web).rebalancing, undefined);
  });
