import test from 'ava';
import type { LocalNetwork } from '#agent/core/networks/node-network.ts';
import { dnatRule } from '#agent/net/plan/balancing.ts';
import { planDifference } from '#agent/net/plan/change.ts';
import { type ChoiceFacts, chooseSandbox } from '#agent/net/plan/choose.ts';
import { commandText } from '#agent/net/plan/network-command.ts';
import { makePlan, type Plan } from '#agent/net/plan/plan.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import { BRIDGE, containerOnBridge, idOf, itemText, planInputOf } from '#test/support/net/plan-input.ts';

/* Local networks other than IPv4 bridges. */

const SIX: LocalNetwork = { ...BRIDGE, ipv6: { subnet: 'fd00:a::/64', gateway: 'fd00:a::1' } };
const DEVICES: LocalNetwork = {
  ...BRIDGE,
  driver: 'macvlan',
  macvlan: { parent: 'lan0', mode: 'bridge' },
  mtu: 1_400,
};

function factsOf(network: LocalNetwork, ...others: readonly SandboxRecord[]): ChoiceFacts {
  return {
    sandboxes: new Map(others.map((record) => [record.containerId, record])),
    locals: new Map([[network.id, network]]),
    isForeign: () => false,
    addresses: [],
    translates: false,
    addresses6: [],
    dynamicPorts: [1, 2],
    lastSlot: 0,
    lastPort: 0,
  };
}

function chosen(
  network: LocalNetwork,
  others: readonly SandboxRecord[] = [],
  address6?: string,
): SandboxRecord {
  const attachment = { networkId: network.id, aliases: [], ...(address6 ? { address6 } : {}) };
  const request = { containerId: idOf('c'), names: ['c'], attachments: [attachment], ports: [], mesh: false };
  return chooseSandbox(request, factsOf(network, ...others));
}

/** Returns the commands and kernel settings that a plan has for a namespace, as text. */
function commandsOf(plan: Plan, namespace: string): string[] {
  return [...plan.fragments.values()].flatMap((fragment) =>
    (fragment.get(namespace)?.items ?? []).flatMap((item) => [
      ...(item.create ? [commandText(item.create)] : []),
      itemText(item),
    ]),
  );
}

test('IPv6 addresses: the requested one of the subnet, by default the lowest free one', (t) => {
  const first = chosen(SIX);
  t.deepEqual(first.attachments[0]?.ipv6, { address: 'fd00:a::2/64', gateway: 'fd00:a::1' });
  const other = { ...first, containerId: idOf('e') };
  t.is(chosen(SIX, [other]).attachments[0]?.ipv6?.address, 'fd00:a::3/64');
  t.is(chosen(SIX, [], 'fd00:a::0099').attachments[0]?.ipv6?.address, 'fd00:a::99/64');
  t.throws(() => chosen(SIX, [other], 'fd00:a::2'), { message: 'Address already in use' });
  t.throws(() => chosen(SIX, [], 'fd00:b::2'), {
    message: /no configured subnet contains IP address fd00:b::2/,
  });
  t.throws(() => chosen(BRIDGE, [], 'fd00:a::2'), { message: /no configured subnet contains/ });
  t.is(chosen(BRIDGE).attachments[0]?.ipv6, undefined);
});

test('bridge with IPv6: has addresses on both ends and a default route unless it is internal', (t) => {
  const plan = makePlan(planInputOf(undefined, [chosen(SIX)], [SIX]));
  const node = commandsOf(plan, 'node');
  t.true(node.some((text) => /^addr replace fd00:a::1\/64 dev br-\w+ nodad$/.test(text)));
  t.true(node.some((text) => /^net\/ipv6\/conf\/br-\w+\/disable_ipv6 0$/.test(text)));
  const inside = commandsOf(plan, idOf('c'));
  t.true(inside.includes('addr replace fd00:a::2/64 dev eth0 nodad'));
  t.true(inside.includes('route replace default via fd00:a::1 dev eth0 table main'));
  t.true(plan.context.ipv6);
  const closed = makePlan(planInputOf(undefined, [chosen(SIX)], [{ ...SIX, internal: true }]));
  t.false(commandsOf(closed, idOf('c')).some((text) => text.startsWith('route replace default')));
});

