import test from 'ava';
import type { Sandbox, SandboxRequest } from '#agent/core/networks/node-network.ts';
import type { ServiceInfo } from '#proto/types/assignments.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import { Cluster, lanAddress, NETWORK } from '#test/support/net/cluster.ts';
import type { Remote } from '#test/support/net/remote.ts';
import {
  containerId,
  OUTSIDE_CLIENT,
  startTask,
  type Task,
  Topology,
  tellAll,
} from '#test/support/net/topology.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The rules of services in the kernels of two nodes. Addresses of the LAN stand in for the outside and its nameserver. */

const OFFICE = { ip: OUTSIDE_CLIENT, ip6: 'fd90::100' };
const STRANGER = { ip: '10.90.0.101', ip6: 'fd90::101' };
const BRIDGE = {
  ...({ id: 'd'.repeat(64), name: 'bridge', driver: 'bridge', internal: false } as const),
  ...{ subnet: '172.17.0.0/16', ipv6: { subnet: 'fd17::/64', gateway: 'fd17::1' } },
};
const VIPS = { db: '10.0.1.200', web: '10.0.1.201', other: '10.0.1.202' };
const PORTS = { published: 8080, ofHost: 8081 };
const REFUSED = 'ECONNREFUSED';

let topology: Topology;
let ext: Remote;
const cluster = new Cluster([1, 2]);
const tasks = {} as Record<keyof typeof VIPS, Task>;
const ofNode1: Sandbox[] = [];

test.before(async () => {
  topology = new Topology('rules', 2);
  cluster.networks.set(NETWORK.id, { ...NETWORK, subnet6: 'fd01::/64' });
  const added = [`${STRANGER.ip}/24`, `${OFFICE.ip6}/64 nodad`, `${STRANGER.ip6}/64 nodad`];
  topology.run(topology.ext, ...added.map((address) => `ip addr add ${address} dev eth0`));
  ext = topology.probe(topology.ext);
  for (const port of [80, 81]) await ext.call('serve', 'ext', port);
  await ext.call('serveDns', OFFICE.ip, [
    { type: 'CNAME', name: 'api.pay.test', data: 'edge.cdn.test', ttl: 600 },
    { type: 'A', name: 'edge.cdn.test', data: OFFICE.ip, ttl: 600 },
    { type: 'AAAA', name: 'edge.cdn.test', data: OFFICE.ip6, ttl: 600 },
    { type: 'A', name: 'brief.pay.test', data: STRANGER.ip, ttl: 0 },
    { type: 'A', name: 'evil.test', data: STRANGER.ip, ttl: 600 },
  ]);
  for (const node of topology.nodes) {
    topology.run(node.netns, `ip addr add fd90::${node.number}/64 nodad dev eth0`);
    await node.open();
  }
  await tellAll(topology, cluster);
  await topology.node(1).net('createLocal', BRIDGE);
  const ports = ['0.0.0.0', '::'].map(
    (hostIp) => ({ protocol: 'tcp', containerPort: 80, hostPort: PORTS.ofHost, hostIp }) as const,
  );
  tasks.db = await start('db', 2, 21, { ports });
  tasks.web = await start('web', 1, 11);
  tasks.other = await start('other', 1, 12);
  await tasks.db.web.call('serve', 'db', 81);
  for (const [name, vip] of Object.entries(VIPS))
    cluster.service(name, vip, name === 'db' ? [{ publishedPort: PORTS.published }] : []);
  await tellAll(topology, cluster);
});

test.after.always(async () => {
  await topology?.[Symbol.asyncDispose]();
});

test.afterEach.always(async () => {
  for (const name of ['db', 'web'] as const) await setRules(name, undefined);
});

async function start(service: string, node: number, host: number, more: Partial<SandboxRequest> = {}) {
  const address = `10.0.1.${host}`;
  const started = await startTask(topology, service, node, address, {
    reach: { service },
    dns: [OFFICE.ip],
    ...more,
  });
  const task = { ...started, id: `${started.id}-${host}` as Task['id'] };
  if (node === 1) ofNode1.push(task.sandbox);
  cluster.endpoint(service, task);
  return task;
}

async function onBridge(service: string, rules?: NetworkRules) {
  const sandbox = await topology.node(1).net('openSandbox', {
    ...{ containerId: containerId(), names: [service], attachments: [{ networkId: BRIDGE.id, aliases: [] }] },
    ...{ dns: [OFFICE.ip], ports: [], mesh: false, reach: { service, ...(rules && { rules }) } },
  });
  ofNode1.push(sandbox);
  const web = topology.probe(sandbox.netnsPath);
  await web.call('serve', service, 80);
  const [on] = sandbox.attachments;
  const addresses = [on?.address, on?.ipv6?.address].map((cidr = '') => cidr.replace(/\/.*/, ''));
  return { sandbox, web, addresses };
}

