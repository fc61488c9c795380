import test from 'ava';
import { Directory } from '#agent/net/plan/directory.ts';
import { makePlan } from '#agent/net/plan/plan.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import type { EndpointInfo, NetworkState } from '#proto/types/assignments.ts';
import { Cluster, NETWORK } from '#test/support/net/cluster.ts';
import { BRIDGE, containerOnBridge, containerOnOverlay, planInputOf } from '#test/support/net/plan-input.ts';

const HERE = containerOnOverlay('a', '10.0.1.11', 1);

function directoryOf(
  state: NetworkState | undefined,
  sandboxes: readonly SandboxRecord[] = [HERE],
  locals = [BRIDGE],
): Directory {
  const input = planInputOf(state, sandboxes, locals);
  const { groups, context } = makePlan(input);
  const { mesh } = context;
  return new Directory({
    groups: groups.byService,
    sandboxes: input.sandboxes,
    locals: input.locals,
    ...(mesh === undefined ? {} : { mesh }),
  });
}

function webCluster(mode: 'vip' | 'dnsrr' = 'vip'): Cluster {
  const cluster = new Cluster([1, 2]);
  cluster.service('Web', '10.0.1.200', [], mode);
  for (const node of [1, 2]) {
    const task = {
      id: `t${node}` as never,
      name: `Web.${node}`,
      node,
      address: `10.0.1.${node}1`,
      sandbox: {},
    };
    cluster.endpoint('Web', task, true);
  }
  return cluster;
}

test('services: NAME is the virtual address, tasks.NAME the active tasks; inactive tasks keep their names', (t) => {
  const cluster = webCluster();
  const leaving = { id: 't3' as never, name: 'Web.3', node: 2, address: '10.0.1.31', sandbox: {} };
  cluster.endpoint('Web', leaving, false);
  const directory = directoryOf(cluster.stateFor(1));
  t.deepEqual(directory.addressesOf(HERE, 'web'), ['10.0.1.200']);
  t.deepEqual(directory.addressesOf(HERE, 'TASKS.WEB'), ['10.0.1.11', '10.0.1.21']);
  t.deepEqual(directory.addressesOf(HERE, 'web.3'), ['10.0.1.31']);
  t.deepEqual(directory.addressesOf(HERE, `web.${NETWORK.name}`), ['10.0.1.200']);
  t.is(directory.addressesOf(HERE, 'nobody'), undefined);
});

test('services: with dnsrr, NAME is the active tasks, or an empty answer', (t) => {
  const cluster = webCluster('dnsrr');
  t.deepEqual(directoryOf(cluster.stateFor(1)).addressesOf(HERE, 'web'), ['10.0.1.11', '10.0.1.21']);
  for (const endpoint of [...cluster.endpoints.values()])
    cluster.endpoints.set(endpoint.taskId, { ...endpoint, active: false });
  t.deepEqual(directoryOf(cluster.stateFor(1)).addressesOf(HERE, 'web'), []);
});

test('services: an alias has the addresses of the service', (t) => {
  const cluster = webCluster();
  for (const endpoint of [...cluster.endpoints.values()])
    cluster.endpoints.set(endpoint.taskId, {
      ...endpoint,
      networks: endpoint.networks.map((on) => ({ ...on, aliases: ['www'] })),
    });
  const directory = directoryOf(cluster.stateFor(1));
  t.deepEqual(directory.addressesOf(HERE, 'www'), ['10.0.1.200']);
  t.deepEqual(directory.addressesOf(HERE, 'tasks.www'), ['10.0.1.11', '10.0.1.21']);
});

test('tasks: the hostname resolves to the task unless a service has the same name', (t) => {
  const cluster = webCluster();
  for (const endpoint of [...cluster.endpoints.values()])
    cluster.endpoints.set(endpoint.taskId, {
      ...endpoint,
      names: [...endpoint.names, `store-${endpoint.taskId}`, 'web'],
    });
  const directory = directoryOf(cluster.stateFor(1));
  t.deepEqual(directory.addressesOf(HERE, 'store-t2'), ['10.0.1.21']);
  t.deepEqual(directory.addressesOf(HERE, 'web'), ['10.0.1.200']);
  t.deepEqual(directory.addressesOf(HERE, 'name-a'), ['10.0.1.11'], 'of a container here, at once');
});

test('source address: identifies a container by its mesh address, or by its own without one', (t) => {
  const local = containerOnBridge('b', '172.18.0.2');
  const directory = directoryOf(webCluster().stateFor(1), [HERE, local]);
  t.is(directory.asker('100.64.16.16'), HERE);
  t.is(directory.asker('10.0.1.11'), undefined);
  t.is(directory.asker('172.18.0.2'), local);
});

