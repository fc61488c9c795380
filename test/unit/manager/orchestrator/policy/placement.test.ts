import test from 'ava';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import { explainService } from '#manager/orchestrator/explain/service.ts';
import { projectPolicyWarnings } from '#manager/orchestrator/policy/grants.ts';
import { placementViolations } from '#manager/orchestrator/policy/placement.ts';
import { entryViolations } from '#manager/orchestrator/policy/violations.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { ShopCluster, specOf } from './shop.ts';

const WEB = { ...specOf('shop_web'), mode: { kind: 'replicated', replicas: 2 } } as const;
const AGENT = { ...specOf('shop_agent'), mode: { kind: 'global' } } as const;

function withWorker(...exceptions: string[]): ShopCluster {
  const sim = new ShopCluster(...exceptions);
  sim.node('w');
  return sim;
}

function nodesOf(sim: ShopCluster, id: ServiceId): string {
  sim.advance(60_000);
  return sim
    .running(id)
    .map(({ nodeId }) => nodeId)
    .sort()
    .join(' ');
}

test("a member's tasks stay off managers, and the explanation names the command", async (t) => {
  const sim = withWorker();
  const [web, agent] = [sim.deploy(WEB), sim.deploy(AGENT)];
  t.deepEqual([nodesOf(sim, web), nodesOf(sim, agent)], ['w w', 'w']);
  t.is(sim.tasks(agent).length, 1);
  const { view, nowMs } = sim;
  t.like(explainService(view, await countedUsage(view), sim.get(web), nowMs).Refusals, [
    {
      Nodes: ['m'],
      Reason: 'manager role on 1 node: the tasks of project shop stay off managers',
      Remedy: 'add a worker, or let an administrator run "shoal project update shop --allow managers"',
    },
  ]);
});

test("an administrator's service stays on a manager until a member writes it", (t) => {
  const sim = withWorker();
  const web = sim.service(WEB.name, WEB);
  t.is(nodesOf(sim, web), 'm w');
  sim.deploy(WEB);
  t.is(nodesOf(sim, web), 'w w');
  sim.scale(web, 3);
  t.is(nodesOf(sim, web), 'w w w');
});

test('the exception acts on running services when it is granted and withdrawn', (t) => {
  const sim = withWorker();
  const agent = sim.deploy(AGENT);
  sim.allow('shop', 'managers');
  const web = sim.deploy(WEB);
  t.deepEqual([nodesOf(sim, web), nodesOf(sim, agent)], ['m w', 'm w']);
  sim.allow('shop');
  t.deepEqual([nodesOf(sim, web), nodesOf(sim, agent)], ['w w', 'w']);
});

test('tasks leave a node that is promoted', (t) => {
  const sim = withWorker();
  const web = sim.deploy(WEB);
  sim.node('x');
  sim.node('w', { role: 'manager' });
  t.is(nodesOf(sim, web), 'x x');
});

test('a followed volume leaves the manager with its task', (t) => {
  const sim = new ShopCluster('managers');
  sim.deploy(specOf('shop_db', { mounts: [{ type: 'volume', source: 'shop_data', target: '/data' }] }));
  const volume = sim.view.volumes.get('shop_data');
  if (volume?.data === undefined) return t.fail('the volume has no node');
  const copies = [{ nodeId: 'm' as NodeId, folder: { stamp: volume.data.stamp }, asides: [] }];
  sim.commit([
    { kind: 'putVolume', volume: { ...volume, copies, data: { ...volume.data, state: 'ready' } } },
  ]);
  sim.node('w');
  sim.allow('shop');
  sim.settle();
  t.like(sim.view.volumes.get('shop_data')?.operation, { kind: 'move', nodeId: 'w' });
});

test('a spec that only managers could run is refused, and the administrator is warned', (t) => {
  const sim = new ShopCluster();
  const found = (...constraints: string[]): unknown =>
    placementViolations(sim.subject(), { task: { ...WEB.task, placement: { constraints } } })[0]?.found;
  t.is(found(), 'tasks on managers, and the cluster has no worker');
  t.regex(projectPolicyWarnings(sim.view, 'shop').join(), /shoal project update shop --allow managers$/);
  sim.node('w');
  t.deepEqual([found(), projectPolicyWarnings(sim.view, 'shop')], [undefined, []]);
  t.is(found('node.role==manager'), 'a placement that only managers meet');
  sim.allow('shop', 'managers');
  t.is(found('node.role==manager'), undefined);
});

test('commands in a task on a manager need the exception', (t) => {
  const sim = withWorker();
  const on = (node: string): unknown =>
    entryViolations(sim.subject(), WEB, sim.view.nodes.get(node as NodeId))[0]?.exception;
  t.deepEqual([on('m'), on('w')], ['managers', undefined]);
});
