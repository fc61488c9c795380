import test from 'ava';
import type { Sandbox, SandboxRequest } from '#agent/core/networks/node-network.ts';
import type { EndpointInfo, NetworkState } from '#proto/types/assignments.ts';
import type { Reach } from '#proto/types/reach.ts';
import { Cluster, lanAddress, NETWORK } from '#test/support/net/cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import { containerId, OUTSIDE_CLIENT, startTask, type Task, Topology } from '#test/support/net/topology.ts';

/*
 * What containers may connect to, on two nodes. An ordinary address of the LAN stands in for a metadata service: no test sends
 * anything to a real one.
 */

const STAND_IN = { ip: OUTSIDE_CLIENT, ip6: 'fd90::101' };
const OUTSIDE = { ip: '10.90.0.101', ip6: 'fd90::100' };
const lanAddress6 = (node: number): string => `fd90::${node}`;
const BRIDGE = {
  ...({ id: 'd'.repeat(64), name: 'bridge', driver: 'bridge', internal: false } as const),
  ...{ subnet: '172.17.0.0/16', ipv6: { subnet: 'fd17::/64', gateway: 'fd17::1' } },
};
const PORTS = { ofNode: 2200, routes: 8000, published: 8080, ofHost: 8081 };
const VIP = '10.0.1.200';
const REFUSED = 'ECONNREFUSED';
const SILENCE = 'silence';

let topology: Topology;
let cluster: Cluster;
let web: Task;
const sandboxes: Sandbox[] = [];