/** Gives the rules to the service's task, and to the nodes in `told`. */
async function setRules(service: keyof typeof VIPS, rules: NetworkRules | undefined, told = [1, 2]) {
  const id = service as ServiceId;
  const { rules: _, ...row } = cluster.services.get(id) as ServiceInfo;
  cluster.services.set(id, { ...row, ...(rules && { rules }) });
  const { node, sandbox } = tasks[service];
  await topology.node(node).net('setReach', sandbox.containerId, { service, ...(rules && { rules }) });
  for (const each of told) await topology.node(each).net('applyCluster', cluster.stateFor(each));
}

/** Returns the name of the server that responds, or the error. */
async function ask(from: Remote, host: string, port = 80, opts = {}): Promise<string> {
  return (await from.call<string>('ask', host, port, opts)).split(' ')[0] as string;
}

async function askUdp(from: Remote, host: string, port = 80): Promise<string> {
  return (await from.call<string>('askUdp', host, port)).split(' ')[0] as string;
}

test.serial('allow-from: only the named service connects, by any address of the server', async (t) => {
  const { web, other } = tasks;
  const open = await other.web.call('askAgain', VIPS.db, 80);
  await setRules('db', { allowFrom: 'web:80, 10.0.0.0/8' });
  for (const host of [VIPS.db, tasks.db.address, 'fd01::15', 'fd01::c8'])
    t.deepEqual([await ask(web.web, host), await ask(other.web, host)], ['db', REFUSED], host);
  t.deepEqual([await ask(web.web, VIPS.db, 81), await askUdp(web.web, VIPS.db)], [REFUSED, REFUSED]);
  t.is(await other.web.call('askAgain', VIPS.db, 80), open, 'an open connection stays');
  t.is(await ask(tasks.db.web, VIPS.db), 'db');
  t.is(await ask(tasks.db.web, VIPS.other), 'other');
});

test.serial("rules: the server's node refuses a client whose own node is out of date", async (t) => {
  await setRules('db', { allowFrom: `web, ${OFFICE.ip}` }, [2]);
  const from = (opts: object) => ask(ext, lanAddress(1), PORTS.published, opts);
  t.is(await from({ localAddress: OFFICE.ip }), 'db');
  t.is(await from({ localAddress: STRANGER.ip, timeoutMs: 200 }), 'silence');
  t.deepEqual([await ask(tasks.web.web, VIPS.db), await ask(tasks.other.web, VIPS.db)], ['db', REFUSED]);
});

test.serial(
  "rules: a new client waits for the server's node, and its address's next owner has no rights",
  async (t) => {
    await setRules('db', { allowFrom: 'web' });
    const fresh = await start('web', 1, 13);
    await topology.node(1).net('applyCluster', cluster.stateFor(1));
    const early = ask(fresh.web, VIPS.db);
    t.is(await ask(fresh.web, VIPS.db, 80, { timeoutMs: 100 }), 'silence');
    await tellAll(topology, cluster);
    t.is(await early, 'db');

    await fresh.web.end('SIGKILL');
    await topology.node(1).net('closeSandbox', (ofNode1.pop() as Sandbox).containerId);
    cluster.endpoints.delete(fresh.id);
    t.is(await ask((await start('other', 1, 13)).web, VIPS.db), REFUSED);
  },
);

test.serial('allow-from: published ports and host ports judge the address of the client', async (t) => {
  await setRules('db', { allowFrom: `web, ${OFFICE.ip}:80, ${OFFICE.ip6}, ${STRANGER.ip}:81` });
  for (const [node, port] of [
    [1, PORTS.published],
    [2, PORTS.published],
    [2, PORTS.ofHost],
  ] as const)
    for (const [family, host] of [
      ['ip', lanAddress(node)],
      ['ip6', `fd90::${node}`],
    ] as const) {
      const from = (client: typeof OFFICE) => ask(ext, host, port, { localAddress: client[family] });
      t.deepEqual([await from(OFFICE), await from(STRANGER)], ['db', REFUSED], `${host} ${port}`);
    }
  t.is(await ask(tasks.web.web, lanAddress(1), PORTS.published), 'db');
  for (const node of [1, 2]) t.is(await ask(tasks.other.web, lanAddress(node), PORTS.published), REFUSED);
  const host = topology.probe(topology.node(1).netns);
  t.is(await ask(host, lanAddress(1), PORTS.published), REFUSED);
  t.is(await ask(host, '127.0.0.1', PORTS.published), 'db');
  t.is(await ask(host, tasks.db.sandbox.meshAddr as string), 'db', 'routes and checks come this way');
});

test.serial(
  'allow-from: a port with the PROXY protocol refuses a client before the proxy accepts it',
  async (t) => {
    const plain = cluster.services.get('db' as ServiceId) as ServiceInfo;
    t.teardown(() => void cluster.services.set(plain.id, plain));
    cluster.balance('db', { proxyProtocol: 'v1' });
    await setRules('db', { allowFrom: OFFICE.ip });
    const from = (localAddress: string) => ask(ext, lanAddress(1), PORTS.published, { localAddress });
    // The task does not expect the header, and closes with an empty 400. A request that arrives later causes a reset.
    t.regex(await from(OFFICE.ip), /^(ECONNRESET)?$/);
    t.is(await from(STRANGER.ip), REFUSED);
  },
);

