import test from 'ava';
import { type HostFacts, provenOffsetS } from '#deploy/cli/fleet/host-facts.ts';
import { Packages } from '#deploy/cli/fleet/packages.ts';
import {
  findObstacles,
  planHosts,
  poolFault,
  poolOverlap,
  type SetupFacts,
  stepsText,
} from '#deploy/cli/fleet/setup-plan.ts';
import { mayReturn, type UpgradeNode, whyNoUpgrade } from '#deploy/cli/upgrade/plan.ts';
import { checkBridgeSubnet } from '#deploy/machine/doctor/overlaps.ts';
import { checkFirewall } from '#deploy/machine/doctor/protection.ts';
import type { NodeJson } from '#proto/api/docker.ts';

function host(number: number, more: Partial<HostFacts> = {}): HostFacts {
  return {
    ...{ name: `root@s${number}`, user: 'root', hostname: `s${number}`, address: `10.0.0.${number}` },
    ...{
      system: 'debian 13',
      kernel: '6.12.4+deb13-amd64',
      architecture: 'amd64',
      hasSystemd: true,
      clockAheadS: 1,
      freeBytes: 1e10,
    },
    ...{
      installed: '',
      hasOtherShoal: false,
      openPorts: ['22/tcp'],
      hasKernelWireguard: true,
      hasAppArmor: true,
      firewall: '',
      settings: '',
    },
    ...more,
  };
}

function setup(hosts: HostFacts[], nodes: object[] = []): SetupFacts {
  return {
    hosts,
    nodes: nodes as NodeJson[],
    managers: 3,
    version: '0.5.0',
    architectures: ['amd64'],
    tunnelPort: 51_820,
    accessPort: 2443,
  };
}

