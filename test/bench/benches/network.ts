import {
  byRequests,
  byStream,
  type Comparison,
  figuresOf,
  measureInTurns,
  pairedSubjects,
  type Slice,
} from '../network/comparison.ts';
import { NetworkLab } from '../network/network-lab.ts';
import { reaches } from '../network/reach.ts';
import { ruleChanges } from '../network/rule-change.ts';
import type { Peer } from '../peers/peer.ts';
import { goFirst } from '../raft/go-first.ts';
import type { Bench, Sample } from '../subject.ts';

const PEER: Peer = {
  name: 'proxies',
  programs: ['haproxy', 'nginx', 'wrk', 'iperf3'],
  packages: [
    ...['haproxy', 'liblua5.3-0', 'libopentracing-c-wrapper0', 'libopentracing1', 'libpcre2-8-0'],
    ...['nginx', 'libnginx-mod-stream', 'wrk', 'libluajit-5.1-2', 'iperf3', 'libiperf0', 'libsctp1'],
  ],
  needs: [],
};

/** How often the ways of a comparison are measured, in turns. */
const ROUNDS = 9;
const MESH = 'through the routing mesh, to a task on another node';
const PROXY_GOALS = { rate: 0.95, cpu: 0.9 };

function byRules(kind: 'new' | 'stream', unit: Comparison['unit'], what: string): Comparison {
  return {
    ...{ name: `rules-${kind}`, meaning: `network rules on 100 services: ${what}`, unit },
    ours: (lab) => lab.amongServices('with rules', kind),
    peers: { open: { load: (lab) => lab.amongServices('without rules', kind), rate: 0.95 } },
  };
}

const COMPARISONS: readonly Comparison[] = [
  byRequests('vip-kept', 'virtual address, task on another node, connections kept', ['kept', 'vip'], {
    direct: { rate: 0.95 },
  }),
  byRequests('vip-new', 'the same, one connection for each request', ['new', 'vip'], {
    direct: { rate: 0.95 },
  }),
  byRequests('mesh-kept', `${MESH}, connections kept`, ['kept', 'mesh'], {
    direct: { rate: 0.8 },
    haproxy: { rate: 1.4 },
    nginx: { rate: 1.4 },
  }),
  byRequests('mesh-new', `${MESH}, one connection for each request`, ['new', 'mesh'], {
    haproxy: PROXY_GOALS,
    nginx: PROXY_GOALS,
  }),
  byRequests('local-kept', 'published port on the node of the task, connections kept', ['kept', 'local'], {
    direct: { rate: 1.3 },
  }),
  byStream('tcp', 'one TCP connection between nodes, virtual address', 'vip', { rate: 0.97 }),
  byStream('wireguard', 'the same in a cluster with WireGuard', 'wireguard', {}),
  byRules('stream', 'Mbit/s', 'one TCP connection between nodes'),
  byRules('new', 'per s', 'one connection for each request'),
];

/** wireguard-go runs in a control group of its own. */
const NOT_COUNTED = ['wireguard-cpu-vs-vxlan'];

const SERVICES = 1_000;
const FEW_SERVICES = 10;

/** The peer is the same node with fewer services. */
const change: Slice = async (lab) => ({
  ours: changeSamples(await lab.changes(SERVICES)),
  theirs: changeSamples(await lab.changes(FEW_SERVICES)),
});

function changeSamples(costs: Awaited<ReturnType<NetworkLab['changes']>>): Sample[] {
  return costs.flatMap(({ tookMs, cpuMs }) => [
    { figure: 'change-task-1000', value: tookMs },
    { figure: 'change-task-cpu-1000', value: cpuMs },
  ]);
}

const REACH_MS_MAX = 100;

/** The peer is the goal. */
const reach: Slice = async (_lab, signal) => {
  const found = await reaches(signal);
  return {
    ours: found.flatMap(({ addMs, removeMs }) => reachSamples(addMs, removeMs)),
    theirs: found.flatMap(() => reachSamples(REACH_MS_MAX, REACH_MS_MAX)),
  };
};

function reachSamples(addMs: number, removeMs: number): Sample[] {
  return [
    { figure: 'reach-add', value: addMs },
    { figure: 'reach-remove', value: removeMs },
  ];
}

const RULE_CHANGE_MS_MAX = 200;

/** The peer is the goal. */
const rulesChange: Slice = async (_lab, signal) => {
  const ours = (await ruleChanges(signal)).map((value) => ({ figure: 'rules-change', value }));
  return { ours, theirs: ours.map((sample) => ({ ...sample, value: RULE_CHANGE_MS_MAX })) };
};

/** Shoal's load balancing between two nodes, beside direct connections, proxies and a plain VXLAN. */
export const bench: Bench = {
  about: 'virtual addresses and published ports, beside direct connections, HAProxy and nginx',
  peer: PEER,
  figures: [
    ...COMPARISONS.flatMap(figuresOf).filter(({ name }) => !NOT_COUNTED.includes(name)),
    {
      ...{ name: 'change-task-1000', unit: 'ms', peer: '10 services', goal: 2 },
      meaning: 'add or remove a task with 1,000 services of 10 tasks: 5 ms at most',
    },
    {
      ...{ name: 'change-task-cpu-1000', unit: 'ms', peer: '10 services', goal: 2 },
      meaning: 'processor time of the same',
    },
    {
      ...{ name: 'reach-add', unit: 'ms', peer: 'the goal', goal: 1 },
      meaning: 'from the start of a task until the kernels of all 5 nodes balance to it',
    },
    {
      ...{ name: 'reach-remove', unit: 'ms', peer: 'the goal', goal: 1 },
      meaning: 'from the request for one task less until the kernel of no node balances to it',
    },
    {
      ...{ name: 'rules-change', unit: 'ms', peer: 'the goal', goal: 1 },
      meaning: 'from the request to change a rule until it holds on all 3 nodes, with rules on 100 services',
    },
  ],
  slices: [...COMPARISONS.map(({ name }) => name), 'change', 'reach', 'rules-change'],
  warmUp: 'none',
  sliceMsMax: 120_000,
  runs: 1,
  async subjects(programs) {
    process.once('exit', goFirst('self'));
    const slices = COMPARISONS.map((one): [string, Slice] => [
      one.name,
      (lab, signal) => measureInTurns(one, lab, ROUNDS, signal),
    ]);
    return pairedSubjects(new NetworkLab(programs), {
      ...Object.fromEntries(slices),
      change,
      reach,
      'rules-change': rulesChange,
    });
  },
};
