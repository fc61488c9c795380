import test from 'ava';
import type { LocalNetwork, PortBinding, SandboxRequest } from '#agent/core/networks/node-network.ts';
import { type ChoiceFacts, chooseSandbox, withNetworkChange } from '#agent/net/plan/choose.ts';
import { conflictsWithSocket } from '#agent/net/plan/choose-ports.ts';
import { deviceOf } from '#agent/net/plan/sandbox-record.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { BRIDGE, containerOnBridge, containerOnOverlay, idOf } from '#test/support/net/plan-input.ts';

function factsOf(more: Partial<ChoiceFacts> = {}): ChoiceFacts {
  return {
    sandboxes: new Map(),
    locals: new Map([[BRIDGE.id, BRIDGE]]),
    isForeign: () => false,
    addresses: ['10.90.0.1'],
    translates: false,
    addresses6: ['fd00:90::1'],
    dynamicPorts: [40_000, 40_002],
    lastSlot: 0,
    lastPort: 0,
    ...more,
  };
}

function having(...records: readonly ReturnType<typeof containerOnBridge>[]): Partial<ChoiceFacts> {
  return { sandboxes: new Map(records.map((record) => [record.containerId, record])) };
}

function requestOf(more: Partial<SandboxRequest> = {}): SandboxRequest {
  return {
    containerId: idOf('c'),
    names: ['web'],
    attachments: [{ networkId: BRIDGE.id, aliases: [] }],
    ports: [],
    mesh: false,
    ...more,
  };
}

function port(hostPort: number, more: Partial<PortBinding> = {}): PortBinding {
  return { protocol: 'tcp', containerPort: 80, hostPort, hostIp: '', ...more };
}

test('addresses: the lowest free one, with a MAC derived from it', (t) => {
  const facts = factsOf(having(containerOnBridge('a', '172.18.0.2'), containerOnBridge('b', '172.18.0.4')));
  const [on] = chooseSandbox(requestOf(), facts).attachments;
  t.is(on?.address, '172.18.0.3/16');
  t.is(on?.mac, '02:42:ac:12:00:03');
});

test('addresses: only from the range of the network, without reserved ones', (t) => {
  const kept = { ...BRIDGE, ipRange: '172.18.5.0/24', reserved: ['172.18.5.0', '172.18.5.1', '172.18.9.9'] };
  const facts = factsOf({ locals: new Map([[BRIDGE.id, kept]]) });
  t.is(chooseSandbox(requestOf(), facts).attachments[0]?.address, '172.18.5.2/16');
  const asking = (address: string) =>
    requestOf({ attachments: [{ networkId: BRIDGE.id, address, aliases: [] }] });
  t.is(chooseSandbox(asking('172.18.7.7'), facts).attachments[0]?.address, '172.18.7.7/16');
  t.throws(() => chooseSandbox(asking('172.18.9.9'), facts), { message: 'Address already in use' });
});

test('addresses: link-local ones are added; those of IPv6 only on a network with IPv6', (t) => {
  const linkLocal = ['169.254.8.8', 'fe80:0::99'];
  const request = requestOf({ attachments: [{ networkId: BRIDGE.id, linkLocal, aliases: [] }] });
  const chosen = (network: LocalNetwork) =>
    chooseSandbox(request, factsOf({ locals: new Map([[BRIDGE.id, network]]) })).attachments[0]?.linkLocal;
  t.deepEqual(chosen(BRIDGE), ['169.254.8.8/16']);
  const ipv6 = { subnet: 'fd00:1::/64', gateway: 'fd00:1::1' };
  t.deepEqual(chosen({ ...BRIDGE, ipv6 }), ['169.254.8.8/16', 'fe80::99/64']);
  const broken = requestOf({ attachments: [{ networkId: BRIDGE.id, linkLocal: ['x'], aliases: [] }] });
  t.throws(() => chooseSandbox(broken, factsOf()), { message: 'invalid link-local IP address: x' });
});

test('ports: the first free one of a range; if there is none, an error with the reason', (t) => {
  const taken = { ...containerOnBridge('a', '172.18.0.2'), ports: [port(8000), port(8001)] };
  const facts = factsOf(having(taken));
  const ranged = (hostPortMax: number) => requestOf({ ports: [port(8000, { hostPortMax })] });
  t.deepEqual(chooseSandbox(ranged(8002), facts).ports, [port(8002)]);
  t.throws(() => chooseSandbox(ranged(8001), facts), { message: /8000 failed: port is already allocated/ });
});

test('ports: published at the default host address of the network', (t) => {
  const facts = factsOf({ locals: new Map([[BRIDGE.id, { ...BRIDGE, hostIp: '127.0.0.1' }]]) });
  const hostIps = [port(1), port(2, { hostIp: '0.0.0.0' }), port(3, { hostIp: '10.90.0.1' })];
  const { ports } = chooseSandbox(requestOf({ ports: hostIps }), facts);
  t.deepEqual(
    ports.map(({ hostIp }) => hostIp),
    ['127.0.0.1', '', '10.90.0.1'],
  );
});