test.serial('allow-to: a task reaches only its entries and DNS, and still responds', async (t) => {
  const { web } = tasks.web;
  await setRules('web', { allowTo: `db:80-81, ${OFFICE.ip}:80, ${OFFICE.ip}:81/udp` });
  t.deepEqual([await ask(web, VIPS.db, 81), await ask(web, VIPS.other)], ['db', REFUSED]);
  t.deepEqual([await ask(web, OFFICE.ip), await ask(web, OFFICE.ip, 81)], ['ext', REFUSED]);
  t.deepEqual([await askUdp(web, OFFICE.ip), await askUdp(web, OFFICE.ip, 81)], [REFUSED, 'ext']);
  t.deepEqual(
    [await ask(web, STRANGER.ip), await ask(web, lanAddress(1), PORTS.published)],
    [REFUSED, REFUSED],
  );
  t.is(await web.call('askDns', 'db', 'A', 'tcp'), VIPS.db);
  t.is(await ask(tasks.db.web, VIPS.web), 'web');
});

test.serial('rules: those that only record refuse nothing, and count each connection once', async (t) => {
  await setRules('db', { allowFrom: 'none', onlyRecords: true });
  await setRules('web', { allowTo: 'none', onlyRecords: true });
  const { web } = tasks.web;
  t.deepEqual([await ask(web, VIPS.db, 81), await ask(web, STRANGER.ip)], ['db', 'ext']);
  t.is(await ask(ext, lanAddress(1), PORTS.published), 'db');
  const counted = (node: number, set: string): string =>
    topology.run(`${topology.node(node).execRoot}/netns/net-${NETWORK.id}`, `nft list set ip shoal ${set}`);
  for (const set of ['refused_to', 'refused_from']) {
    t.regex(counted(1, set), /10\.0\.1\.21 \. tcp \. 81 [^,]*packets 1 /);
    t.notRegex(counted(2, set), /\. 81 /);
  }
});

test.serial('rules: on a bridge they hold for both families, and leave other containers alone', async (t) => {
  const db = await onBridge('db', { allowFrom: 'web', allowTo: 'none' });
  const [web, other] = [await onBridge('web'), await onBridge('other')];
  for (const [at, host] of db.addresses.entries()) {
    t.deepEqual([await ask(web.web, host), await ask(other.web, host)], ['db', REFUSED], host);
    t.deepEqual([await askUdp(web.web, host), await askUdp(other.web, host)], ['db', REFUSED], host);
    t.is(await ask(db.web, web.addresses[at] as string), REFUSED);
    t.is(await ask(other.web, web.addresses[at] as string), 'web');
  }
  t.deepEqual([await ask(db.web, OFFICE.ip), await ask(db.web, OFFICE.ip6)], [REFUSED, REFUSED]);
});

test.serial(
  'host names: a response opens its addresses to the task that asked, also after a restart',
  async (t) => {
    const { web } = tasks.web;
    await setRules('web', { allowTo: '*.pay.test:80' });
    t.is(await ask(web, OFFICE.ip), REFUSED);
    await web.call('askDns', 'evil.test', 'A', 'udp');
    await web.call('askDns', 'API.pay.test', 'A', 'tcp');
    t.deepEqual([await ask(web, OFFICE.ip), await ask(web, OFFICE.ip, 81)], ['ext', REFUSED]);
    t.is(await ask(web, STRANGER.ip), REFUSED);

    await topology.node(1).restart('kill', ofNode1);
    t.deepEqual([await ask(web, OFFICE.ip), await ask(web, STRANGER.ip)], ['ext', REFUSED]);
    await setRules('web', { allowTo: 'none' });
    t.is(await ask(web, OFFICE.ip), REFUSED);
    await setRules('web', { allowTo: 'api.pay.test' });
    t.is(await ask(web, OFFICE.ip), 'ext', 'a new rule holds for an earlier response');
  },
);

test.serial(
  "host names: on the default bridge, the node's resolver answers for the outside nameserver",
  async (t) => {
    const { web } = await onBridge('shop', { allowTo: 'api.pay.test' });
    t.is(await ask(web, OFFICE.ip6), REFUSED);
    t.deepEqual(await web.call('resolveAt', OFFICE.ip, 'api.pay.test', 'AAAA'), [OFFICE.ip6]);
    t.deepEqual([await ask(web, OFFICE.ip6), await ask(web, OFFICE.ip)], ['ext', REFUSED]);
  },
);

releaseTest('host names: an address is refused after its TTL, and an open connection stays', async (t) => {
  const { web } = await onBridge('brief', { allowTo: 'brief.pay.test' });
  await web.call('askDns', 'brief.pay.test', 'A', 'udp');
  t.is(await ask(web, STRANGER.ip), 'ext');
  const open = await web.call('askAgain', STRANGER.ip, 80);
  await waitFor('the address is refused', async () => (await ask(web, STRANGER.ip)) === REFUSED);
  t.is(await web.call('askAgain', STRANGER.ip, 80), open);
});
