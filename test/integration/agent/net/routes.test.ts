import test from 'ava';
import type { LocalNetwork, Sandbox, SandboxRequest } from '#agent/core/networks/node-network.ts';
import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { addressOfTask } from '#proto/types/ingress/task-target.ts';
import { meshNodeAddress } from '#proto/types/mesh.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import { Cluster, lanAddress, NETWORK, POOL } from '#test/support/net/cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { containerId, OUTSIDE_CLIENT, startTask, type Task, Topology } from '#test/support/net/topology.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The way from the processes of two ingress nodes to tasks. The tests share one topology and run in order. */

const BRIDGE: LocalNetwork = {
  ...{ id: 'b'.repeat(64), name: 'bridge', driver: 'bridge' },
  ...{ subnet: '172.17.0.0/16', internal: false },
};
const CLOSED_BRIDGE = {
  ...BRIDGE,
  id: 'c'.repeat(64),
  name: 'closed',
  subnet: '172.18.0.0/16',
  internal: true,
};
const CLOSED_OVERLAY = { ...NETWORK, id: 'net2' as NetworkId, vni: 4098, internal: true };
const INGRESS = { httpPort: 80, httpsPort: 443, trustedProxies: [], accessLog: false };
const SOON = { timeoutMs: 300 };

let topology: Topology;
let ext: Remote;
let hosts: readonly Remote[];
let bridged: Task;
let others: readonly Task[];
const cluster = new Cluster([1, 2]);