test.before(async () => {
  topology = new Topology('reach', 2);
  cluster = new Cluster([1, 2]);
  cluster.networks.set(NETWORK.id, { ...NETWORK, subnet6: 'fd01::/64' });
  const added = [`${OUTSIDE.ip}/24`, `${STAND_IN.ip6}/64 nodad`, `${OUTSIDE.ip6}/64 nodad`];
  topology.run(topology.ext, ...added.map((address) => `ip addr add ${address} dev eth0`));
  const ext = topology.probe(topology.ext);
  for (const port of [80, 53]) await ext.call('serve', 'ext', port);
  for (const node of topology.nodes) {
    topology.run(node.netns, `ip addr add ${lanAddress6(node.number)}/64 nodad dev eth0`);
    await node.open();
    const host = topology.probe(node.netns);
    await host.call('serve', 'node', PORTS.ofNode);
    await host.call('serve', 'routes', PORTS.routes);
  }
  await tell();
  await topology.node(1).net('createLocal', BRIDGE);
  await topology.node(1).net('openIngressPorts', [PORTS.routes]);
  const ports = [{ protocol: 'tcp', containerPort: 80, hostPort: PORTS.ofHost, hostIp: '' } as const];
  web = await startTask(topology, 'web', 2, '10.0.1.21', { ports });
  await onBridge('web', { ports });
  cluster.service('web', VIP, [{ publishedPort: PORTS.published }]);
  cluster.endpoint('web', web);
  await tell();
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

function stateFor(node: number): NetworkState {
  const state = cluster.stateFor(node);
  const ingress = { httpPort: PORTS.routes, httpsPort: 8443, trustedProxies: [], accessLog: false };
  const reach = { metadataAddresses: Object.values(STAND_IN), buildPorts: { shop: `${PORTS.ofNode}/tcp` } };
  const peers = state.peers.entries().map(([id, peer]) => {
    const addresses = [...peer.addresses, lanAddress6(peer.meshIndex)];
    return [id, { ...peer, addresses, routePorts: [`${PORTS.routes}`] }] as const;
  });
  return { ...state, self: { ...state.self, ingress, reach }, peers: new Map(peers) };
}

async function tell(): Promise<void> {
  await Promise.all(topology.nodes.map((node) => node.net('applyCluster', stateFor(node.number))));
}

interface Container {
  readonly sandbox: Sandbox;
  readonly web: Remote;
}

async function onBridge(name: string, more: Partial<SandboxRequest> = {}): Promise<Container> {
  const attachments = [{ networkId: BRIDGE.id, aliases: [] }];
  const request = { containerId: containerId(), names: [name], attachments, dns: [], ports: [], mesh: false };
  const sandbox = await topology.node(1).net('openSandbox', { ...request, ...more });
  const probe = topology.probe(sandbox.netnsPath);
  await probe.call('serve', name, 80);
  sandboxes.push(sandbox);
  return { sandbox, web: probe };
}

async function onOverlay(name: string, node: number, address: string, reach: Reach): Promise<Task> {
  const task = await startTask(topology, name, node, address, { reach, dns: [OUTSIDE.ip] });
  if (node === 1) sandboxes.push(task.sandbox);
  cluster.endpoint(name, task);
  const endpoint = cluster.endpoints.get(task.id) as EndpointInfo;
  cluster.endpoints.set(task.id, { ...endpoint, ...(reach.zone && { zone: reach.zone }) });
  await tell();
  return task;
}

function setReach({ sandbox }: Container, reach: Reach): Promise<void> {
  return topology.node(1).net('setReach', sandbox.containerId, reach);
}

function addressesOf({ sandbox }: Container): string[] {
  const [on] = sandbox.attachments;
  return [on?.address, on?.ipv6?.address].map((cidr = '') => cidr.replace(/\/.*/, ''));
}

/** Returns the name of the server that responds at each address, or the error. */
function ask(from: Container, hosts: readonly string[], port = 80, opts = {}): Promise<string[]> {
  return Promise.all(
    hosts.map(async (host) => (await from.web.call<string>('ask', host, port, opts)).replace(/ .*/, '')),
  );
}

async function isSilent(from: Container, to: Container): Promise<boolean> {
  return (await ask(from, addressesOf(to), 80, { timeoutMs: 300 })).every((answer) => answer === SILENCE);
}

test.serial(
  'metadata: only a container with the grant reaches the address, and all reach its DNS port',
  async (t) => {
    const both = Object.values(STAND_IN);
    const [plain, task] = [await onBridge('plain'), await onOverlay('task', 1, '10.0.1.11', {})];
    t.deepEqual(await ask(plain, both), [REFUSED, REFUSED]);
    t.deepEqual(await ask(task, [STAND_IN.ip, OUTSIDE.ip]), [REFUSED, 'ext']);
    t.deepEqual(await ask(plain, both, 53), ['ext', 'ext']);
    t.regex(await plain.web.call('askUdp', STAND_IN.ip, 53), /^ext /);
    t.is(await plain.web.call('askUdp', STAND_IN.ip, 80), REFUSED);
    for (const each of [plain, task]) await setReach(each, { hasMetadata: true });
    t.deepEqual([...(await ask(plain, both)), ...(await ask(task, [STAND_IN.ip]))], ['ext', 'ext', 'ext']);
    t.is(typeof (await task.web.call('askAgain', STAND_IN.ip, 80)), 'number');
    await setReach(task, {});
    t.is(
      await task.web.call('askAgain', STAND_IN.ip, 80),
      'ECONNRESET',
      'the open connection ends with the grant',
    );
  },
);

test.serial(
  'default bridge: projects are apart in both families, also after a move and a restart',
  async (t) => {
    const of = (zone: string) => ({ reach: { zone, apartOn: ['bridge'] } });
    const [plain, pay] = [await onBridge('plain'), await onBridge('pay', of('pay'))];
    const [shop, moved] = [await onBridge('shop', of('shop')), await onBridge('moved')];
    t.deepEqual(await ask(plain, addressesOf(moved)), ['moved', 'moved']);
    await setReach(moved, of('shop').reach);
    await topology.node(1).restart('kill', sandboxes);
    t.deepEqual(await ask(shop, addressesOf(moved)), ['moved', 'moved']);
    const pairs = [
      [shop, pay],
      [pay, shop],
      [shop, plain],
      [plain, shop],
      [plain, moved],
    ] as const;
    t.deepEqual(await Promise.all(pairs.map(([from, to]) => isSilent(from, to))), [
      true,
      true,
      true,
      true,
      true,
    ]);
    t.deepEqual(await ask(shop, Object.values(OUTSIDE)), ['ext', 'ext']);
    t.deepEqual(await ask(shop, [lanAddress(1), lanAddress6(1)], PORTS.ofHost), ['web', 'web']);

    const [ip, ip6] = addressesOf(pay);
    topology.run(
      shop.sandbox.netnsPath,
      `ip route add ${ip} via 172.17.0.1`,
      `ip route add ${ip6} via fd17::1`,
    );
    t.deepEqual(
      await ask(shop, addressesOf(pay)),
      [REFUSED, REFUSED],
      'the node does not route between them',
    );
  },
);

test.serial(
  'overlay network: a task of another project reaches only its own, until the network is shared',
  async (t) => {
    const reach = { zone: 'shop', apartOn: [NETWORK.name] };
    const [near, far] = [
      await onOverlay('near', 1, '10.0.1.12', reach),
      await onOverlay('far', 2, '10.0.1.22', reach),
    ];
    t.deepEqual(await ask(near, addressesOf(far)), ['far', 'far']);
    t.deepEqual(await ask(near, [...addressesOf(web), VIP]), [REFUSED, REFUSED, REFUSED]);
    t.deepEqual(await ask(web, [near, far].flatMap(addressesOf)), [REFUSED, REFUSED, REFUSED, REFUSED]);
    await setReach(near, { zone: 'shop' });
    t.deepEqual(await ask(near, [...addressesOf(web), VIP, far.address]), ['web', 'web', 'web', 'far']);
  },
);

test.serial(
  'previews and build instructions reach no port of any node but DNS, routes and their grants',
  async (t) => {
    const reach = { nodePorts: [] };
    const [preview, instruction] = [
      await onOverlay('preview', 1, '10.0.1.13', reach),
      await onBridge('step', { reach }),
    ];
    const nodes = [1, 2].map(lanAddress);
    const nodes6 = [1, 2].map(lanAddress6);
    for (const [from, hosts] of [
      [preview, nodes],
      [instruction, [...nodes, ...nodes6, '172.17.0.1', 'fd17::1']],
    ] as const) {
      for (const port of [PORTS.ofNode, PORTS.published, PORTS.ofHost])
        t.deepEqual(new Set(await ask(from, hosts, port)), new Set([REFUSED]), `port ${port}`);
      t.deepEqual(new Set(await ask(from, hosts, PORTS.routes)), new Set(['routes']));
      t.is(await from.web.call('askUdp', lanAddress(2), PORTS.ofNode), REFUSED);
      t.deepEqual(await ask(from, [OUTSIDE.ip]), ['ext']);
    }
    t.is(await preview.web.call('askDns', 'web', 'A', 'udp'), `${VIP}`);
    await setReach(preview, { nodePorts: [`${PORTS.published}/tcp`, `${PORTS.ofHost}/tcp`] });
    for (const port of [PORTS.published, PORTS.ofHost])
      t.deepEqual(await ask(preview, nodes, port), ['web', 'web']);
    t.deepEqual(await ask(preview, nodes, PORTS.ofNode), [REFUSED, REFUSED]);
    const granted = await onBridge('step', { reach, buildProject: 'shop' });
    t.deepEqual(await ask(granted, [...nodes, ...nodes6], PORTS.ofNode), ['node', 'node', 'node', 'node']);

    topology.run(instruction.sandbox.netnsPath, 'ip addr add 172.17.9.9/16 dev eth0');
    const other = { localAddress: '172.17.9.9', timeoutMs: 300 };
    t.deepEqual(
      await ask(instruction, nodes, PORTS.ofNode, other),
      [SILENCE, SILENCE],
      'nor from another address',
    );
  },
);

test.serial(
  'a closed task answers clients and reaches its network, but no outside address or name',
  async (t) => {
    const reach = { nodePorts: [], isClosed: true };
    const [task, bridged] = [
      await onOverlay('trial', 1, '10.0.1.14', reach),
      await onBridge('trial', { reach }),
    ];
    cluster.service('trial', '10.0.1.201', [{ publishedPort: 8090 }]);
    await tell();
    for (const port of [80, 53]) {
      t.deepEqual(await ask(bridged, Object.values(OUTSIDE), port), [REFUSED, REFUSED]);
      t.deepEqual(await ask(task, [OUTSIDE.ip], port), [REFUSED]);
    }
    t.is(await task.web.call('askDns', 'mail.example.test', 'A', 'udp'), 'SERVFAIL');
    t.deepEqual(await ask(task, [VIP]), ['web']);
    t.deepEqual(await ask(task, [1, 2].map(lanAddress), PORTS.routes), ['routes', 'routes']);
    t.regex(await topology.probe(topology.ext).call('ask', lanAddress(2), 8090), /^trial /);
    await setReach(task, {});
    t.deepEqual(await ask(task, [OUTSIDE.ip]), ['ext']);
    t.deepEqual(await topology.node(1).driver.call('warnings'), []);
  },
);
