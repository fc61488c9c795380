import { match } from 'node:assert';
import test from 'ava';
import { inScratchNamespace, probeTables } from '#agent/net/kernel/probe.ts';
import { planDifference } from '#agent/net/plan/change.ts';
import { makePlan } from '#agent/net/plan/plan.ts';
import { KERNEL_FEATURES } from '#agent/net/plan/state/kernel-features.ts';
import { systemClock } from '#proto/base/clock.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import { Cluster, lanAddress, nodeId } from '#test/support/net/cluster.ts';
import { BRIDGE, containerOnOverlay, planInputOf } from '#test/support/net/plan-input.ts';
import { randomClusterState } from '#test/support/net/random-cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import {
  OUTSIDE_CLIENT,
  startTask,
  type Task,
  type TestNode,
  Topology,
  tellAll,
} from '#test/support/net/topology.ts';
import { releaseTest, sized } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * Faults of single peers, services and devices. Node 1 has a client, node 2 the task of a service; node 3 changes its
 * data root. The tests run in order.
 */

const VIP = '10.0.1.200';
const SEEDS = sized({ short: 6, full: 25 });
const load = inScratchNamespace({ clock: systemClock });
const cluster = new Cluster([1, 2]);

let topology: Topology;
let node: TestNode;
let ext: Remote;
let client: Task;
let server: Task;

test.before(async () => {
  topology = new Topology('faults', 3);
  node = topology.node(1);
  // With an IPv6 address, the node has both tables.
  topology.run(node.netns, 'ip addr add fd00:90::1/64 dev eth0 nodad');
  await Promise.all(topology.nodes.map((one) => one.open()));
  ext = topology.probe(topology.ext);
  await tellAll(topology, cluster);
  client = await startTask(topology, 'client', 1, '10.0.1.11');
  server = await startTask(topology, 'server', 2, '10.0.1.21');
  cluster.service('web', VIP, [{ publishedPort: 8080 }]);
  cluster.endpoint('web', server);
  cluster.endpoint('clients', client);
  await tellAll(topology, cluster);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

async function answers(): Promise<string[]> {
  return [await ext.call('ask', lanAddress(1), 8080), await client.web.call('ask', VIP, 80)];
}

const ANSWERS = [`server ${OUTSIDE_CLIENT}`, 'server 10.0.1.11'];

function conditionsOf({ driver }: TestNode): Promise<string> {
  return driver.call<string>('conditions');
}

/** Conditions are reported some time after a change, so those of an earlier test may come first. */
async function untilCondition(of: TestNode, pattern: RegExp): Promise<void> {
  await waitFor('the node has the condition', async () => {
    match(await conditionsOf(of), pattern);
    return true;
  });
}

test.serial(
  'two nodes with one address: the one that is up gets the packets, also after a restart',
  async (t) => {
    const state = cluster.stateFor(1);
    const former = {
      ...(state.peers.get(nodeId(2)) as NetworkPeer),
      nodeId: nodeId(9),
      meshIndex: 9,
      up: false,
    };
    await node.net('applyCluster', { ...state, peers: new Map([...state.peers, [former.nodeId, former]]) });
    await node.restart('dispose', [client.sandbox]);
    t.deepEqual(await node.driver.call('warnings'), []);
    t.deepEqual(await answers(), ANSWERS);
  },
);

test.serial(
  'colliding and invalid values: the kernel takes every plan, as a whole and as a change',
  async (t) => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const state = randomClusterState(seededRandom(seed));
      await node.net('applyCluster', state);
      t.deepEqual(await node.driver.call('warnings'), [], `seed ${seed}`);
      const input = planInputOf(state, [containerOnOverlay('a', '10.0.1.11', 1)]);
      const { fragments } = makePlan({ ...input, facts: { ...input.facts, translates: true } });
      for (const { table } of planDifference(new Map(), fragments, new Map(), 'shoal').namespaces.values())
        if ('replace' in table) t.is(await load(table.replace), undefined, `seed ${seed}`);
    }
  },
);

