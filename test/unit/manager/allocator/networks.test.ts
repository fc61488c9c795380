import test from 'ava';
import { checkAddressing } from '#manager/allocator/networks.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import { clusterRow, networkRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

function subnets(sim: SimulatedCluster): Record<string, string | undefined> {
  return Object.fromEntries(
    [...sim.view.networks.all()].map(({ spec, ipam }) => [spec.name, ipam?.[0]?.subnet]),
  );
}

function put(sim: SimulatedCluster, name: string, spec: Partial<NetworkSpec> = {}): void {
  sim.commit([{ kind: 'putNetwork', network: networkRow(name, spec) }]);
  sim.settle();
}

const asked = (subnet: string, more = {}): Partial<NetworkSpec> => ({
  ipam: { configs: [{ subnet, ...more }] },
});

test('networks: overlay networks are created, each gets the next free subnet and its first address as gateway', (t) => {
  const sim = new SimulatedCluster();
  for (const name of ['one', 'two']) put(sim, name);
  t.deepEqual(subnets(sim), {
    host: undefined,
    ingress: '10.0.0.0/24',
    one: '10.0.1.0/24',
    two: '10.0.2.0/24',
  });
  t.is(sim.view.networks.byName('two')?.ipam?.[0]?.gateway, '10.0.2.1');
});

test('networks: a network is created, gets the lowest free VXLAN id from 4097', (t) => {
  const sim = new SimulatedCluster();
  for (const name of ['one', 'two', 'three']) put(sim, name);
  const vnis = (): (number | undefined)[] =>
    ['ingress', 'one', 'two', 'three', 'four'].map((name) => sim.view.networks.byName(name)?.vni);
  t.deepEqual(vnis(), [4097, 4098, 4099, 4100, undefined]);
  sim.commit([{ kind: 'delete', table: 'network', id: 'net-one' }]);
  put(sim, 'four');
  t.deepEqual(vnis(), [4097, undefined, 4099, 4100, 4098]);
  t.is(subnets(sim)['four'], '10.0.1.0/24');
});

test('networks: a network requests a VXLAN id, gets it before automatic choices', (t) => {
  const sim = new SimulatedCluster();
  const options = { 'com.docker.network.driver.overlay.vxlanid_list': '4098' };
  const rows = [networkRow('any'), networkRow('own', { options })];
  sim.commit(rows.map((network) => ({ kind: 'putNetwork', network })));
  sim.settle();
  t.deepEqual(
    ['any', 'own'].map((name) => sim.view.networks.byName(name)?.vni),
    [4099, 4098],
  );
});

test('networks: the driver is not overlay, allocates no subnet and no VXLAN id', (t) => {
  const sim = new SimulatedCluster();
  put(sim, 'none', { driver: 'null' });
  t.like(sim.view.networks.byName('none'), { vni: undefined, ipam: undefined });
});

test('networks: a network requests a subnet, gets it with its gateway and other settings', (t) => {
  const sim = new SimulatedCluster();
  put(
    sim,
    'mine',
    asked('172.20.0.0/16', { gateway: '172.20.0.9', range: '172.20.5.0/24', auxiliary: { x: '172.20.5.1' } }),
  );
  t.deepEqual(sim.view.networks.byName('mine')?.ipam, [
    {
      subnet: '172.20.0.0/16',
      gateway: '172.20.0.9',
      range: '172.20.5.0/24',
      auxiliary: { x: '172.20.5.1' },
    },
  ]);
});

test('networks: another network requested a subnet in the pool, automatic subnets do not overlap it', (t) => {
  const sim = new SimulatedCluster();
  put(sim, 'mine', asked('10.0.1.128/25'));
  put(sim, 'wide', asked('10.0.2.0/23'));
  put(sim, 'next');
  t.is(subnets(sim)['next'], '10.0.4.0/24');
});