test('bridges: names and aliases resolve, but not on the default bridge', (t) => {
  const pair = [containerOnBridge('b', '172.18.0.2'), containerOnBridge('c', '172.18.0.3')] as const;
  const [asker] = pair;
  t.deepEqual(directoryOf(undefined, pair).addressesOf(asker, 'alias-c'), ['172.18.0.3']);
  t.is(directoryOf(undefined, pair).nameOf(asker, '172.18.0.3'), 'name-c.mine');
  const plain = directoryOf(undefined, pair, [{ ...BRIDGE, name: 'bridge' }]);
  t.is(plain.addressesOf(asker, 'name-c'), undefined);
});

test('bridges: the tasks of two stacks do not merge under one alias', (t) => {
  const cluster = new Cluster([1]);
  const tasks = ['old_db', 'shop_db', 'shop_web'].map((name, index): SandboxRecord => {
    const [stack = '', alias = ''] = name.split('_');
    const names = [{ networkId: BRIDGE.id as never, aliases: [alias], arePrivate: false, reserved: [] }];
    const endpoint = { mode: 'dnsrr', ports: [], vips: [] } as const;
    cluster.services.set(name as never, { id: name as never, name, stack, names, endpoint });
    const container = containerOnBridge('abc'[index] ?? '', `172.18.0.${index + 2}`);
    const attachments = container.attachments.map((on) => ({ ...on, aliases: [alias] }));
    return { ...container, names: [`${name}.1.task`], attachments };
  });
  const [foreign, , web] = tasks as [SandboxRecord, SandboxRecord, SandboxRecord];
  t.deepEqual(directoryOf(cluster.stateFor(1), tasks).addressesOf(web, 'db'), ['172.18.0.3']);
  t.deepEqual(directoryOf(cluster.stateFor(1), [foreign, web]).addressesOf(web, 'db'), []);
});

test('links: an alias that only one container can resolve', (t) => {
  const asker = containerOnBridge('b', '172.18.0.2');
  const [on] = asker.attachments;
  if (!on) return t.fail();
  const linked = { ...asker, attachments: [{ ...on, links: { db: 'name-c' } }] };
  const other = containerOnBridge('c', '172.18.0.3');
  const directory = directoryOf(undefined, [linked, other]);
  t.deepEqual(directory.addressesOf(linked, 'DB'), ['172.18.0.3']);
  t.deepEqual(directory.addressesOf(linked, 'db.mine'), ['172.18.0.3']);
  t.is(directory.addressesOf(other, 'db'), undefined);
});

test('servers of a port: the active tasks, by the number or name of the port', (t) => {
  const cluster = webCluster();
  const leaving = { id: 't3' as never, name: 'Web.3', node: 2, address: '10.0.1.31', sandbox: {} };
  cluster.endpoint('Web', leaving, false);
  cluster.service('Web', '10.0.1.200', [
    { targetPort: 3000, publishedPort: 80 },
    { targetPort: 9090, name: 'Metrics' },
    { targetPort: 53, protocol: 'udp' },
  ]);
  const directory = directoryOf(cluster.stateFor(1));
  const ask = (name: string, port: string, protocol = 'tcp'): string | undefined =>
    directory
      .serversOf(HERE, name, port, protocol)
      ?.map((one) => `${one.name} ${one.addresses.join()} ${one.port}`)
      .join(', ');
  t.is(ask('web', '8080'), 'Web.1 10.0.1.11 8080, Web.2 10.0.1.21 8080');
  t.is(ask('tasks.web.backend', 'metrics'), 'Web.1 10.0.1.11 9090, Web.2 10.0.1.21 9090');
  t.is(ask('web', 'http'), 'Web.1 10.0.1.11 3000, Web.2 10.0.1.21 3000', 'published at port 80');
  t.is(ask('web', 'domain', 'udp'), 'Web.1 10.0.1.11 53, Web.2 10.0.1.21 53');
  for (const port of ['domain', 'smtp', '65536', 'constructor']) t.is(ask('web', port), '');
  t.is(ask('name-a', '80'), 'name-a 10.0.1.11 80');
  t.is(ask('nobody', '80'), undefined);
});

test('reverse names: the first name of a task, and the service of a virtual address', (t) => {
  const directory = directoryOf(webCluster().stateFor(1));
  t.is(directory.nameOf(HERE, '10.0.1.21'), 'Web.2.backend');
  t.is(directory.nameOf(HERE, '10.0.1.200'), 'Web.backend');
  t.is(directory.nameOf(HERE, '10.0.1.99'), undefined);
});