const SIX: LocalNetwork = { ...BRIDGE, ipv6: { subnet: 'fd00:6::/64', gateway: 'fd00:6::1' } };
const withSix = (more: Partial<ChoiceFacts> = {}): ChoiceFacts =>
  factsOf({ locals: new Map([[SIX.id, SIX]]), ...more });
const wherePublished = (ports: readonly PortBinding[], facts: ChoiceFacts): string[] =>
  chooseSandbox(requestOf({ ports }), facts).ports.map(({ hostIp, hostPort }) => `${hostIp} ${hostPort}`);

test('ports: published for IPv4 and IPv6 at the same host port', (t) => {
  t.deepEqual(wherePublished([port(8080)], withSix()), [' 8080', ':: 8080']);
  t.deepEqual(wherePublished([port(8080)], factsOf()), [' 8080']);
  t.deepEqual(wherePublished([port(8080, { hostIp: '0.0.0.0' })], withSix()), [' 8080']);
  t.deepEqual(wherePublished([port(8080, { hostIp: '0:0::0' })], withSix()), [':: 8080']);
  t.deepEqual(wherePublished([port(8080, { hostIp: 'FD00:90:0::1' })], withSix()), ['fd00:90::1 8080']);
  const halfTaken = withSix({ isForeign: (one) => one.hostIp === '::' && one.hostPort === 40_000 });
  t.deepEqual(wherePublished([port(0)], halfTaken), [' 40001', ':: 40001']);
});

test('ports: conflicts arise only within one address family', (t) => {
  const six = { ...containerOnBridge('a', '172.18.0.2'), ports: [port(8080, { hostIp: '::' })] };
  t.deepEqual(wherePublished([port(8080, { hostIp: '0.0.0.0' })], withSix(having(six))), [' 8080']);
  const refusal = (hostIp: string, facts = withSix(having(six))): string | undefined =>
    t.throws(() => wherePublished([port(8080, { hostIp })], facts))?.message;
  t.regex(refusal('') ?? '', /: Bind for :::8080 failed: port is already allocated$/);
  t.regex(refusal('::1') ?? '', /: Bind for ::1:8080 failed: port is already allocated$/);
  t.regex(
    refusal('::1', withSix({ isForeign: () => true })) ?? '',
    /failed to bind host port for \[::1\]:8080:80\/tcp: address already in use$/,
  );
  for (const nowhere of ['fd00:90::2', 'a:b'])
    t.regex(refusal(nowhere) ?? '', /cannot assign requested address$/);
  t.true(conflictsWithSocket(port(53, { hostIp: '::' }), { address: '0'.repeat(32), port: 53 }));
  t.false(conflictsWithSocket(port(53, { hostIp: '::' }), { address: '0.0.0.0', port: 53 }));
});

test('ports: a container without IPv6 has them at IPv6 addresses if the node translates', (t) => {
  const wanted = requestOf({ ports: [port(8080, { hostIp: '::1' })] });
  t.throws(() => chooseSandbox(wanted, factsOf()), {
    message: /: cannot map \[::1\]:8080 to an IPv4-only container: this node has no IPv6 address/,
  });
  const translating = factsOf({ translates: true });
  t.deepEqual(chooseSandbox(wanted, translating).ports, [port(8080, { hostIp: '::1' })]);
  const both = chooseSandbox(requestOf({ ports: [port(8080)] }), translating).ports;
  t.deepEqual(both, [port(8080), port(8080, { hostIp: '::' })]);
});

test('addresses: a full subnet is refused with the message of Docker', (t) => {
  const tiny = { ...BRIDGE, subnet: '172.18.0.0/30' };
  const facts = factsOf({
    ...having(containerOnBridge('a', '172.18.0.2')),
    locals: new Map([[BRIDGE.id, tiny]]),
  });
  t.throws(() => chooseSandbox(requestOf(), facts), {
    message: `no available IPv4 addresses on this network's address pools: mine (${BRIDGE.id})`,
  });
});

test('mesh slots: the next one after the last, only for containers with a gateway interface', (t) => {
  const cluster = new Cluster([1, 2]).stateFor(1);
  const facts = factsOf({ cluster, ...having(containerOnOverlay('a', '10.0.1.11', 8)), lastSlot: 7 });
  const attachments = [{ networkId: NETWORK.id, address: '10.0.1.12', aliases: [] }];
  t.is(chooseSandbox(requestOf({ attachments }), facts).slot, 9);
  t.is(chooseSandbox(requestOf({ mesh: true }), facts).slot, 9);
  t.is(chooseSandbox(requestOf(), facts).slot, undefined);
  t.is(chooseSandbox(requestOf({ mesh: true }), { ...facts, lastSlot: 255 }).slot, 1);
});

test('mesh slots: kept when a network is added, released with the last overlay network', (t) => {
  const cluster = new Cluster([1, 2]).stateFor(1);
  const facts = factsOf({ cluster, lastSlot: 4 });
  const before = containerOnBridge('a', '172.18.0.2');
  const joined = withNetworkChange(
    before,
    { add: { networkId: NETWORK.id, address: '10.0.1.9', aliases: [] } },
    facts,
  );
  t.is(joined.slot, 5);
  t.is(joined.attachments[1]?.number, 1);
  t.is(withNetworkChange(joined, { remove: NETWORK.id }, facts).slot, undefined);
});

