import { latencyBesideBuild } from '../ingress/beside-build.ts';
import { IngressLab } from '../ingress/ingress-lab.ts';
import { PEERS, type ProxyName, TOOLS } from '../ingress/proxies.ts';
import { amongManyRoutes, labelToCertificate } from '../ingress/route-changes.ts';
import { canaryReturn, updateWithKeptConnections, zeroToAnswer } from '../ingress/steering.ts';
import { type Method, type Protocol, Throughput, type ThroughputOpts } from '../ingress/throughput.ts';
import {
  type Comparison,
  figuresOf,
  measureInTurns,
  pairedSubjects,
  type Slice,
} from '../network/comparison.ts';
import { benchSize } from '../size.ts';
import type { Bench, Figure, Sample } from '../subject.ts';

/** How often the proxies are measured, in turns. */
const ROUNDS = Math.ceil(3 * benchSize());

interface Setup extends Pick<ThroughputOpts, 'logs' | 'isFast' | 'compared'> {
  /** Ends the names of the figures. */
  readonly suffix: string;
  /** Shoal's rate as a multiple of the peer's. */
  readonly goals?: Readonly<Record<Protocol, number>>;
}

const DEFAULT: Setup = { suffix: '', logs: true, isFast: false, compared: ['traefik'] };
const SETUPS: Readonly<Record<string, Setup>> = {
  requests: { ...DEFAULT, goals: { http1: 1, http2: 1.6 } },
  'requests-fast': { ...DEFAULT, suffix: '-fast', isFast: true, goals: { http1: 1.4, http2: 2.5 } },
  'requests-others': { ...DEFAULT, compared: ['caddy', 'haproxy'] },
  'requests-no-log': {
    ...DEFAULT,
    suffix: '-no-log',
    logs: false,
    compared: ['traefik', 'caddy', 'haproxy'],
  },
};

function comparisonsOf({ suffix, logs, isFast, compared, goals }: Setup): Comparison<Throughput>[] {
  const kinds = (['GET', 'POST'] satisfies Method[]).flatMap((method) =>
    (['http1', 'http2'] satisfies Protocol[]).map((protocol) => ({ method, protocol })),
  );
  return kinds.map(({ method, protocol }) => {
    const loadOf = (name: ProxyName | 'shoal') => (lab: Throughput) => lab.measure(name, protocol, method);
    const goal = goals && { rate: goals[protocol] };
    return {
      name: `${protocol}${method === 'POST' ? '-post' : ''}${suffix}`,
      meaning: `${method} by TLS on kept connections, ${logs ? 'with' : 'without'} access log${isFast ? ', small buffers and reuse=all' : ''}`,
      unit: 'per s',
      ours: loadOf('shoal'),
      peers: Object.fromEntries(compared.map((name) => [name, { load: loadOf(name), ...goal }])),
    };
  });
}

function requests(opts: ThroughputOpts & Setup): Slice<IngressLab> {
  return async (lab, signal) => {
    const throughput = await Throughput.open(lab, opts);
    const sides = { ours: [] as Sample[], theirs: [] as Sample[] };
    for (const comparison of comparisonsOf(opts)) {
      const { ours, theirs } = await measureInTurns(comparison, throughput, ROUNDS, signal);
      sides.ours.push(...ours);
      sides.theirs.push(...theirs);
    }
    return sides;
  };
}

/** Figures that no peer has, with their goals in milliseconds. */
const TIMES: Readonly<Record<string, readonly [goalMs: number, meaning: string]>> = {
  'new-route': [2_000, 'among 1,000 routes: from a label until 3 nodes answer with its certificate'],
  'new-route-reload': [2_000, 'the same with an option that no other route has, which needs a reload'],
  'task-added': [100, 'among 1,000 routes: from the start of a task until it has answered through 3 nodes'],
  'task-removed': [100, 'among 1,000 routes: from the request for one task less until its last answer'],
  'certificate-first': [5_000, "from a cluster's first route until 3 nodes answer with pebble's certificate"],
  certificate: [5_000, 'the same for a further route'],
  'canary-return': [
    30_000,
    'from an update until its rollback: the canary fails every third of 2 requests a second',
  ],
  'zero-to-answer': [500, 'the first request to a service without tasks'],
};

function besideGoals(
  measure: (lab: IngressLab, signal: AbortSignal) => Promise<Sample[]>,
): Slice<IngressLab> {
  return async (lab, signal) => {
    const ours = await measure(lab, signal);
    return { ours, theirs: ours.map(({ figure }) => ({ figure, value: TIMES[figure]?.[0] ?? 0 })) };
  };
}

const OTHER_SLICES = {
  routes: besideGoals(amongManyRoutes),
  certificate: besideGoals(labelToCertificate),
  canary: besideGoals(canaryReturn),
  zero: besideGoals(zeroToAnswer),
  update: updateWithKeptConnections,
  build: latencyBesideBuild,
};

export const bench: Bench = {
  about: 'HTTPS through routes, beside Traefik, Caddy and a plain HAProxy; changes of routes and tasks',
  peer: PEERS,
  secondPeer: TOOLS,
  figures: [
    ...Object.values(SETUPS).flatMap(comparisonsOf).flatMap(figuresOf),
    ...Object.entries(TIMES).map(
      ([name, [, meaning]]): Figure => ({ name, meaning, unit: 'ms', peer: 'the goal', goal: 1 }),
    ),
    {
      ...{ name: 'update-kept', unit: 'ms', peer: 'published port', goal: 1 },
      meaning: 'replace 3 tasks at once while clients keep their connections, beside a published port',
    },
    {
      name: 'update-kept-failed',
      unit: 'count',
      peer: 'published port',
      meaning: 'failed requests of the same',
    },
    {
      name: 'build-p50',
      unit: 'us',
      peer: 'no build',
      meaning: 'the median response time during a build that uses all CPUs',
    },
    { name: 'build-p99', unit: 'us', peer: 'no build', goal: 1.5, meaning: 'its 99th percentile' },
  ],
  slices: Object.keys({ ...SETUPS, ...OTHER_SLICES }),
  warmUp: 'none',
  // Creating 1,000 routes on three managers takes 5 to 10 minutes of CPU time.
  sliceMsMax: 900_000,
  runs: 1,
  async subjects(peers, tools = peers) {
    return pairedSubjects(new IngressLab(), {
      ...Object.fromEntries(
        Object.entries(SETUPS).map(([name, setup]) => [name, requests({ ...setup, peers, tools })]),
      ),
      ...OTHER_SLICES,
    });
  },
};