test.before(async () => {
  topology = new Topology('routes', 2);
  cluster.networks.set(CLOSED_OVERLAY.id, CLOSED_OVERLAY);
  await Promise.all(topology.nodes.map((node) => node.open()));
  ext = topology.probe(topology.ext);
  await ext.call('serve', 'ext', 80);
  hosts = topology.nodes.map((node) => topology.probe(node.netns));
  for (const network of [BRIDGE, CLOSED_BRIDGE]) await topology.node(2).net('createLocal', network);
  await tellNodes({ isIngress: true });
  await Promise.all(topology.nodes.map((node) => node.net('openIngressPorts', [80, 443])));
  const routed = { mesh: false, routedService: 'web' };
  const ports = [{ protocol: 'tcp', containerPort: 80, hostPort: 8080, hostIp: '' }] as const;
  bridged = await startTask(topology, 'bridged', 2, '', { ...on(BRIDGE.id), mesh: false, ports });
  others = [
    await startTask(topology, 'overlay', 2, '10.0.1.21', routed),
    await startTask(topology, 'closed-overlay', 2, '', { ...routed, ...on(CLOSED_OVERLAY.id, '10.0.1.22') }),
    await startTask(topology, 'closed-bridge', 2, '', { ...routed, ...on(CLOSED_BRIDGE.id) }),
  ];
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

function on(networkId: string, address?: string): Pick<SandboxRequest, 'attachments'> {
  return { attachments: [{ networkId, aliases: [], ...(address && { address }) }] };
}

async function tellNodes({ isIngress }: { readonly isIngress: boolean }): Promise<void> {
  for (const node of topology.nodes) {
    const state = cluster.stateFor(node.number);
    await node.net('applyCluster', {
      ...state,
      self: { ...state.self, ...(isIngress && { ingress: INGRESS }) },
    });
  }
}

function addressFor(node: number, sandbox: Sandbox): string {
  return addressOfTask(sandbox, node) ?? 'no mesh address';
}

/** Returns the answers that the processes of both nodes get. */
function askFromNodes({ sandbox }: Task): Promise<string[]> {
  return Promise.all(hosts.map((host, at) => host.call<string>('ask', addressFor(at + 1, sandbox), 80)));
}

function answersOf({ name }: Task): string[] {
  return [1, 2].map((node) => `${name} ${meshNodeAddress(POOL, node)}`);
}

test.serial('nodes reach tasks on overlay and internal networks, from their mesh addresses', async (t) => {
  for (const task of others) t.deepEqual(await askFromNodes(task), answersOf(task));
});

test.serial(
  'a running container gets a mesh address, and keeps its connections, ports and resolver',
  async (t) => {
    const before = bridged.sandbox;
    const port = await bridged.web.call('askAgain', OUTSIDE_CLIENT, 80);
    const sandbox = await topology.node(2).net('admitRoutes', before.containerId, 'web');
    bridged = { ...bridged, sandbox };
    t.deepEqual(await askFromNodes(bridged), answersOf(bridged));
    t.is(typeof port, 'number');
    t.is(await bridged.web.call('askAgain', OUTSIDE_CLIENT, 80), port);
    t.deepEqual([sandbox.nameserver, sandbox.forwarder], [before.nameserver, before.forwarder]);
    t.is(await ext.call('ask', lanAddress(2), 8080), `bridged ${OUTSIDE_CLIENT}`);
    t.regex(await (hosts[1] as Remote).call('ask', '127.0.0.1', 8080), /^bridged /);
  },
);

test.serial('containers and other machines do not reach the mesh addresses of tasks', async (t) => {
  topology.run(topology.ext, `ip route add ${POOL} via ${lanAddress(2)}`);
  const [overlay] = others as [Task];
  const answers = await Promise.all([
    ...[bridged, overlay].map(({ sandbox }) => ext.call('ask', addressFor(1, sandbox), 80, SOON)),
    bridged.web.call('ask', addressFor(2, overlay.sandbox), 80, SOON),
    overlay.web.call('ask', addressFor(2, bridged.sandbox), 80, SOON),
  ]);
  t.deepEqual(new Set(answers), new Set(['silence']));
});

test.serial('a container on an internal network cannot leave it from a mesh address', async (t) => {
  topology.run(topology.node(2).netns, `ip route add default via ${OUTSIDE_CLIENT}`);
  const answers = others.slice(1).map(({ web, sandbox }) => {
    return web.call('ask', OUTSIDE_CLIENT, 80, { ...SOON, localAddress: addressFor(1, sandbox) });
  });
  t.deepEqual(await Promise.all(answers), ['silence', 'silence']);
});

const NARROW_PORT = 82;

function portsOf(targetPort: number): PortConfig[] {
  return (['tcp', 'udp'] as const).map((protocol) => ({ protocol, targetPort, publishMode: 'host' }));
}

test.serial(
  "published ports reach a program at its host name with the client's address, and none at localhost",
  async (t) => {
    const [node, own, wanted] = [topology.node(2), '10.0.1.23', portsOf(NARROW_PORT)];
    const ports = wanted.map(({ protocol }) => ({
      protocol,
      containerPort: NARROW_PORT,
      hostPort: 8082,
      hostIp: '',
    }));
    const { sandbox, web } = await startTask(topology, 'narrow', 2, own, { ports });
    t.teardown(() => node.net('closeSandbox', sandbox.containerId));
    for (const address of ['127.0.0.1', own]) {
      await web.call('listenAt', address, NARROW_PORT);
      t.is(await node.net('listens', web.pid, wanted), address === own);
      t.is(await node.net('reachListeners', sandbox.containerId, web.pid, wanted), address === own);
    }
    for (const verb of ['ask', 'askUdp'] as const)
      t.is(await ext.call(verb, lanAddress(2), 8082), `${own} ${OUTSIDE_CLIENT}`);
  },
);

test.serial('nodes reach a program that listens only at the address of its host name', async (t) => {
  for (const { sandbox, web } of [bridged, ...others]) {
    const own = withoutPrefixLength(sandbox.attachments[0]?.address ?? '');
    await web.call('listenAt', own, NARROW_PORT);
    await topology
      .node(2)
      .net('reachListeners', sandbox.containerId, web.pid, [80, NARROW_PORT].flatMap(portsOf));
    t.is(
      await topology.node(2).net('whyUnreachable', sandbox.containerId, web.pid, [NARROW_PORT]),
      undefined,
    );
    for (const [at, host] of hosts.entries())
      t.is(
        await host.call('ask', addressFor(at + 1, sandbox), NARROW_PORT),
        `${own} ${meshNodeAddress(POOL, at + 1)}`,
      );
  }
});

test.serial('a new daemon keeps the way to the tasks', async (t) => {
  const tasks = [bridged, ...others];
  const node = topology.node(2);
  await node.restart(
    'kill',
    tasks.map(({ sandbox }) => sandbox),
  );
  for (const task of tasks) t.deepEqual(await askFromNodes(task), answersOf(task));
  t.regex(await (hosts[0] as Remote).call('ask', addressFor(1, bridged.sandbox), NARROW_PORT), /^172/);
  t.deepEqual(await node.net('admitRoutes', bridged.sandbox.containerId, 'web'), bridged.sandbox);
  t.deepEqual(await node.driver.call('warnings'), []);
});

test.serial('a container that joins an overlay network stays reachable', async (t) => {
  const attachment = { networkId: NETWORK.id, address: '10.0.1.23', aliases: [] };
  await topology.node(2).net('attach', bridged.sandbox.containerId, attachment);
  t.deepEqual(await askFromNodes(bridged), answersOf(bridged));
});

test.serial('only the connections of nodes count for the drain of a task', async (t) => {
  const [{ sandbox, web }] = others as [Task];
  const open = async (): Promise<number> =>
    (await topology.node(2).net('routeConnections', sandbox.containerId, web.pid, [80])).open;
  t.is(typeof (await web.call('askAgain', '10.0.1.21', 80)), 'number');
  await waitFor('no connection counts', async () => (await open()) === 0);
  await (hosts[0] as Remote).call('askAgain', addressFor(1, sandbox), 80);
  t.is(await open(), 1);
});

test.serial('a port counts as reachable when the program listens on all addresses', async (t) => {
  const [{ sandbox, web }] = others as [Task];
  const why = (...ports: number[]) =>
    topology.node(2).net('whyUnreachable', sandbox.containerId, web.pid, ports);
  await web.call('listenAt', '127.0.0.1', 81);
  t.is(await why(80), undefined);
  t.regex((await why(80, 81)) ?? '', /^port 81\/tcp is open only at localhost/);
  t.is(await why(83), 'nothing listens on port 83/tcp');
});

test.serial('every connection to the address of an ended task is refused', async (t) => {
  const [task] = others as [Task];
  const { netns } = topology.node(2);
  await task.web.end('SIGKILL');
  await topology.node(2).net('closeSandbox', task.sandbox.containerId);
  await waitFor(
    'the link is gone',
    () => !topology.run(netns, 'ip route').includes(`${task.sandbox.meshAddr}/`),
  );
  // More connections than the kernel would answer with ICMP errors in a second.
  for (let i = 0; i < 20; i++) t.deepEqual(await askFromNodes(task), ['ECONNREFUSED', 'ECONNREFUSED']);
});

test.serial('an ingress port cannot be published, and an earlier holder becomes a condition', async (t) => {
  const node = topology.node(2);
  const ports = [{ protocol: 'tcp', containerPort: 80, hostPort: 443, hostIp: '' }] as const;
  const request = { containerId: containerId(), names: ['proxy'], ...on(BRIDGE.id), mesh: false, ports };
  await t.throwsAsync(node.net('openSandbox', request), { message: /443 failed: .* serves HTTP routes/ });
  await tellNodes({ isIngress: false });
  await node.net('openSandbox', request);
  await tellNodes({ isIngress: true });
  const conditions = (): Promise<string> => node.driver.call('conditions');
  await waitFor('the condition begins', async () =>
    /container proxy publishes port 443/.test(await conditions()),
  );
  await node.net('closeSandbox', request.containerId);
  await waitFor('the condition ends', async () => (await conditions()) === '');
});

test.serial('a firewall that denies by default admits clients only while HAProxy listens', async (t) => {
  const node = topology.node(1);
  await (hosts[0] as Remote).call('serve', 'haproxy', 80);
  await node.net('openIngressPorts', []);
  topology.run(
    node.netns,
    'nft add table inet own',
    'nft add chain inet own input { type filter hook input priority 0 ; policy drop ; }',
    'nft add rule inet own input ct state established accept',
  );
  await waitFor('the rules are added', () =>
    /shoal/.test(topology.run(node.netns, 'nft list table inet own')),
  );
  t.is(await ext.call('ask', lanAddress(1), 80, SOON), 'silence');
  await node.net('openIngressPorts', [80, 443]);
  t.is(await ext.call('ask', lanAddress(1), 80), `haproxy ${OUTSIDE_CLIENT}`);
  await node.restart('kill', []);
  t.is(await ext.call('ask', lanAddress(1), 80), `haproxy ${OUTSIDE_CLIENT}`);
  await tellNodes({ isIngress: false });
  t.is(await ext.call('ask', lanAddress(1), 80, SOON), 'silence');
});