test('ports: refused if a container, a service or a process of the node uses them', (t) => {
  const holder = { ...containerOnBridge('a', '172.18.0.2'), ports: [port(8080)] };
  const cluster = new Cluster([1]);
  cluster.service('web', '10.0.1.200', [{ publishedPort: 8081 }]);
  const facts = factsOf({
    ...having(holder),
    cluster: cluster.stateFor(1),
    isForeign: (one) => one.hostPort === 8082,
  });
  const prefix = `driver failed programming external connectivity on endpoint web (${idOf('c')}): `;
  const refusal = (wanted: PortBinding): string | undefined =>
    t.throws(() => chooseSandbox(requestOf({ ports: [wanted] }), facts))?.message;
  t.is(refusal(port(8080)), `${prefix}Bind for 0.0.0.0:8080 failed: port is already allocated`);
  t.is(
    refusal(port(8080, { hostIp: '127.0.0.1' })),
    `${prefix}Bind for 127.0.0.1:8080 failed: port is already allocated`,
  );
  t.is(refusal(port(8081)), `${prefix}Bind for 0.0.0.0:8081 failed: port is already allocated`);
  t.is(
    refusal(port(8082)),
    `${prefix}failed to bind host port for 0.0.0.0:8082:80/tcp: address already in use`,
  );
  t.notThrows(() => chooseSandbox(requestOf({ ports: [port(8080, { protocol: 'udp' })] }), facts));
});

test('ports: a dynamic one is the next free port, different for each port of a request', (t) => {
  const facts = factsOf({ isForeign: (one) => one.hostPort === 40_001 });
  const { ports } = chooseSandbox(requestOf({ ports: [port(0), port(0)] }), facts);
  t.deepEqual(
    ports.map((one) => one.hostPort),
    [40_000, 40_002],
  );
  const next = chooseSandbox(requestOf({ ports: [port(0)] }), { ...facts, lastPort: 40_002 });
  t.is(next.ports[0]?.hostPort, 40_000);
  t.throws(() => chooseSandbox(requestOf({ ports: [port(0), port(0), port(0)] }), facts), {
    message: 'all ports are allocated',
  });
});

test('ports: a resolver at its own loopback address causes no conflict', (t) => {
  t.false(conflictsWithSocket(port(53), { address: '127.0.0.53', port: 53 }));
  t.true(conflictsWithSocket(port(53), { address: '127.0.0.1', port: 53 }));
  t.true(conflictsWithSocket(port(53), { address: '0'.repeat(32), port: 53 }));
  t.true(conflictsWithSocket(port(53, { hostIp: '10.90.0.1' }), { address: '0.0.0.0', port: 53 }));
  t.false(conflictsWithSocket(port(53, { hostIp: '10.90.0.1' }), { address: '10.90.0.2', port: 53 }));
});

test('invalid address or MAC: refused', (t) => {
  const facts = factsOf({ cluster: new Cluster([1]).stateFor(1) });
  const choose = (attachment: object) => (): unknown =>
    chooseSandbox(requestOf({ attachments: [{ networkId: BRIDGE.id, aliases: [], ...attachment }] }), facts);
  t.throws(choose({ mac: 'ff dev lo' }), { message: 'invalid MAC address ff dev lo' });
  t.throws(choose({ address: '172.18.0.5; x' }), { message: /no configured subnet contains/ });
  t.throws(choose({ networkId: NETWORK.id, address: 'x' }), { message: 'invalid IPv4 address: x' });
});

test('subnets: a network with several uses the next when one is full, or the one of the requested address', (t) => {
  const network: LocalNetwork = {
    ...{ ...BRIDGE, driver: 'macvlan', subnet: '10.1.0.0/30', gateway: '10.1.0.1', reserved: ['10.1.0.2'] },
    morePools: [{ subnet: '10.2.0.0/24', gateway: '10.2.0.254' }],
  };
  const facts = factsOf({ locals: new Map([[network.id, network]]) });
  t.like(chooseSandbox(requestOf(), facts).attachments, [{ address: '10.2.0.1/24', gateway: '10.2.0.254' }]);
  const attachments = [{ networkId: network.id, aliases: [], address: '10.2.0.9' }];
  t.like(chooseSandbox(requestOf({ attachments }), facts).attachments, [{ address: '10.2.0.9/24' }]);
});

test("interfaces: get the first free name with their network's prefix that no other network requests", (t) => {
  const networks = ['a', 'b', 'c'].map((name) => ({
    ...BRIDGE,
    id: name,
    name,
    ...(name === 'c' && { devicePrefix: 'net' }),
  }));
  const facts = factsOf({ locals: new Map(networks.map((network) => [network.id, network])) });
  const attachments = networks.map(({ id }) => ({
    networkId: id,
    aliases: [],
    ...(id === 'b' && { device: 'eth0' }),
  }));
  t.deepEqual(chooseSandbox(requestOf({ attachments }), facts).attachments.map(deviceOf), [
    'eth1',
    'eth0',
    'net0',
  ]);
});
