import test from 'ava';
import { addressOfTask } from '#proto/types/ingress/task-target.ts';
import { meshProbeAddress } from '#proto/types/mesh.ts';
import { Cluster, lanAddress, NETWORK, POOL } from '#test/support/net/cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { startTask, type Task, Topology, tellAll } from '#test/support/net/topology.ts';
import { eventually } from '#test/support/wait-for.ts';

/* Clients that send nothing have connections through node 1 to a task of node 2. The tests run in order. */

const PORT = 5432;
const VIP = '10.0.1.200';

type Ways = Readonly<Record<string, readonly [client: Remote, host: string, closesHalf?: boolean]>>;

let topology: Topology;
let near: Task;
let far: Task;
let ext: Remote;
let host: Remote;
let ways: Ways;
const cluster = new Cluster([1, 2]);

test.before(async () => {
  topology = new Topology('lost', 2);
  topology.run(topology.node(1).netns, 'ip addr add fd00:90::1/64 dev eth0 nodad');
  topology.run(
    topology.ext,
    'ip addr add fd00:90::100/64 dev eth0 nodad',
    'nft table inet strict { chain in { type filter hook input priority 0; ct state invalid drop; }; }',
  );
  cluster.networks.set(NETWORK.id, { ...NETWORK, subnet6: 'fd00:1::/64' });
  [ext, host] = [topology.probe(topology.ext), topology.probe(topology.node(1).netns)];
  await Promise.all(topology.nodes.map((node) => node.open()));
  await tellAll(topology, cluster);
  near = await startTask(topology, 'near', 1, '10.0.1.11');
  far = await startTask(topology, 'far', 2, '10.0.1.21');
  for (const { web } of [near, far]) await web.call('serveSilence', PORT);
  cluster.service('db', VIP, [{ publishedPort: PORT, targetPort: PORT }]);
  cluster.endpoint('db', far);
  cluster.endpoint('db', near, false);
  await tellAll(topology, cluster);
  await topology.node(2).driver.end('SIGKILL');
  ways = {
    'published port': [ext, lanAddress(1)],
    'published port, IPv6': [ext, 'fd00:90::1'],
    'published port, from the node': [host, '127.0.0.1'],
    'published port, from a container': [near.web, lanAddress(1)],
    'virtual address': [near.web, VIP],
    'virtual address, IPv6': [near.web, 'fd00:1::c8'],
    "task's address": [near.web, far.address],
    route: [host, addressOfTask(far.sandbox, 1) ?? ''],
  };
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

async function connectAll(some: Ways): Promise<void> {
  for (const [name, [client, address, closesHalf = false]] of Object.entries(some))
    await client.call('hold', name, address, PORT, closesHalf);
}

/** Returns the connections that are in another state. */
async function notIn(expected: string, some: Ways): Promise<string[]> {
  const states = Object.entries(some).map(async ([name, [client]]) => {
    const state = await client.call('stateOfHeld', name);
    return state === expected ? [] : [`${name}: ${state}`];
  });
  return (await Promise.all(states)).flat();
}

function plug(state: 'up' | 'down'): void {
  topology.run(topology.node(2).netns, `ip link set eth0 ${state}`);
}

function tell(): Promise<void> {
  return topology.node(1).net('applyCluster', cluster.stateFor(1));
}

test.serial('node without its daemon: its kernel responds to the probe through the mesh', async (t) => {
  t.is(await host.call('ask', meshProbeAddress(POOL, 2), 9), 'ECONNREFUSED');
});

test.serial(
  'lost node: open connections are reset, new ones move, and those to other tasks stay',
  async (t) => {
    const open: Ways = { ...ways, 'half closed': [ext, lanAddress(1), true] };
    const other: Ways = { other: [host, addressOfTask(near.sandbox, 1) ?? ''] };
    const late: Ways = { port: [ext, lanAddress(1)], port6: [ext, 'fd00:90::1'], vip: [near.web, VIP] };
    await connectAll({ ...open, ...other });
    await eventually(t, () => notIn('open', open), []);
    plug('down');
    await connectAll(late);
    t.deepEqual(await notIn('connecting', late), []);
    cluster.down.add(2);
    cluster.endpoint('db', far, false);
    cluster.endpoint('db', near);
    await tell();
    await eventually(t, () => notIn('ECONNRESET', open), []);
    await eventually(t, () => notIn('open', { ...late, ...other }), []);
    t.deepEqual(await topology.node(1).driver.call('warnings'), []);
  },
);

test.serial('task that has ended without closing its connections: they are reset', async (t) => {
  plug('up');
  cluster.down.clear();
  cluster.endpoint('db', far);
  cluster.endpoint('db', near, false);
  await tell();
  await connectAll(ways);
  await eventually(t, () => notIn('open', ways), []);
  plug('down');
  cluster.endpoints.delete(far.id);
  await tell();
  await eventually(t, () => notIn('ECONNRESET', ways), []);
});
