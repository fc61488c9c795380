import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CONTROL_PORT } from '#deploy/local/cluster.ts';
import { signalDaemon } from '#deploy/local/daemon.ts';
import { hostAddress, runCommand } from '#deploy/local/lan.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Raises } from './alerts.ts';
import { checkReady, usualWarnings } from './checks.ts';
import type { Lab } from './lab.ts';
import { delayLink, dropArriving, inNode, setAddress } from './links.ts';
import { MANAGERS, NODES, type Targets, WORKERS } from './plan.ts';

export interface Fault {
  /** Returns the nodes that get the fault. */
  readonly nodesOf: (nodes: readonly string[]) => readonly string[];
  /** All tasks stay reachable, so no request to another node may fail. */
  readonly sparesOthers?: true;
  /** Absent if the cluster may work well enough to raise nothing. */
  readonly raises?: Raises;
  /** Begins the fault, and adds to `end` what ends it. */
  begin(lab: Lab, nodes: Chosen, end: AsyncDisposableStack, targets: Targets): Promise<void>;
}

export type Chosen = readonly [first: string, ...others: string[]];

const oneNode: Fault['nodesOf'] = (nodes) => nodes.slice(0, 1);
const twoNodes: Fault['nodesOf'] = (nodes) => nodes.slice(0, 2);
const managers: Fault['nodesOf'] = (nodes) => nodes.filter((node) => MANAGERS.includes(node));
const workers: Fault['nodesOf'] = (nodes) => nodes.filter((node) => WORKERS.includes(node));

async function killDaemons(lab: Lab, nodes: Chosen, end: AsyncDisposableStack): Promise<void> {
  await Promise.all(nodes.map((node) => lab.server(node).stop('SIGKILL')));
  end.defer(async () => void (await Promise.all(nodes.map((node) => lab.server(node).start()))));
}

async function cutPower(lab: Lab, nodes: Chosen, end: AsyncDisposableStack): Promise<void> {
  await Promise.all(nodes.map((node) => lab.server(node).powerOff()));
  end.defer(async () => void (await Promise.all(nodes.map((node) => lab.server(node).powerOn()))));
}

async function losePackets(lab: Lab, nodes: Chosen, end: AsyncDisposableStack): Promise<void> {
  for (const node of nodes) end.use(await dropArriving(lab.cluster.node(node), 'numgen random mod 100 < 20'));
}

/** Drops the packets between one node and others, in both directions. */
async function separate(
  lab: Lab,
  [node, ...others]: Chosen,
  end: AsyncDisposableStack,
  match = '',
): Promise<void> {
  end.use(await dropArriving(lab.cluster.node(node), `${from(lab, others)} ${match}`));
  for (const other of others)
    end.use(await dropArriving(lab.cluster.node(other), `${from(lab, [node])} ${match}`));
}

function from({ cluster }: Lab, nodes: readonly string[]): string {
  return `ip saddr { ${nodes.map((node) => cluster.node(node).address).join(', ')} }`;
}

/** The other machines learn a moved address at once, as from a DHCP client's announcement. */
async function forgetNeighbours({ cluster, lan }: Lab): Promise<void> {
  await runCommand(['ip', 'neigh', 'flush', 'dev', lan.bridge]);
  for (const node of MANAGERS) await inNode(cluster.node(node), ['ip', 'neigh', 'flush', 'dev', 'eth0']);
}

/** Joins a worker again that has lost its disk. Its old entry stays, with the same address. */
async function joinAgain({ cluster }: Lab, worker: string): Promise<void> {
  const token = await cluster.docker('m1', 'swarm', 'join-token', '-q', 'worker');
  await cluster.docker(
    worker,
    'swarm',
    'join',
    '--token',
    token,
    `${cluster.node('m1').address}:${CONTROL_PORT}`,
  );
}

/** A health check makes the daemon read the container's accounts each second. */
const PIPE_AS_PASSWD = [
  ...['--name', 'pipe', '--health-cmd', 'true', '--health-interval', '1s', 'web:1', 'sh', '-c'],
  'rm -f /etc/passwd; mkfifo /etc/passwd; exec sleep 600',
];

const LOST_NODE = ['node-down', 'manager-missing'] as const;

/** The name of the service that is the fault. */
export const FAULTY_SERVICE = 'faulty';

/** Returns the fault of a service with these arguments of `docker service create`. */
function faultyService(raises: Raises, ...args: readonly string[]): Fault {
  return {
    ...{ nodesOf: () => [], sparesOthers: true, raises },
    async begin({ cluster }, _nodes, end) {
      await cluster.docker('m1', 'service', 'create', '-q', '-d', '--name', FAULTY_SERVICE, ...args);
      end.defer(async () => void (await cluster.docker('m1', 'service', 'rm', FAULTY_SERVICE)));
    },
  };
}

