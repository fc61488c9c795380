import test from 'ava';
import { makePlan } from '#agent/net/plan/plan.ts';
import { flowsToContainer, isAddressReused, staleFlows } from '#agent/net/plan/stale-flows.ts';
import { TaskAddresses } from '#agent/net/plan/state/task-addresses.ts';
import type { PortProtocol } from '#proto/types/specs.ts';
import { Cluster } from '#test/support/net/cluster.ts';
import { containerOnBridge, containerOnOverlay, planInputOf } from '#test/support/net/plan-input.ts';

const HERE = containerOnOverlay('a', '10.0.1.11', 1);
const TASK = {
  id: 't2' as never,
  name: 'web.2',
  node: 2,
  address: '10.0.1.21',
  sandbox: { meshAddr: '100.64.32.16' },
};

function clusterWith(active: boolean, protocols: readonly PortProtocol[] = ['tcp', 'udp']): Cluster {
  const cluster = new Cluster([1, 2]);
  const ports = protocols.map((protocol) => ({ protocol, publishedPort: 8080 }));
  cluster.service('web', '10.0.1.200', ports);
  cluster.endpoint('web', TASK, active);
  return cluster;
}

const { context } = makePlan(planInputOf(clusterWith(true).stateFor(1), [HERE]));

function leaving(before: Cluster, after: Cluster): string[] {
  const current = new TaskAddresses();
  for (const cluster of [before, after]) current.moveTo(cluster.stateFor(1).endpoints);
  return staleFlows(before.stateFor(1), after.stateFor(1), context, current).map(
    ({ namespace, kind, addresses }) => `${namespace} ${kind} ${[...addresses].join()}`,
  );
}

test('inactive task: UDP flows and closed TCP connections are deleted, open ones continue', (t) => {
  t.deepEqual(leaving(clusterWith(true), clusterWith(false)), [
    'net-net1 udp 10.0.1.21',
    'node udp 100.64.32.16',
    'net-net1 closed tcp 10.0.1.21',
    'node closed tcp 100.64.32.17',
  ]);
});

test('inactive task: only published protocols have flows in the namespace of the node', (t) => {
  const of = (protocols: readonly PortProtocol[]): string[] =>
    leaving(clusterWith(true, protocols), clusterWith(false, protocols)).filter((flows) =>
      flows.startsWith('node'),
    );
  t.deepEqual(of(['tcp']), ['node closed tcp 100.64.32.17']);
  t.deepEqual(of(['udp']), ['node udp 100.64.32.16']);
  t.deepEqual(of([]), []);
});

test('removed task: its flows of all protocols are deleted', (t) => {
  const after = clusterWith(true);
  after.endpoints.clear();
  t.deepEqual(leaving(clusterWith(false), after), [
    'net-net1 ended 10.0.1.21',
    'node ended 100.64.32.16,100.64.32.17',
  ]);
});

test('task that is no longer listed but may still run: connections through the mesh get no reset', (t) => {
  const inMesh = (after: Cluster): string[] =>
    leaving(clusterWith(true), after).filter((flows) => flows.startsWith('node'));
  const after = new Cluster([1, 2]);
  t.deepEqual(inMesh(after), ['node all 100.64.32.16,100.64.32.17']);
  after.down.add(2);
  t.deepEqual(inMesh(after), ['node udp 100.64.32.16', 'node closed tcp 100.64.32.17']);
});

test('reused address: flows to an address of another task are kept', (t) => {
  const after = clusterWith(true);
  after.endpoints.clear();
  after.endpoint('web', { ...TASK, id: 't3' as never });
  t.deepEqual(leaving(clusterWith(true), after), []);
});

test('address reused while flows to it are being deleted: found if the new task gets connections', (t) => {
  const [before, after] = [clusterWith(true), clusterWith(true)];
  before.endpoints.clear();
  const pending = (address: string) => [
    { namespace: 'net-net1', kind: 'all' as const, addresses: new Set([address]) },
  ];
  const isReused = (address: string, next = after): boolean =>
    isAddressReused(pending(address), before.stateFor(1), next.stateFor(1), context);
  t.true(isReused('10.0.1.21'));
  t.false(isReused('10.0.1.22'));
  t.false(isReused('10.0.1.21', clusterWith(false)));
  t.false(isAddressReused([], before.stateFor(1), after.stateFor(1), context));
});

test('unchanged state: no flows are deleted', (t) => {
  t.deepEqual(leaving(clusterWith(true), clusterWith(true)), []);
});

test('local container: flows to its own and all its mesh addresses are found', (t) => {
  const flows = flowsToContainer(HERE, 'all', context);
  t.deepEqual(
    flows.map(({ namespace, addresses }) => `${namespace} ${addresses.size}`),
    ['net-net1 1', 'node 16'],
  );
  const local = flowsToContainer(containerOnBridge('b', '172.18.0.2'), 'udp', context);
  t.deepEqual([...(local[0]?.addresses ?? [])], ['172.18.0.2']);
});
