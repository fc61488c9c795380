import test from 'ava';
import type { ClusterNetworks } from '#agent/api/cluster-networks.ts';
import { localNetworkView, type NetworkView } from '#agent/api/network-views.ts';
import { networkRoutes } from '#agent/api/networks.ts';
import type { IpamConfig, NetworkRecord, NetworkRequest } from '#agent/core/networks/network-record.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { callRoutes } from '#test/support/routes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const own: NetworkRecord = {
  id: 'a'.repeat(64),
  name: 'own',
  driver: 'bridge',
  createdAt: '2026-01-01T00:00:00Z',
  internal: false,
  attachable: false,
  options: {},
  labels: {},
};
const sent: IpamConfig[] = [
  {
    Subnet: 'fdd1:ac8c:0557:7ce0::/64',
    Gateway: 'fdd1:ac8c:0557:7ce0::0001',
    IPRange: 'fdd1:ac8c:0557:7ce0::/80',
  },
  { Subnet: '10.1.2.3/16', AuxiliaryAddresses: { router: '10.1.0.9' } },
];
const shared = {
  ...{ Name: 'shared', Id: 'shared1', Scope: 'swarm', Driver: 'overlay' },
  IPAM: { Config: [{ Subnet: '10.0.1.0/24', Gateway: '10.0.1.1' }] as readonly IpamConfig[] },
} as NetworkView;

/** Returns an engine with one network and no containers. */
function engine(reserved: readonly string[] = []): Engine {
  const networks = {
    list: () => [own],
    find: (name: string) => {
      if (name === own.name || own.id.startsWith(name)) return own;
      throw new ShoalError('NOT_FOUND', `network ${name} not found`);
    },
    isBuiltIn: () => false,
    isReserved: (name: string) => reserved.includes(name),
    create: () => Promise.resolve(own),
    remove: () => Promise.resolve(own),
  };
  const modules = {
    networks,
    opts: {},
    containers: { all: () => [] },
    clock: new VirtualClock(Date.parse('2026-01-02T00:00:00Z')),
  };
  return { modules, membership: { members: () => [] } } as unknown as Engine;
}

function refusing(error: ShoalError): ClusterNetworks {
  const refuse = (): Promise<never> => Promise.reject(error);
  return { list: refuse, find: refuse, usersOf: refuse, create: refuse, remove: refuse, prune: refuse };
}

const noManager = refusing(new ShoalError('NOT_MANAGER', 'This node is not a swarm manager.'));
const noQuorum = refusing(new ShoalError('UNAVAILABLE', 'The swarm does not have a leader.'));
const manager: ClusterNetworks = {
  list: () => [shared],
  find: (name) => (name === 'shared' ? shared : undefined),
  usersOf: () => Promise.resolve({ addressCount: 3, Peers: [] }),
  create: () => Promise.resolve({ Id: 'new1', Warning: '' }),
  remove: () => Promise.resolve(),
  prune: (query) => Promise.resolve(query.get('filters') === null ? ['unused'] : []),
};

async function ask(
  cluster: ClusterNetworks,
  method: string,
  target: string,
  body?: object,
  nodeEngine = engine(),
) {
  const routes = networkRoutes({ engine: nodeEngine, cluster: () => cluster });
  const headers = body ? { 'content-type': 'application/json' } : {};
  const bytes = Buffer.from(body ? JSON.stringify(body) : '');
  const signal = new AbortController().signal;
  const result = await callRoutes(routes, { method, target, headers, body: bytes }, signal);
  const text = result.body.toString();
  return { status: result.status, body: text === '' ? undefined : JSON.parse(text) };
}

test('networks: a node that is no manager lists its own networks and reports others as not found', async (t) => {
  const list = await ask(noManager, 'GET', '/networks');
  t.deepEqual(
    list.body.map(({ Name }: NetworkView) => Name),
    ['own'],
  );
  for (const method of ['GET', 'DELETE']) {
    const missing = await ask(noManager, method, '/networks/nosuch');
    t.is(missing.status, 404);
    t.is(missing.body.message, 'network nosuch not found');
  }
  t.is((await ask(noManager, 'POST', '/networks/create', { Name: 'n' })).status, 201);
  t.deepEqual((await ask(noManager, 'POST', '/networks/prune')).body, { NetworksDeleted: ['own'] });
});

test('networks: pruning keeps a reserved network', async (t) => {
  const pruned = await ask(noManager, 'POST', '/networks/prune', undefined, engine(['own']));
  t.deepEqual(pruned.body, { NetworksDeleted: null });
});

test('networks: an IPv6 subnet alone does not enable IPv6', async (t) => {
  const requests: NetworkRequest[] = [];
  const nodeEngine = engine();
  nodeEngine.modules.networks.create = (request) => {
    requests.push(request);
    return Promise.resolve(own);
  };
  const body = { Name: 'n', IPAM: { Config: [{ Subnet: 'fd00::/64' }] } };
  await ask(noManager, 'POST', '/networks/create', body, nodeEngine);
  await ask(noManager, 'POST', '/networks/create', { ...body, EnableIPv6: true }, nodeEngine);
  t.deepEqual(
    requests.map(({ ipv6 }) => ipv6),
    [undefined, { subnet: 'fd00::/64' }],
  );
});