test('networks: a pool is full, uses the next pool, and networks wait if all are full', (t) => {
  const sim = new SimulatedCluster();
  const cluster = { ...clusterRow(), addressPools: ['10.0.0.0/23', '192.168.0.0/24'] };
  sim.commit([{ kind: 'putCluster', cluster }]);
  for (const name of ['one', 'two', 'three']) put(sim, name);
  t.deepEqual(subnets(sim), {
    host: undefined,
    ingress: '10.0.0.0/24',
    one: '10.0.1.0/24',
    two: '192.168.0.0/24',
    three: undefined,
  });
  sim.node('a');
  const web = sim.service('web', {
    task: { container: { image: 'web:1' }, networks: [{ target: 'net-three' }] },
  });
  sim.settle();
  t.is(
    sim.tasks(web)[0]?.status.error,
    "network 'three' (net-three) has no addresses: the cluster's address pools are exhausted",
  );
  sim.commit([{ kind: 'delete', table: 'network', id: 'net-one' }]);
  sim.settle();
  t.is(sim.running(web).length, 1);
});

test('networks: an address pool overlaps the mesh pool, takes no subnet from it', (t) => {
  const sim = new SimulatedCluster();
  sim.commit([
    { kind: 'putCluster', cluster: { ...clusterRow(), addressPools: ['100.64.0.0/10', '10.9.0.0/16'] } },
  ]);
  put(sim, 'one');
  t.is(subnets(sim)['one'], '10.9.0.0/24');
});

test('networks: the requested subnet overlaps another, is refused with the reason', (t) => {
  const sim = new SimulatedCluster();
  put(sim, 'mine', asked('172.20.0.0/16'));
  const check = (spec: Partial<NetworkSpec>, id?: NetworkId) => (): void =>
    checkAddressing(sim.view, { name: 'new', driver: 'overlay', ...spec }, id);
  t.throws(check(asked('172.20.3.0/24')), {
    code: 'INVALID_ARGUMENT',
    message:
      'invalid pool request: Pool overlaps with other one on this address space: ' +
      "172.20.3.0/24 and 172.20.0.0/16 of network 'mine' (net-mine)",
  });
  t.throws(check(asked('100.65.0.0/16')), { message: /mesh addresses/ });
  t.notThrows(check(asked('172.21.0.0/16')));
  t.notThrows(check({ driver: 'bridge', ...asked('172.20.3.0/24') }));
  t.notThrows(check(asked('172.20.0.0/16'), 'net-mine' as NetworkId));
});

for (const [config, message] of [
  [{ subnet: '10.1.0.0/33' }, 'ipam configuration: invalid subnet 10.1.0.0/33'],
  [{ subnet: 'nonsense' }, 'ipam configuration: invalid subnet nonsense'],
  [{ subnet: '10.1.0.0/30' }, 'ipam configuration: subnet 10.1.0.0/30 is too small, the smallest is /29'],
  [{ subnet: '10.1.0.0/24', range: '10.2.0.0/25' }, 'ipam configuration: invalid range 10.2.0.0/25'],
  [{ subnet: '10.1.0.0/24', gateway: '10.2.0.1' }, 'no matching subnet for gateway 10.2.0.1'],
  [{ subnet: '10.1.0.0/24', gateway: 'here' }, 'ipam configuration: invalid gateway here'],
] as const) {
  test(`networks: the IPAM settings are ${JSON.stringify(config)}, are refused`, (t) => {
    const spec = { name: 'new', driver: 'overlay', ipam: { configs: [config] } };
    t.throws(() => checkAddressing(new SimulatedCluster().view, spec), { code: 'INVALID_ARGUMENT', message });
  });
}

test('nodes: nodes join and leave, each new one gets the lowest free mesh index', (t) => {
  const sim = new SimulatedCluster();
  for (const name of ['a', 'b', 'c']) sim.node(name);
  sim.settle();
  const indexes = (): (number | undefined)[] => [...sim.view.nodes.all()].map((node) => node.meshIndex);
  t.deepEqual(indexes(), [1, 2, 3]);
  sim.removeNode('b');
  sim.node('d');
  sim.settle();
  t.deepEqual(indexes(), [1, 3, 2]);
});

test('nodes: the mesh pool is full, further nodes get no index', (t) => {
  const sim = new SimulatedCluster();
  sim.commit([{ kind: 'putCluster', cluster: { ...clusterRow(), meshPool: '100.64.0.0/19' } }]);
  for (const name of ['a', 'b']) sim.node(name);
  sim.settle();
  t.deepEqual(
    [...sim.view.nodes.all()].map((node) => node.meshIndex),
    [1, undefined],
  );
});