const OBSTACLES: [Partial<HostFacts>, RegExp][] = [
  [{ system: 'ubuntu 22.04' }, /expected Debian 12, Ubuntu 24.04 or later with systemd, found ubuntu 22.04/],
  [{ system: 'fedora 43', architecture: '' }, /found fedora 43: install Shoal's archive/],
  [{ architecture: 'arm64' }, /no package for its CPU architecture, arm64/],
  [{ kernel: '5.4.0-200-generic' }, /expected Linux 5.10 or later/],
  [{ clockAheadS: -300 }, /clock is 300 s behind/],
  [{ hostname: 's1' }, /host name s1, as root@s1 has/],
  [{ address: '10.0.0.1' }, /address 10.0.0.1, as root@s1 has/],
  [{ openPorts: ['2377/tcp', '4789/udp'] }, /has the port 2377\/tcp, 4789\/udp/],
  [{ member: { nodeId: 'x', state: 'locked', isManager: false } }, /member of a cluster \(locked\)/],
  [{ installed: '0.6.0' }, /newer than the package/],
  [{ settings: '{"debug": true,}' }, /daemon.json is no JSON object/],
];

test('setup: each obstacle is named with its host', (t) => {
  t.deepEqual(findObstacles(setup([host(1), host(2, { system: 'debian' })])), []);
  for (const [facts, expected] of OBSTACLES) {
    const [obstacle = '', ...others] = findObstacles(setup([host(1), host(2, facts)]));
    t.regex(obstacle, /^root@s2: /);
    t.regex(obstacle, expected);
    t.deepEqual(others, []);
  }
});

test('setup: three hosts become managers, a member stays, and the settings of a host are kept', (t) => {
  const member = { nodeId: 'n1', state: 'active', isManager: true };
  const hosts = [
    host(1, { member }),
    host(2, { firewall: 'ufw', user: 'dev' }),
    host(3, { settings: '{"default-apparmor": false}' }),
    host(4, { settings: '{"mtu": 1400}' }),
  ];
  const plans = planHosts(setup(hosts, [{ ID: 'n1', Spec: { Role: 'manager' } }]));
  t.deepEqual(
    plans.map((plan) => stepsText(plan, '0.5.0')),
    [
      'is a manager already',
      'install 0.5.0, turn AppArmor on for containers, allow 2377/tcp 2378/tcp 2443/tcp 51820/udp in ufw, add dev to the group shoal, join as a manager',
      'install 0.5.0, join as a manager',
      'install 0.5.0, turn AppArmor on for containers, join as a worker',
    ],
  );
  t.deepEqual(JSON.parse(plans[3]?.settings ?? ''), { mtu: 1400, 'default-apparmor': true });
});

test('setup: no host that may be a manager is told to leave its cluster', (t) => {
  const advice = (state: string, isManager: boolean): string =>
    findObstacles(setup([host(1, { member: { nodeId: 'x', state, isManager } })])).join();
  t.regex(advice('active', true), /"shoal login ssh:\/\/root@s1"/);
  t.notRegex(advice('active', true), /leave/);
  for (const state of ['locked', 'error', 'without a running daemon'])
    t.notRegex(advice(state, false), /leave/);
});

test('setup: a reinstalled first host joins the cluster of the others, once its former node is removed', (t) => {
  const node = (ID: string, State: string) => ({
    ID,
    Spec: { Role: 'manager' },
    Description: { Hostname: ID },
    Status: { State },
  });
  const hosts = [host(1), host(2, { member: { nodeId: 's2', state: 'active', isManager: true } })];
  t.deepEqual(findObstacles(setup(hosts, [node('s1', 'down'), node('s2', 'ready')])), [
    'root@s1: it has the host name s1, as the node s1 has: remove that with "shoal node demote s1" and "shoal node rm s1"',
  ]);
  t.deepEqual(
    planHosts(setup(hosts, [node('s2', 'ready')])).map(({ action }) => action),
    ['join', 'stay'],
  );
});

test('setup: an address pool must be valid, and that of an existing cluster cannot change', (t) => {
  const existing = { DefaultAddrPool: ['172.24.0.0/14'], SubnetSize: 25 };
  for (const wanted of [{}, existing, { SubnetSize: 25 }]) t.is(poolFault(wanted, existing), undefined);
  for (const wanted of [{ DefaultAddrPool: ['10.0.0.0/8'] }, { SubnetSize: 24 }])
    t.regex(poolFault(wanted, existing) ?? '', /cannot change/);
  for (const pool of ['', '10.0.0.0', 'fd00::/48', '10.0.0.0/25'])
    t.regex(poolFault({ DefaultAddrPool: [pool] }) ?? '', /^invalid --default-addr-pool /);
  t.regex(poolFault({ SubnetSize: 30 }) ?? '', /expected 8 to 29/);
  t.regex(poolFault({ DefaultAddrPool: ['127.0.0.0/8'] }) ?? '', /containers cannot have/);
});

test('setup: an address pool needs a subnet that no host is in', (t) => {
  t.regex(poolOverlap({ DefaultAddrPool: ['10.0.0.0/24'] }, [host(1)]) ?? '', /the network of the servers/);
  t.is(poolOverlap({ DefaultAddrPool: ['10.0.0.0/23'] }, [host(1)]), undefined);
  t.is(poolOverlap({}, [host(1)]), undefined);
});

test('packages: a name without a version, a missing file and an address without protection are refused', (t) => {
  const refusal = (...given: string[]) => t.throws(() => new Packages(given)).message;
  t.regex(refusal('shoal.deb'), /expected the name that "npm run package" gives/);
  t.regex(refusal('missing/shoal_0.5.0_amd64.deb'), /no such file/);
  t.regex(refusal('http://example.com/shoal_0.5.0_amd64.deb'), /use https, or append #sha256=/);
  t.regex(
    refusal('https://example.com/shoal_0.5.0_amd64.deb', 'https://example.com/shoal_0.4.0_arm64.deb'),
    /of one version/,
  );
});

test('upgrade: only the next release follows, and a node returns while one of its kind has the former', (t) => {
  for (const target of ['0.4.1', '0.5.0', '0.5.3', '1.0.0']) t.is(whyNoUpgrade('0.4.0', target), undefined);
  t.regex(whyNoUpgrade('0.4.0', '0.6.0') ?? '', /upgrade to 0.5 first/);
  t.regex(whyNoUpgrade('0.4.0', '0.3.0') ?? '', /newer than the package/);
  const node = (role: UpgradeNode['role'], release: string): UpgradeNode => ({
    name: '',
    state: 'ready',
    isReachable: true,
    role,
    release,
  });
  const [leader, worker] = [node('leader', '0.5.0'), node('worker', '0.5.0')];
  t.true(mayReturn(leader, [leader, node('manager', '0.4.0')], '0.5.0'));
  t.false(mayReturn(leader, [leader, node('worker', '0.4.0')], '0.5.0'));
  t.true(mayReturn(worker, [leader, worker, node('worker', '0.4.0')], '0.5.0'));
  t.false(mayReturn(worker, [leader, worker], '0.5.0'));
});

test('doctor: names a second device with the subnet of the bridge, and a firewall that omits the port for users', (t) => {
  const routes = ['shoal0', 'docker0'].map((device) => ({ to: '172.17.0.0/16', device }));
  t.regex(checkBridgeSubnet(routes)[0]?.what ?? '', /^docker0 and shoal0 both have 172.17.0.0\/16/);
  t.deepEqual(checkBridgeSubnet(routes.slice(0, 1)), []);
  const rules = 'type filter hook input priority filter; policy drop;\ntcp dport { 22, 80 } accept';
  t.regex(checkFirewall(rules, 2443)[0]?.advice ?? '', /allow TCP port 2443/);
  t.deepEqual(
    [
      ...checkFirewall(rules.replace('80', '2443'), 2443),
      ...checkFirewall(rules.replace('drop', 'accept'), 2443),
    ],
    [],
  );
});

test('setup: a cluster without encryption needs no package of WireGuard', (t) => {
  const facts = setup([host(1, { hasKernelWireguard: false })]);
  t.true(planHosts(facts)[0]?.packages.includes('wireguard-go'));
  t.notRegex(String(planHosts({ ...facts, tunnelPort: undefined })[0]?.packages), /wireguard/);
});

test('clock of a server: the time that its answer takes is no offset', (t) => {
  const offsets = [700, 1_000, 1_060, 1_125, 1_425].map((timeS) =>
    provenOffsetS(timeS, 1_000_900, 1_125_900),
  );
  t.deepEqual(offsets, [-300, 0, 0, 0, 300]);
});
