import test from 'ava';
import {
  checkDefaults,
  configuredPool,
  type EngineDefaults,
  engineGroup,
  freePoolSubnet,
  logConfigOf,
  nameserversOf,
} from '#agent/core/defaults.ts';
import { formatSubnet, type Subnet } from '#proto/base/ip.ts';

test("logs: the container's driver and options take precedence over the engine's", (t) => {
  const defaults = { logDriver: 'local', logOpts: { 'max-size': '5m', 'max-file': '2' } };
  t.deepEqual(logConfigOf(undefined, defaults), { Type: 'local', Config: defaults.logOpts });
  t.deepEqual(logConfigOf({ Type: '', Config: { 'max-file': '9' } }, defaults).Config, {
    'max-size': '5m',
    'max-file': '9',
  });
  t.deepEqual(logConfigOf({ Type: 'json-file' }, defaults), { Type: 'json-file', Config: {} });
  t.deepEqual(logConfigOf(undefined), { Type: 'json-file', Config: {} });
});

test("nameservers: the container's own, or else the engine's", (t) => {
  t.deepEqual(nameserversOf({ Dns: ['1.1.1.1'] }, { dns: ['9.9.9.9'] }), ['1.1.1.1']);
  for (const Dns of [undefined, null, []])
    t.deepEqual(nameserversOf({ Dns } as object, { dns: ['9.9.9.9'] }), ['9.9.9.9']);
  t.deepEqual(nameserversOf({}), []);
});

test('control groups: below the configured parent, with or without slashes around it', (t) => {
  t.is(engineGroup({ instance: 'i' }), '/shoal/i');
  for (const cgroupParent of ['a/b', '/a/b/'])
    t.is(engineGroup({ instance: 'i', defaults: { cgroupParent } }), '/a/b/shoal/i');
});

test('address pools: subnets are taken in order, from Docker’s pools if none is configured', (t) => {
  const addressPools = [
    { base: '10.1.0.0/23', size: 24 },
    { base: '10.9.0.0/24', size: 24 },
  ];
  const allSubnets = (defaults: EngineDefaults, taken: Subnet[] = []): string[] => {
    const free = freePoolSubnet(defaults, taken);
    return free === undefined ? taken.map(formatSubnet) : allSubnets(defaults, [...taken, free]);
  };
  t.deepEqual(allSubnets({ addressPools }), ['10.1.0.0/24', '10.1.1.0/24', '10.9.0.0/24']);
  t.deepEqual(allSubnets({ addressPools: [] }), [
    ...Array.from({ length: 15 }, (_, i) => `172.${17 + i}.0.0/16`),
    ...Array.from({ length: 16 }, (_, i) => `192.168.${16 * i}.0/20`),
  ]);
});

test('bridge: its address is the gateway of its subnet', (t) => {
  t.deepEqual(configuredPool({ cidr: '192.168.5.7/24' }), {
    subnet: '192.168.5.0/24',
    gateway: '192.168.5.7',
  });
  t.like(configuredPool({ range: 'fd00:1::/64' }), { subnet: 'fd00:1::/64', gateway: 'fd00:1::1' });
});

const refused: readonly [string, EngineDefaults, RegExp][] = [
  ['an unknown log driver', { logDriver: 'gelf' }, /no log driver named 'gelf'/],
  [
    'a nameserver that is no IP address',
    { dns: ['dns.example'] },
    /invalid nameserver dns\.example: an IPv4 or IPv6 address is expected/,
  ],
  [
    'a host gateway that is no IP address',
    { hostGateway: 'gw' },
    /invalid host-gateway-ip gw: an IPv4 or IPv6 address is expected/,
  ],
  ['a bridge without a host address', { bridge: { cidr: '10.0.0.0/24' } }, /ADDRESS\/PREFIX is expected/],
  ['a bridge without a prefix', { bridge: { cidr: '10.0.0.1' } }, /ADDRESS\/PREFIX is expected/],
  [
    'subnets larger than their pool',
    { addressPools: [{ base: '10.0.0.0/24', size: 16 }] },
    /invalid default address/,
  ],
  ['an IPv4 range for IPv6', { bridge: { ipv6: { range: '10.0.0.0/24' } } }, /expected IPv6/],
];

for (const [what, defaults, message] of refused)
  test(`engine defaults: refuses ${what}`, (t) => {
    t.throws(() => checkDefaults(defaults), { message });
  });

test('engine defaults: accepts none at all', (t) => {
  t.notThrows(() => checkDefaults({}));
});

test('log defaults: a new installation limits json-file logs, unless a size is given', (t) => {
  const configOf = (Type: string, Config = {}, logOpts = {}) =>
    logConfigOf({ Type, Config }, { limitsLogs: true, logOpts }).Config;
  t.deepEqual(configOf(''), { 'max-size': '20m', 'max-file': '5' });
  t.deepEqual(configOf('json-file', { 'max-file': '2' }), { 'max-size': '20m', 'max-file': '2' });
  t.deepEqual(configOf('json-file', { 'max-size': '-1' }), { 'max-size': '-1' });
  t.deepEqual(configOf('', {}, { 'max-size': '1g' }), { 'max-size': '1g' });
  t.deepEqual(configOf('syslog'), {});
});
