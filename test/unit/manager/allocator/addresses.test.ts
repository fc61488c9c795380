import test from 'ava';
import type { ServiceId } from '#proto/types/ids.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { clusterRow, networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const ATTACHED = { container: { image: 'web:1' }, networks: [{ target: 'net-back', aliases: ['w'] }] };

function cluster(
  replicas: number,
  spec: Partial<NetworkSpec> = {},
): { sim: SimulatedCluster; web: ServiceId } {
  const sim = new SimulatedCluster();
  sim.node('a');
  sim.commit([{ kind: 'putNetwork', network: networkRow('back', spec) }]);
  const web = sim.service('web', { task: ATTACHED, mode: { kind: 'replicated', replicas } });
  sim.settle();
  return { sim, web };
}

const addresses = (sim: SimulatedCluster, web: ServiceId): string[] =>
  sim.running(web).map((task) => task.networks[0]?.addresses[0] ?? '');

const subnet = (text: string, more = {}): Partial<NetworkSpec> => ({
  ipam: { configs: [{ subnet: text, ...more }] },
});

test('addresses: tasks are on several networks, each gets its own address and aliases on each', (t) => {
  const { sim, web } = cluster(3);
  t.deepEqual(addresses(sim, web), ['10.0.1.3/24', '10.0.1.4/24', '10.0.1.5/24']);
  t.deepEqual(sim.running(web)[0]?.networks[0]?.aliases, ['w']);
});

test('addresses: a task ends, the next one gets an address that was never used', (t) => {
  const { sim, web } = cluster(1);
  sim.image(web, 'web:2');
  sim.advance(60_000);
  sim.image(web, 'web:3');
  sim.advance(60_000);
  t.deepEqual(addresses(sim, web), ['10.0.1.5/24']);
});

test('addresses: the end of the range is reached, skips addresses of ended tasks', (t) => {
  const { sim, web } = cluster(1, subnet('10.7.0.0/28'));
  for (const task of sim.running(web)) sim.report(task, { state: TaskState.Failed });
  sim.advance(10_000);
  const other = sim.service('other', { task: { ...ATTACHED, container: { image: 'other:1' } } });
  sim.settle();
  t.deepEqual(addresses(sim, web), ['10.7.0.4/28']);
  t.deepEqual(addresses(sim, other), ['10.7.0.6/28']);
  for (let round = 2; round < 11; round++) {
    sim.image(other, `other:${round}`);
    sim.advance(60_000);
  }
  // After .14 the search starts again at the beginning: .3 belonged to the failed task, .4 is in use, .5 is the virtual
  // IP of the other service.
  t.deepEqual(addresses(sim, other), ['10.7.0.6/28']);
});

test('addresses: only addresses of ended tasks are free, reuses them', (t) => {
  const { sim, web } = cluster(1, subnet('10.7.0.0/29'));
  const seen = new Set(addresses(sim, web));
  for (let round = 2; round < 8; round++) {
    sim.image(web, `web:${round}`);
    sim.advance(60_000);
    for (const address of addresses(sim, web)) seen.add(address);
  }
  t.deepEqual([...seen].sort(), ['10.7.0.3/29', '10.7.0.4/29', '10.7.0.5/29', '10.7.0.6/29']);
});

test('addresses: the network is full, tasks wait with the reason until an address is free', (t) => {
  const { sim, web } = cluster(6, subnet('10.7.0.0/29'));
  t.is(sim.running(web).length, 4);
  const waiting = sim.tasks(web).filter(({ status }) => status.state === TaskState.New);
  t.deepEqual(
    waiting.map(({ status }) => status.error),
    Array<string>(2).fill(
      "network 'back' (net-back) has no free address in 10.7.0.0/29: scale its services down, or use a network with a larger --subnet",
    ),
  );
  sim.scale(web, 4);
  sim.settle();
  t.is(sim.running(web).length, 4);
  t.is(sim.tasks(web).length, 4);
});