test.serial(
  'service that the kernel refuses: the others work, and the node names it until it is gone',
  async (t) => {
    await tellAll(topology, cluster);
    cluster.service('twin', VIP, []);
    await node.net('applyCluster', cluster.stateFor(1));
    t.deepEqual(await answers(), ANSWERS);
    await untilCondition(node, /^service twin: nft: .{10,200}$/);
    cluster.services.delete('twin' as never);
    await node.net('applyCluster', cluster.stateFor(1));
    await waitFor('the condition has ended', async () => (await conditionsOf(node)) === '');
    t.deepEqual(await answers(), ANSWERS);
  },
);

test.serial('half-closed connection: is tracked for an hour on every node that it passes', async (t) => {
  await server.web.call('serveSilence', 81);
  cluster.service('slow', '10.0.1.201', [{ publishedPort: 8081, targetPort: 81 }]);
  cluster.service('proxied', '10.0.1.202', [{ publishedPort: 8082, targetPort: 81 }]);
  cluster.balance('proxied', { proxyProtocol: 'v1' });
  for (const service of ['slow', 'proxied']) cluster.endpoint(service, { ...server, id: service as never });
  await tellAll(topology, cluster);
  await client.web.call('halfClose', '10.0.1.201', 81);
  for (const port of [8081, 8082]) await ext.call('halfClose', lanAddress(1), port);
  const places = [node, topology.node(2)].flatMap(({ netns, execRoot }) => [
    netns,
    `${execRoot}/netns/net-net1`,
  ]);
  const seconds = await waitFor('the task has acknowledged the ends', () => {
    const text = places.map((netns) => topology.run(netns, 'conntrack -L -p tcp')).join('');
    const found = [...text.matchAll(/(\d+) CLOSE_WAIT/g)].map(([, left]) => Number(left));
    // Each of the three on both nodes, and the one to the proxy.
    return found.length === 7 && found;
  });
  t.deepEqual(
    seconds.filter((left) => left < 3_000),
    [],
  );
  const { open } = await topology
    .node(2)
    .net('inboundConnections', server.sandbox.containerId, server.web.pid, []);
  t.is(open, 3, 'a task that is about to stop waits for them');
});

test.serial('settings of devices that another program resets: are restored', async (t) => {
  const link = `g${client.sandbox.containerId.slice(0, 12)}`;
  const names = ['shoal-mesh/rp_filter', `${link}/rp_filter`, `${link}/route_localnet`, 'eth0/forwarding'];
  const paths = names.map((name) => `net/ipv4/conf/${name}`);
  const read = (): string => topology.run(node.netns, `sysctl -n ${paths.join(' ')}`);
  t.is(read(), '2\n1\n1\n1\n');
  topology.run(node.netns, `sysctl -w ${paths.map((path) => `${path}=0`).join(' ')}`);
  await waitFor('the settings are restored', () => read() === '2\n1\n1\n1\n');
  t.deepEqual(await answers(), ANSWERS);
});

test.serial(
  'loose source check for all devices: a container still cannot use the address of another',
  async (t) => {
    topology.run(node.netns, 'sysctl -w net.ipv4.conf.all.rp_filter=2');
    const { netnsPath } = client.sandbox;
    const forged = '100.64.32.99';
    topology.run(
      netnsPath,
      `ip addr add ${forged}/32 dev gw0`,
      `ip route add ${OUTSIDE_CLIENT} via 100.64.16.1 src ${forged}`,
    );
    await client.web.call('askUdp', OUTSIDE_CLIENT, 7, 1);
    await client.web.call('askUdp', lanAddress(2), 7, 1);
    const flows = topology.run(node.netns, 'conntrack -L -p udp --dport 7');
    t.true(flows.includes(`dst=${lanAddress(2)}`));
    t.false(flows.includes(forged));
  },
);