test('IPv6 ports: published by rules of the IPv6 table, but not on internal networks', (t) => {
  const ports = [
    { protocol: 'tcp' as const, containerPort: 80, hostPort: 8080, hostIp: '' },
    { protocol: 'udp' as const, containerPort: 53, hostPort: 5353, hostIp: '::' },
    { protocol: 'tcp' as const, containerPort: 80, hostPort: 8081, hostIp: '::1' },
  ];
  const fragment = (network: LocalNetwork) =>
    makePlan(planInputOf(undefined, [{ ...chosen(SIX), ports }], [network]))
      .fragments.get(`sandbox:${idOf('c')}`)
      ?.get('node');
  const of6 = <T extends { family?: string }>(all: readonly T[] = []): T[] =>
    all.filter(({ family }) => family === 'ip6');
  const published = fragment(SIX);
  t.is(published?.elements.length, 3);
  t.deepEqual(
    of6(published?.elements).map(({ set, key }) => `${set} ${key}`),
    ['ports udp . 5353', 'ports_ip ::1 . tcp . 8081'],
  );
  t.deepEqual(
    of6(published?.chains).flatMap(({ to }) => (to ? [dnatRule(to)] : [])),
    ['meta l4proto udp dnat to [fd00:a::2]:53', 'meta l4proto tcp dnat to [fd00:a::2]:80'],
  );
  t.deepEqual(fragment({ ...SIX, internal: true })?.elements, []);
});

test('IPv6 table: created with the first IPv6 network, deleted with the last', (t) => {
  const without = makePlan(planInputOf(undefined, [], [BRIDGE]));
  const withIt = makePlan(planInputOf(undefined, [], [SIX]), without);
  const script = (before: Plan, after: Plan): string => {
    const table = planDifference(before.fragments, after.fragments, new Map(), 'shoal').namespaces.get(
      'node',
    )?.table;
    return table && 'replace' in table ? table.replace : '';
  };
  t.regex(script(without, withIt), /table ip6 shoal \{[\s\S]*masquerade/);
  const gone = script(withIt, makePlan(planInputOf(undefined, [], [BRIDGE]), withIt));
  t.regex(gone, /delete table ip6 shoal\n/);
  t.notRegex(gone, /table ip6 shoal \{/);
});

test('macvlan: the container gets a device on the node’s parent device, and the node no objects', (t) => {
  const record = {
    ...chosen(DEVICES),
    ports: [{ protocol: 'tcp', containerPort: 1, hostPort: 2, hostIp: '' }],
  };
  const plan = makePlan(planInputOf(undefined, [record as SandboxRecord], [DEVICES]));
  const inside = commandsOf(plan, idOf('c'));
  const create =
    /^link add link lan0 name vc{10}-0 address 02:\S+ netns \S+\/c{64} type macvlan mode bridge$/;
  t.true(inside.some((text) => create.test(text)));
  const named = inside.indexOf('link set dev vcccccccccc-0 name eth0');
  t.true(named >= 0 && named < inside.indexOf('link set dev eth0 mtu 1400 group 0 up'));
  t.true(inside.includes('route replace default via 172.18.0.1 dev eth0 table main'));
  t.false(inside.some((text) => text.includes('127.0.0.11')));
  const sandbox = plan.fragments.get(`sandbox:${idOf('c')}`)?.get('node');
  t.deepEqual([sandbox?.items, sandbox?.elements], [[], []]);
});

test('resolver: a container on a macvlan network and a bridge reaches it through the bridge', (t) => {
  const bridge = { ...BRIDGE, id: idOf('f'), name: 'second' };
  const on = containerOnBridge('c', '172.18.0.9', bridge).attachments[0];
  const record = chosen(DEVICES);
  if (!on) return t.fail();
  const both = { ...record, attachments: [...record.attachments, { ...on, number: 1 }] };
  const inside = commandsOf(makePlan(planInputOf(undefined, [both], [DEVICES, bridge])), idOf('c'));
  t.true(inside.some((text) => text.includes('127.0.0.11 dev eth1')));
});

test('isolated containers: their links are isolated ports of the bridge', (t) => {
  const commands = (network: LocalNetwork): string[] =>
    commandsOf(makePlan(planInputOf(undefined, [chosen(network)], [network])), 'node');
  const isolated = /^link set dev v\S+ type bridge_slave isolated on$/;
  t.true(commands({ ...BRIDGE, apart: true }).some((text) => isolated.test(text)));
  t.false(commands(BRIDGE).some((text) => isolated.test(text)));
});

test('routed network: containers keep their source addresses', (t) => {
  const elements = (network: LocalNetwork): string[] =>
    [...makePlan(planInputOf(undefined, [], [network])).fragments.values()].flatMap((fragment) =>
      (fragment.get('node')?.elements ?? []).flatMap(({ set, key }) => (set === 'routed' ? [key] : [])),
    );
  t.deepEqual(elements({ ...BRIDGE, routed: true, bridgeName: 'br0' }), ['"br0"']);
  t.deepEqual(elements(BRIDGE), []);
});