test('networks: up to API 1.27 the list contains the containers of each network', async (t) => {
  const container = { id: 'c1', name: 'web' };
  const member = { container, attachment: { mac: '', address: '172.17.0.2/16' } };
  const nodeEngine = { ...engine(), membership: { members: () => [member] } } as unknown as Engine;
  const listed = async (version: string): Promise<unknown> =>
    Object.keys(
      (await ask(noManager, 'GET', `${version}/networks`, undefined, nodeEngine)).body[0].Containers,
    );
  t.deepEqual(await listed('/v1.27'), ['c1']);
  t.deepEqual(await listed('/v1.28'), []);
});

test("networks: creating an overlay network on a node that is no manager fails with the cluster's message", async (t) => {
  const { status, body } = await ask(noManager, 'POST', '/networks/create', { Name: 'n', Driver: 'overlay' });
  t.is(status, 503);
  t.is(body.message, 'This node is not a swarm manager.');
});

test('networks: without a leader, requests for local networks succeed and others fail with 503', async (t) => {
  t.is((await ask(noQuorum, 'GET', '/networks')).body.length, 1);
  t.is((await ask(noQuorum, 'GET', '/networks/own')).status, 200);
  t.is((await ask(noQuorum, 'POST', '/networks/create', { Name: 'n' })).status, 201);
  t.is((await ask(noQuorum, 'POST', '/networks/prune')).status, 200);
  for (const method of ['GET', 'DELETE']) t.is((await ask(noQuorum, method, '/networks/shared')).status, 503);
});

test('networks: cluster networks are listed, found and pruned with the local ones, and their names are taken', async (t) => {
  const list = await ask(manager, 'GET', '/networks');
  t.deepEqual(
    list.body.map(({ Name }: NetworkView) => Name),
    ['own', 'shared'],
  );
  t.is((await ask(manager, 'GET', '/networks/shared')).body.Id, 'shared1');
  const taken = await ask(manager, 'POST', '/networks/create', { Name: 'shared' });
  t.is(taken.status, 409);
  t.is(taken.body.message, 'network with name shared already exists');
  t.deepEqual((await ask(manager, 'POST', '/networks/prune')).body, { NetworksDeleted: ['own', 'unused'] });
});

test('networks: a name that is the start of an id, too: belongs to the network that has it', async (t) => {
  const named = { ...shared, Name: 'aa' };
  const cluster = (find: ClusterNetworks['find']): ClusterNetworks => ({ ...manager, find });
  const one = cluster(() => named);
  t.is((await ask(one, 'GET', '/networks/aa')).body.Id, named.Id);
  t.is((await ask(one, 'GET', '/networks/aa?scope=local')).body.Id, own.id);
  t.is((await ask(manager, 'GET', '/networks/aa')).body.Id, own.id);
  const ambiguous = new ShoalError('INVALID_ARGUMENT', 'network aa is ambiguous (2 matches found)');
  const several = cluster(() => Promise.reject(ambiguous));
  t.is((await ask(several, 'POST', '/networks/create', { Name: 'aa' })).status, 201);
});

test("networks: subnets are returned in the client's order and spelling, completed with chosen values", (t) => {
  const record: NetworkRecord = {
    ...own,
    subnet: '10.1.0.0/16',
    gateway: '10.1.0.1',
    ipv6: { subnet: 'fdd1:ac8c:557:7ce0::/64', gateway: 'fdd1:ac8c:557:7ce0::1' },
  };
  const shown = (ipamConfigs?: readonly IpamConfig[]): unknown =>
    (
      localNetworkView(engine(), { ...record, ...(ipamConfigs && { ipamConfigs }) }, false).IPAM as {
        Config: unknown;
      }
    ).Config;
  t.deepEqual(shown(sent), [sent[0], { ...sent[1], Gateway: '10.1.0.1' }]);
  const chosen = [
    { Subnet: '10.1.0.0/16', Gateway: '10.1.0.1' },
    { Subnet: 'fdd1:ac8c:557:7ce0::/64', Gateway: 'fdd1:ac8c:557:7ce0::1' },
  ];
  t.deepEqual(shown(), chosen, 'a network that an older release stored');
  t.deepEqual(shown([{ Subnet: '10.1.0.0/16', Gateway: '', AuxiliaryAddresses: null }]), chosen);
});

test('networks: an id wins over a name that is spelled like it, and the list may end with a slash', async (t) => {
  const nodeEngine = engine();
  nodeEngine.modules.networks.list = () => [{ ...own, id: 'b'.repeat(64), name: own.id }, own];
  t.is((await ask(noManager, 'GET', `/networks/${own.id}`, undefined, nodeEngine)).body.Name, 'own');
  t.is((await ask(noManager, 'GET', '/networks/', undefined, nodeEngine)).body.length, 2);
});

test('networks: since API 1.52 inspect has the use of addresses', async (t) => {
  const Subnets = { '10.0.1.0/24': { IPsInUse: 6, DynamicIPsAvailable: 250 } };
  const cluster = { ...manager, find: () => ({ ...shared, EnableIPv4: true }) };
  t.deepEqual((await ask(cluster, 'GET', '/v1.52/networks/shared')).body.Status, { IPAM: { Subnets } });
  t.false('Status' in (await ask(cluster, 'GET', '/v1.51/networks/shared')).body);
});

test("networks: disconnecting an overlay network's balancer succeeds, so that clients go on to remove the network", async (t) => {
  t.is(
    (await ask(manager, 'POST', '/networks/shared/disconnect', { Container: 'shared-endpoint' })).status,
    200,
  );
});
