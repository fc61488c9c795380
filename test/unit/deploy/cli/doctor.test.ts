import test from 'ava';
import { KERNEL_FEATURES } from '#agent/net/plan/state/kernel-features.ts';
import { diagnose, type MachineFacts } from '#deploy/machine/doctor/checks.ts';
import { parseRouteFacts } from '#deploy/machine/doctor/mesh-range.ts';

const GOOD: MachineFacts = {
  kernel: '6.1.0-18-amd64',
  isRoot: true,
  missingPrograms: [],
  missingFeatures: [],
  tables: { missing: [] },
  programFaults: [],
  crunVersion: '1.21',
  missingLimits: ['block I/O weight'],
  hasSeccomp: true,
  routes: [],
  conntrackMax: 262_144,
  conntrackUsed: 100,
  fileHandlesMax: 1_000_000,
  dataFileSystem: 'ext4',
  freeBytes: 1e11,
  syncMs: { median: 2, slowest: 9 },
  isClockSynchronised: true,
  cluster: {
    version: '0.1.0',
    nodes: [{ name: 'a', state: 'ready', version: '0.1.0', closedPorts: [] }],
  },
};

const problems = (facts: Partial<MachineFacts>): string[] =>
  diagnose({ ...GOOD, ...facts })
    .filter(({ level }) => level !== 'ok')
    .map(({ level, what }) => `${level}: ${what}`);

test('doctor: a machine without problems gets only good findings', (t) => {
  t.deepEqual(problems({}), []);
});

test('doctor: names a crun with a fault that Shoal cannot close', (t) => {
  const named = ['1.8.1', '1.14.1', '1.15', '1.27', '1.28', undefined].map((crunVersion) =>
    problems({ crunVersion }).map((text) => /^warning: crun \S+ .*(--pid host|AppArmor)/.exec(text)?.[1]),
  );
  t.deepEqual(named, [['--pid host'], ['--pid host'], [], ['AppArmor'], [], []]);
});

test('doctor: each problem is named, with advice', (t) => {
  const cases: readonly (readonly [Partial<MachineFacts>, string])[] = [
    [{ kernel: '4.19.0' }, 'error: Linux 4.19.0 is too old'],
    [{ kernel: '5.9.1' }, 'error: Linux 5.9.1 is too old'],
    [{ isRoot: false }, 'error: this program does not run as root'],
    [{ missingPrograms: [{ name: 'nft', package: 'nftables' }] }, 'error: the program nft is missing'],
    [
      { missingPrograms: [{ name: 'ps', package: 'procps', lost: 'docker top fails' }] },
      'warning: the program ps is missing: docker top fails',
    ],
    [
      { tables: { missing: KERNEL_FEATURES.filter(({ name }) => name === 'timeouts') } },
      'warning: the kernel lacks CONFIG_NF_CONNTRACK_TIMEOUT: closed connections of published ports and routes are tracked for 2 minutes instead of some seconds',
    ],
    [
      { tables: { missing: KERNEL_FEATURES.filter(({ name }) => name === 'nat'), error: 'refused' } },
      "error: the kernel lacks CONFIG_NFT_NAT: Shoal's nftables tables need it",
    ],
    [{ tables: { missing: [], error: 'refused' } }, "error: Shoal's nftables tables do not load: refused"],
    [{ missingFeatures: ['vxlan'] }, 'error: the kernel has no vxlan'],
    [
      { missingLimits: ['memory', 'swap'] },
      'warning: cgroups cannot limit memory, swap: containers start without these limits',
    ],
    [{ programFaults: [{ what: 'crun is too old', advice: 'upgrade' }] }, 'error: crun is too old'],
    [
      { hasSeccomp: false },
      'warning: the kernel has no seccomp: the system calls of containers are not filtered',
    ],
    [{ conntrackMax: 8192 }, 'warning: the kernel tracks at most 8192 connections, further ones are dropped'],
    [{ conntrackUsed: 250_000 }, 'warning: 250000 of 262144 tracked connections are in use'],
    [{ dataFileSystem: 'nfs4' }, 'warning: the data root is on nfs4, which may not support layers'],
    [{ freeBytes: 1.5e9 }, 'warning: the data root has 1.5 GB left'],
    [{ isClockSynchronised: false }, 'warning: the clock is not synchronised'],
    [
      { cluster: { version: '0.1.0', nodes: [], failure: 'the swarm has no leader' } },
      'error: the swarm has no leader',
    ],
  ];
  for (const [facts, expected] of cases) t.deepEqual(problems(facts), [expected]);
  const missingPrograms = [{ name: 'nft', package: 'nftables' }];
  for (const { level, advice } of diagnose({ ...GOOD, missingPrograms }))
    t.is(advice, level === 'ok' ? undefined : 'install it: apt install nftables');
});

test('doctor: nodes that are down, do not answer or run another version are named', (t) => {
  const nodes = [
    { name: 'a', state: 'down', version: '0.1.0', closedPorts: [7946] },
    { name: 'b', state: 'ready', version: '0.0.9', closedPorts: [7946] },
  ];
  t.deepEqual(problems({ cluster: { version: '0.1.0', nodes } }), [
    'warning: node a is down',
    'error: port 7946 of node b does not respond',
    'warning: node b runs version 0.0.9, this one 0.1.0',
  ]);
});

test('doctor: another network in the range of the routing mesh is named', (t) => {
  const beside = (range: string, ...others: readonly object[]): string => {
    const own = [
      { dst: `${range}.16.1`, dev: 'shoal-mesh' },
      { dst: `${range}.32.0/20`, dev: 'shoal-mesh', flags: ['onlink'] },
      { dst: `${range}.16.16/28`, dev: 'task', flags: ['onlink'] },
      { dst: 'default', dev: 'eth0' },
    ];
    return problems({ routes: parseRouteFacts(JSON.stringify([...own, ...others])) }).join();
  };
  const tailscale = { dst: '100.100.100.100', dev: 'tailscale0' };
  t.is(beside('100.64'), '');
  t.is(beside('248.0', tailscale, { dst: '128.0.0.0/1', dev: 'tun0' }), '');
  t.regex(beside('100.64', tailscale), /Tailscale and the routing mesh both use 100.64.0.0\/10/);
  t.regex(beside('100.64', { dst: '100.64.17.0/24', dev: 'eth1' }), /100.64.17.0\/24 on eth1 overlaps/);
});