test('addresses: one of two networks is full, the task holds no address of the other', (t) => {
  const { sim } = cluster(4, subnet('10.7.0.0/29'));
  sim.commit([{ kind: 'putNetwork', network: networkRow('front', subnet('10.8.0.0/29')) }]);
  const networks = [{ target: 'net-front' }, { target: 'net-back' }];
  const both = sim.service('both', {
    task: { container: { image: 'both:1' }, networks },
    endpoint: { mode: 'dnsrr' },
    mode: { kind: 'replicated', replicas: 9 },
  });
  sim.settle();
  t.deepEqual(
    new Set(sim.tasks(both).map(({ status }) => status.error)),
    new Set([
      "network 'back' (net-back) has no free address in 10.7.0.0/29: scale its services down, or use a network with a larger --subnet",
    ]),
  );
});

test('addresses: the network is full, an update completes all the same', (t) => {
  const { sim, web } = cluster(4, subnet('10.7.0.0/29'));
  sim.image(web, 'web:2');
  sim.advance(120_000);
  t.is(new Set(addresses(sim, web)).size, 4);
  t.true(sim.running(web).every((task) => sim.imageOf(task) === 'web:2'));
});

/** Returns a full network on which `web` has one task, and further replicas of `other` wait. */
function crowded(): { sim: SimulatedCluster; web: ServiceId; other: ServiceId } {
  const { sim, web: other } = cluster(2, subnet('10.7.0.0/29'));
  const web = sim.service('www', { task: ATTACHED, mode: { kind: 'replicated', replicas: 1 } });
  sim.settle();
  sim.scale(other, 5);
  sim.settle();
  return { sim, web, other };
}

for (const taskHistoryPerSlot of [5, 0])
  test(`addresses: on a full network with history ${taskHistoryPerSlot}, a replica keeps its address`, (t) => {
    const { sim, web, other } = crowded();
    const row = clusterRow();
    sim.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, taskHistoryPerSlot } } }]);
    const before = addresses(sim, web);
    sim.image(web, 'web:2');
    sim.advance(60_000);
    t.deepEqual(addresses(sim, web), before);
    // This change puts the waiting replicas first in the next pass.
    sim.scale(other, 6);
    for (const task of sim.running(web)) sim.report(task, { state: TaskState.Failed });
    sim.advance(60_000);
    t.deepEqual(addresses(sim, web), before);
    t.is(sim.running(other).length, 2);
  });

test('addresses: a stopped service keeps its addresses, and a removed replica frees its own', (t) => {
  const { sim, web, other } = crowded();
  for (const on of [true, false]) {
    sim.commit([{ kind: 'setStopped', serviceId: web, on }]);
    sim.advance(60_000);
    t.deepEqual([sim.running(web).length, sim.running(other).length], [on ? 0 : 1, 2]);
  }
  sim.scale(web, 0);
  sim.advance(60_000);
  t.is(sim.running(other).length, 3);
});

test('addresses: an address range is set, uses it without gateway and auxiliary addresses', (t) => {
  const config = { range: '10.7.0.8/29', gateway: '10.7.0.9', auxiliary: { printer: '10.7.0.11' } };
  const { sim, web } = cluster(2, subnet('10.7.0.0/24', config));
  t.deepEqual(sim.get(web).endpoint?.vips[0]?.addr, '10.7.0.8/24');
  t.deepEqual(addresses(sim, web), ['10.7.0.10/24', '10.7.0.12/24']);
});

test('addresses: a node is down, keeps the addresses of its tasks until they are orphaned', (t) => {
  const { sim, web } = cluster(1, subnet('10.7.0.0/29'));
  sim.nodeState('a', 'down');
  sim.node('b');
  sim.settle();
  t.deepEqual(addresses(sim, web), ['10.7.0.4/29']);
  sim.scale(web, 3);
  sim.settle();
  t.deepEqual(addresses(sim, web).sort(), ['10.7.0.4/29', '10.7.0.5/29', '10.7.0.6/29']);
  sim.scale(web, 4);
  sim.settle();
  t.is(sim.running(web).length, 3);
  sim.advance(24 * 3_600_000);
  t.is(sim.running(web).length, 4);
});

test('addresses: the network of a task was removed, the status says so', (t) => {
  const { sim } = cluster(0);
  const lost = sim.service('lost', {
    task: { container: { image: 'x' }, networks: [{ target: 'nowhere' }] },
  });
  sim.settle();
  t.is(sim.tasks(lost)[0]?.status.error, 'network nowhere not found');
});