test.serial('name of a bridge: a device of the machine is left alone, an empty bridge is used', async (t) => {
  await t.throwsAsync(node.net('createLocal', { ...BRIDGE, bridgeName: 'eth0' }), {
    message: /the device eth0 exists already and does not belong to Shoal: choose another name/,
  });
  t.deepEqual(await answers(), ANSWERS);
  topology.run(node.netns, 'ip link add br7 type bridge');
  await node.net('createLocal', { ...BRIDGE, bridgeName: 'br7' });
  t.regex(topology.run(node.netns, 'ip -br addr show br7'), /172\.18\.0\.1\/16/);
});

const alone = new Cluster([3]);

test.serial(
  'VXLAN id or UDP port of another program: is named, and tasks start when it is free',
  async (t) => {
    const third = topology.node(3);
    const start = (): Promise<Task> => startTask(topology, 'task', 3, '10.0.1.30');
    topology.run(third.netns, 'ip link add other type vxlan id 4096 dstport 4789');
    await third.net('applyCluster', alone.stateFor(3));
    await t.throwsAsync(start, {
      message: /device other has VXLAN id 4096 at UDP port 4789 and does not belong to Shoal/,
    });
    const program = topology.probe(third.netns);
    await program.call('serve', 'other', 4789);
    topology.run(third.netns, 'ip link del other');
    await t.throwsAsync(start, { message: /another program has UDP port 4789/ });
    await program.end('SIGKILL');
    await t.notThrowsAsync(start);
  },
);

/** Returns the names of the instances that have devices, rules or tables on node 3. */
function instances(): string {
  const { netns } = topology.node(3);
  const text = ['ip link', 'nft list tables'].map((line) => topology.run(netns, line)).join();
  const tags = [...text.matchAll(/shoal-mesh|ip shoal$|(?:mesh|shoal)-([a-z])\b/gm)].map(
    ([, tag]) => tag ?? 'default',
  );
  return `${[...new Set(tags)].join()} with ${topology.run(netns, 'ip rule').match(/nop/g)?.length} mesh`;
}

releaseTest(
  'another data root: takes the place of the former one, and of its containers keeps those that it knows',
  async (t) => {
    const first = topology.node(3);
    await first.net('applyCluster', alone.stateFor(3));
    await first.net('createLocal', BRIDGE);
    await startTask(topology, 'old', 3, '10.0.1.31');
    const moved = await startTask(topology, 'moved', 3, '10.0.1.32');
    await first.driver.end('SIGKILL');
    const second = topology.secondNode(first, 'a', first.execRoot);
    await second.open([moved.sandbox]);
    await second.net('applyCluster', alone.stateFor(3));
    await second.net('createLocal', { ...BRIDGE, id: 'e'.repeat(64), name: 'other' });
    t.is(instances(), 'a with 1 mesh');
    t.is(await conditionsOf(second), '');
    t.is(await moved.web.call('ask', lanAddress(2), 8080), `server ${lanAddress(3)}`);
    await moved.web.end('SIGKILL');
    await second.net('closeSandbox', moved.sandbox.containerId);

    const third = topology.secondNode(first, 'b');
    await third.open();
    await third.net('applyCluster', alone.stateFor(3));
    await untilCondition(
      third,
      /device mesh-a has VXLAN id 4096 at UDP port 4789 and belongs to another Shoal daemon, which runs/,
    );
    await second.driver.end('SIGKILL');
    await waitFor('the daemon that neither runs nor has containers has given way', async () => {
      await third.net('applyCluster', alone.stateFor(3));
      return instances() === 'b with 1 mesh';
    });
  },
);

test.serial(
  'kernel features: this kernel has all, and the tables load without each optional one',
  async (t) => {
    for (const { name, probe } of KERNEL_FEATURES) t.is(await load(probe), undefined, name);
    const words = { timeouts: 'ct timeout', zones: 'zone set', ipv6: 'table ip6', fib: 'fib daddr' };
    for (const [name, word] of Object.entries(words)) {
      const { missing, error } = await probeTables(async (script) =>
        script.includes(word) ? 'no' : await load(script),
      );
      t.is(`${missing[0]?.name}`, name);
      t.is(error, name === 'fib' ? 'no' : undefined);
    }
  },
);