test('isInternalOnly: true only if all networks of the container are internal', (t) => {
  const local = containerOnBridge('b', '172.18.0.2');
  t.false(directoryOf(undefined, [local]).isInternalOnly(local));
  t.true(directoryOf(undefined, [local], [{ ...BRIDGE, internal: true }]).isInternalOnly(local));
  t.false(
    directoryOf(undefined, []).isInternalOnly({ ...HERE, attachments: [] }),
    'the mesh alone leads out',
  );
});

/** Returns `webCluster` with the rules of Compose and the alias `www`. The first task is HERE, the second on node 2. */
function composeState(tasks: readonly Partial<EndpointInfo>[], mode: 'vip' | 'dnsrr' = 'vip'): NetworkState {
  const cluster = webCluster(mode);
  for (const [id, service] of cluster.services)
    cluster.services.set(id, { ...service, hasComposeNames: true });
  for (const [at, endpoint] of [...cluster.endpoints.values()].entries()) {
    const networks = endpoint.networks.map((on) => ({ ...on, aliases: ['WWW'] }));
    cluster.endpoints.set(endpoint.taskId, { ...endpoint, networks, slot: 1, ...tasks[at] });
  }
  return cluster.stateFor(1);
}

const STARTING = { active: false, startPhase: 'starting' } as const;
const PREPARING = { active: false, startPhase: 'preparing' } as const;

test('names of Compose: a task finds itself while it starts or is the only replica', (t) => {
  const answer = (...args: Parameters<typeof composeState>): string => {
    const directory = directoryOf(composeState(...args));
    const answers = ['web', 'www', `web.${NETWORK.name}`].map((name) => directory.addressesOf(HERE, name));
    return [...new Set(answers.map(String))].join(' or ');
  };
  t.is(answer([STARTING, {}]), '10.0.1.11', 'beside the task that it replaces');
  t.is(answer([PREPARING, { slot: 2 }]), '10.0.1.11', 'before the managers know of its start');
  t.is(answer([{}, STARTING]), '10.0.1.11', 'the only replica');
  t.is(answer([{}, { slot: 2 }]), '10.0.1.200', 'one of two replicas');
  t.is(answer([{ active: false }, {}]), '10.0.1.200', 'a leaving task');
  t.is(answer([STARTING, {}], 'dnsrr'), '10.0.1.11');
  t.is(answer([STARTING, { slot: 2 }], 'dnsrr'), '10.0.1.11,10.0.1.21');
});

test('names of Compose: lead other containers to starting tasks only while none is healthy', (t) => {
  const client = containerOnOverlay('c', '10.0.1.50', 2);
  const reached = (...tasks: Partial<EndpointInfo>[]): unknown => {
    const state = composeState(tasks);
    const parts =
      makePlan(planInputOf(state, [client]))
        .fragments.get('service:Web')
        ?.values() ?? [];
    const balanced = [...parts].flatMap(({ chains }) => chains.flatMap(({ to }) => to?.addresses ?? []));
    t.deepEqual(directoryOf(state, [client]).addressesOf(client, 'web'), ['10.0.1.200']);
    t.deepEqual(directoryOf(state, [client]).addressesOf(client, 'tasks.web'), balanced);
    return balanced;
  };
  t.deepEqual(reached(STARTING, STARTING), ['10.0.1.11', '10.0.1.21']);
  t.deepEqual(reached(PREPARING, STARTING), ['10.0.1.21']);
  t.deepEqual(reached(STARTING, {}), ['10.0.1.21']);
  t.deepEqual(reached(STARTING, { active: false, standby: true }), ['10.0.1.21']);
});

test('names of slots: lead to one task of the slot, also while it starts', (t) => {
  const client = containerOnOverlay('c', '10.0.1.50', 2);
  const names = ['shop-web-1'];
  const answer = (...tasks: Partial<EndpointInfo>[]): string => {
    const state = composeState(tasks.map((task) => ({ ...task, names })));
    return String(directoryOf(state, [client, { ...HERE, names }]).addressesOf(client, 'shop-web-1'));
  };
  t.is(answer(STARTING, {}), '10.0.1.21');
  t.is(answer({}, STARTING), '10.0.1.11');
  t.is(answer({ active: false }, STARTING), '10.0.1.21');
  t.is(answer({ active: false }, PREPARING), '10.0.1.11');
  t.is(answer(STARTING, { slot: 2 }), '10.0.1.11,10.0.1.21', 'replicas with one `hostname`');
});