export const FAULTS = {
  'killed-daemon': { raises: LOST_NODE, nodesOf: oneNode, sparesOthers: true, begin: killDaemons },
  'killed-managers': { raises: 'no heartbeat', nodesOf: managers, sparesOthers: true, begin: killDaemons },
  'frozen-daemon': {
    raises: LOST_NODE,
    nodesOf: oneNode,
    sparesOthers: true,
    async begin({ cluster }, [node], end) {
      await signalDaemon(cluster.node(node), 'SIGSTOP');
      end.defer(async () => void (await signalDaemon(cluster.node(node), 'SIGCONT')));
    },
  },
  'isolated-node': {
    raises: LOST_NODE,
    nodesOf: oneNode,
    begin: (lab, [node], end) => separate(lab, [node, ...NODES.filter((other) => other !== node)], end),
  },
  'one-sided-cut': {
    nodesOf: twoNodes,
    async begin(lab, [node, ...others], end) {
      end.use(await dropArriving(lab.cluster.node(node), from(lab, others)));
    },
  },
  'manager-without-peers': {
    raises: LOST_NODE,
    nodesOf: managers,
    sparesOthers: true,
    begin: (lab, nodes, end) => separate(lab, nodes, end, 'meta l4proto tcp'),
  },
  'two-managers-cut': {
    nodesOf: (nodes) => managers(nodes).slice(0, 2),
    sparesOthers: true,
    begin: (lab, nodes, end) => separate(lab, nodes, end, 'meta l4proto tcp'),
  },
  'lossy-node': { nodesOf: oneNode, begin: losePackets },
  'lossy-managers': { nodesOf: managers, begin: losePackets },
  'distant-managers': {
    nodesOf: managers,
    async begin({ cluster, lan }, nodes, end, { roundTripMs }) {
      // A round trip passes two links in both directions.
      const opts = { lan, folder: cluster.folder, delayMs: Math.round(roundTripMs / 4) };
      for (const node of nodes) end.use(await delayLink(cluster.node(node), opts));
    },
  },
  'full-disk': {
    raises: ['disk-nearly-full'],
    nodesOf: oneNode,
    sparesOthers: true,
    async begin(lab, [node], end) {
      end.defer(() => lab.server(node).disk.unfill());
      await lab.server(node).disk.fill();
    },
  },
  'start-on-full-disk': {
    raises: ['disk-nearly-full', ...LOST_NODE],
    nodesOf: oneNode,
    sparesOthers: true,
    async begin(lab, [node], end) {
      const server = lab.server(node);
      await server.stop('SIGTERM');
      end.defer(() => server.disk.unfill());
      await server.disk.fill();
      await server.start();
    },
  },
  'stalled-disk': {
    nodesOf: oneNode,
    sparesOthers: true,
    async begin(lab, [node], end) {
      end.defer(() => lab.server(node).disk.resume());
      await lab.server(node).disk.stall();
    },
  },
  'power-loss': { raises: LOST_NODE, nodesOf: oneNode, begin: cutPower },
  'power-loss-everywhere': { raises: 'no heartbeat', nodesOf: (nodes) => nodes, begin: cutPower },
  'wrong-clock-at-start': {
    raises: ['node-condition', ...LOST_NODE],
    nodesOf: oneNode,
    sparesOthers: true,
    async begin(lab, [node], end, { clockOffsetSeconds }) {
      await lab.server(node).stop('SIGTERM');
      await lab.server(node).startWithClock(clockOffsetSeconds);
      end.defer(() => lab.server(node).setClock(0));
    },
  },
  'clock-step': {
    raises: ['node-condition', ...LOST_NODE],
    nodesOf: oneNode,
    sparesOthers: true,
    async begin(lab, [node], end, { clockOffsetSeconds }) {
      await lab.server(node).stop('SIGTERM');
      await lab.server(node).startWithClock(0);
      await waitFor('all nodes are ready', async () =>
        checkReady(lab.cluster, await usualWarnings(lab.cluster)),
      );
      lab.server(node).setClock(clockOffsetSeconds);
      end.defer(() => lab.server(node).setClock(0));
    },
  },
  'taken-address': {
    raises: LOST_NODE,
    nodesOf: workers,
    async begin(lab, [lost, other = ''], end) {
      const taker = lab.cluster.node(other);
      await cutPower(lab, [lost], end);
      end.defer(() => forgetNeighbours(lab));
      end.defer(() => setAddress(taker, taker.address, hostAddress(lab.lan)));
      await setAddress(taker, lab.cluster.node(lost).address, hostAddress(lab.lan));
      await forgetNeighbours(lab);
    },
  },
  'reinstalled-worker': {
    raises: LOST_NODE,
    nodesOf: (nodes) => workers(nodes).slice(0, 1),
    async begin(lab, [node], end) {
      await lab.server(node).powerOff();
      end.defer(async () => {
        await lab.server(node).powerOn('empty');
        await joinAgain(lab, node);
      });
    },
  },
  'emptied-list-of-managers': {
    nodesOf: managers,
    sparesOthers: true,
    async begin(lab, [node]) {
      await lab.server(node).stop('SIGKILL');
      writeFileSync(join(lab.cluster.node(node).dataRoot, 'swarm/managers.json'), '');
      await lab.server(node).start();
    },
  },
  'pipe-as-passwd': {
    nodesOf: oneNode,
    sparesOthers: true,
    async begin({ cluster }, [node], end) {
      await cluster.docker(node, 'run', '-d', ...PIPE_AS_PASSWD);
      end.defer(async () => void (await cluster.docker(node, 'rm', '-f', 'pipe')));
    },
  },
  'crashing-service': faultyService(['crash-loop'], 'web:1', 'sh', '-c', 'exit 1'),
  'unplaceable-service': faultyService(['too-few-tasks'], '--constraint', 'node.hostname==none', 'web:1'),
  none: { nodesOf: () => [], sparesOthers: true, begin: () => Promise.resolve() },
} as const satisfies Readonly<Record<string, Fault>>;

export type FaultKind = keyof typeof FAULTS;
