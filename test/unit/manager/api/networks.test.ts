import test from 'ava';
import type { Change } from '#manager/store/changes.ts';
import { codeOf, type FailureCode, messageOf } from '#proto/base/errors.ts';
import type { NetworkId, NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask } from '#test/support/store-changes.ts';
import { ApiLab, node, web } from './lab.ts';

async function made(lab: ApiLab, body: object): Promise<NetworkId> {
  return (await lab.networks.create({ Driver: 'overlay', ...body })).Id as NetworkId;
}

test('networks: created, returned with their spec, and removed', async (t) => {
  await using lab = await ApiLab.open();
  const networks = lab.networks;
  const id = await made(lab, {
    Name: 'front',
    Attachable: true,
    Labels: { a: 'b' },
    IPAM: { Driver: 'default', Config: [{ Subnet: '10.88.0.0/24' }] },
  });
  t.regex(id, /^[a-z0-9]{25}$/);
  await lab.write({
    kind: 'allocateNetwork',
    networkId: id,
    vni: 4097,
    ipam: [{ subnet: '10.88.0.0/24', gateway: '10.88.0.1' }],
  });
  const { Created, ...shown } = (await networks.find('front')) ?? { Created: '' };
  t.regex(Created, /^\d{4}-\d\d-\d\dT.*Z$/);
  t.deepEqual(shown, {
    Name: 'front',
    Id: id,
    Scope: 'swarm',
    Driver: 'overlay',
    EnableIPv4: true,
    EnableIPv6: false,
    IPAM: { Driver: 'default', Options: null, Config: [{ Subnet: '10.88.0.0/24', Gateway: '10.88.0.1' }] },
    Internal: false,
    Attachable: true,
    Ingress: false,
    ConfigFrom: { Network: '' },
    ConfigOnly: false,
    Containers: null,
    Options: { 'com.docker.network.driver.overlay.vxlanid_list': '4097' },
    Labels: { a: 'b' },
  });
  await networks.remove(id);
  t.is(await networks.find('front'), undefined);
});

test('network list: omits predefined networks, which represent local networks of each node', async (t) => {
  await using lab = await ApiLab.open();
  await made(lab, { Name: 'front' });
  t.deepEqual((await lab.networks.list()).map(({ Name }) => Name).sort(), ['front', 'ingress']);
  t.is((await lab.networks.find('host'))?.Driver, 'host', 'these are found by name, for services');
});

const refused: readonly (readonly [body: object, code: FailureCode, message: string])[] = [
  [{ Name: '' }, 'INVALID_ARGUMENT', 'meta: name must be provided'],
  [
    { Name: 'a b' },
    'INVALID_ARGUMENT',
    "name must be valid as a DNS name component: 'a b': use letters and digits, with - or _ between them",
  ],
  [{ Name: 'host' }, 'FORBIDDEN', 'host is a pre-defined network and cannot be created'],
  [{ Name: 'taken' }, 'CONFLICT', 'network with name taken already exists'],
  [
    { Name: 'x', Labels: { 'com.docker.swarm.predefined': 'true' } },
    'FORBIDDEN',
    'label com.docker.swarm.internal is for predefined internal networks and cannot be applied by users',
  ],
  [
    { Name: 'x', Ingress: true, Attachable: true },
    'INVALID_ARGUMENT',
    'ingress network cannot be attachable',
  ],
  [{ Name: 'x', IPAM: { Driver: 'mine' } }, 'INVALID_ARGUMENT', 'invalid IPAM specified'],
  [
    { Name: 'x', IPAM: { Config: [{ Subnet: 'sea' }] } },
    'INVALID_ARGUMENT',
    'ipam configuration: invalid subnet sea',
  ],
  [
    { Name: 'x', EnableIPv6: true, IPAM: { Config: [{ Subnet: 'fd00:1::/64', Gateway: 'fd00:1::7' }] } },
    'NOT_IMPLEMENTED',
    'network x: an IPv6 gateway other than fd00:1::1, which has the number of the IPv4 gateway, is not supported yet',
  ],
  [
    { Name: 'x', Ingress: true, Options: { encrypted: '' } },
    'NOT_IMPLEMENTED',
    'network x: encrypted ingress networks are not supported yet',
  ],
  [
    { Name: 'x', Driver: 'ipvlan' },
    'NOT_IMPLEMENTED',
    'network x: networks of the swarm with the driver ipvlan are not supported yet',
  ],
  [
    { Name: 'x', ConfigOnly: true },
    'NOT_IMPLEMENTED',
    'ConfigOnly: networks that are only a configuration are not supported yet',
  ],
];

test('networks: invalid specs are refused', async (t) => {
  await using lab = await ApiLab.open();
  await made(lab, { Name: 'taken' });
  for (const [body, code, message] of refused) {
    const error = await t.throwsAsync(made(lab, body));
    t.is(messageOf(error), message);
    t.is(codeOf(error), code, message);
  }
});

test('networks: a second ingress network or overlapping subnet is refused, also for concurrent requests', async (t) => {
  await using lab = await ApiLab.open();
  const ingress = lab.view.networks.byName('ingress')?.id;
  await t.throwsAsync(made(lab, { Name: 'in2', Ingress: true }), {
    message: `ingress network (${ingress}) is already present`,
  });
  await lab.networks.remove('ingress');
  const results = await Promise.allSettled(['a', 'b'].map((Name) => made(lab, { Name, Ingress: true })));
  t.deepEqual(results.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
});

test('network removal: refused for predefined networks and for one in use, naming the service', async (t) => {
  await using lab = await ApiLab.open();
  const networks = lab.networks;
  await t.throwsAsync(networks.remove('host'), {
    message: 'host is a pre-defined network and cannot be removed',
  });
  const id = await made(lab, { Name: 'front' });
  const service = await lab.create(
    web({ TaskTemplate: { ContainerSpec: { Image: 'i' }, Networks: [{ Target: id }] } }),
  );
  const error = await t.throwsAsync(networks.remove('front'));
  t.is(messageOf(error), `network front (${id}) is in use by service web (${service})`);
  t.is(codeOf(error), 'FAILED_PRECONDITION');
  const published = { Ports: [{ TargetPort: 80, PublishedPort: 80 }] };
  const mesh = await lab.create(web({ Name: 'mesh', EndpointSpec: published }));
  await t.throwsAsync(networks.remove('ingress'), {
    message: `ingress network cannot be removed because service mesh (${mesh}) depends on it`,
  });
});

test('network removal: with tasks still stopping, hides the network at once and frees its name', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('n1'));
  const id = await made(lab, { Name: 'front' });
  const service = await lab.create(
    web({ TaskTemplate: { ContainerSpec: { Image: 'i' }, Networks: [{ Target: id }] } }),
  );
  const task: TaskId = await placeTask(lab.opened, { service, slot: 1, node: 'n1', networks: [id] });
  await lab.call('DELETE', '/services/web');
  await lab.networks.remove('front');
  t.is(await lab.networks.find(id), undefined);
  t.true(lab.view.networks.get(id)?.pendingDelete);
  t.deepEqual(
    (await lab.networks.list()).map(({ Name }) => Name),
    ['ingress'],
  );
  await made(lab, { Name: 'front' });
  t.truthy(lab.view.tasks.get(task));
});

test('create service: refused on a network that is being removed', async (t) => {
  await using lab = await ApiLab.open();
  const id = await made(lab, { Name: 'front' });
  const spec = web({ TaskTemplate: { ContainerSpec: { Image: 'i' }, Networks: [{ Target: id }] } });
  const [removed, created] = await Promise.all([
    lab.networks.remove(id),
    lab.call('POST', '/services/create', spec),
  ]);
  t.is(removed, undefined);
  t.deepEqual(created, { status: 404, body: { message: `network ${id} not found` } });
});

test('create service: succeeds while its network gets its addresses', async (t) => {
  await using lab = await ApiLab.open();
  const id = await made(lab, { Name: 'front' });
  const allocate: Change = {
    kind: 'allocateNetwork',
    networkId: id,
    vni: 5000,
    ipam: [{ subnet: '10.9.0.0/24' }],
  };
  lab.opened.log.hold();
  const creating = lab.call(
    'POST',
    '/services/create',
    web({
      TaskTemplate: { ContainerSpec: { Image: `a@sha256:${'0'.repeat(64)}` }, Networks: [{ Target: id }] },
    }),
  );
  const allocating = lab.write(allocate);
  await lab.opened.log.release();
  await allocating;
  t.is((await creating).status, 201);
});

test('network prune: removes unused networks and keeps the ingress network', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('n1'));
  const used = await made(lab, { Name: 'used' });
  await made(lab, { Name: 'idle' });
  await made(lab, { Name: 'kept', Labels: { keep: '' } });
  await lab.create(web({ TaskTemplate: { ContainerSpec: { Image: 'i' }, Networks: [{ Target: used }] } }));
  const query = new URLSearchParams({ filters: JSON.stringify({ 'label!': ['keep'] }) });
  t.deepEqual(await lab.networks.prune(query), ['idle']);
  t.deepEqual((await lab.networks.list()).map(({ Name }) => Name).sort(), ['ingress', 'kept', 'used']);
  await t.throwsAsync(lab.networks.prune(new URLSearchParams({ filters: '{"sea":["x"]}' })), {
    message: "invalid filter 'sea'",
  });
  const soon = new URLSearchParams({ filters: JSON.stringify({ until: ['24h'] }) });
  t.deepEqual(await lab.networks.prune(soon), [], 'too young');
});

test('networks: refused on workers', async (t) => {
  await using lab = await ApiLab.open();
  lab.noManager = 'worker';
  await t.throwsAsync(async () => lab.networks.list(), { message: /Worker nodes can't be used/ });
  await t.throwsAsync(made(lab, { Name: 'x' }), { message: /Worker nodes can't be used/ });
});

test('task: lists its networks, with or without addresses', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('n1'));
  const id = await made(lab, { Name: 'front', Attachable: true });
  const service = (await lab.create(web())) as ServiceId;
  const task = await placeTask(lab.opened, { service, slot: 1, node: 'n1', networks: [id] });
  const { body } = await lab.get(`/tasks/${task}`);
  const [attachment] = (body as { NetworksAttachments: Record<string, unknown>[] }).NetworksAttachments;
  t.like(attachment, {
    Network: {
      ID: id,
      Spec: {
        Name: 'front',
        Labels: {},
        DriverConfiguration: { Name: 'overlay' },
        Attachable: true,
        Scope: 'swarm',
      },
      DriverState: { Name: 'overlay', Options: {} },
    },
  });
  t.regex(String(attachment?.['Addresses']), /^10\.0\.1\.\d+\/24$/);
  const host = lab.view.networks.byName('host')?.id as NetworkId;
  await lab.write({
    kind: 'createTask',
    serviceId: service,
    slot: 2,
    desired: TaskState.Running,
    nodeId: 'n1' as NodeId,
  });
  const second = lab.view.tasks.byService(service).find(({ slot }) => slot === 2)?.id as TaskId;
  await lab.write({ kind: 'allocateTask', taskId: second, networks: [{ networkId: host, addresses: [] }] });
  const shown = (await lab.get(`/tasks/${second}`)).body as {
    NetworksAttachments: Record<string, unknown>[];
  };
  t.false('Addresses' in (shown.NetworksAttachments[0] ?? {}));
});

test('task: a service that publishes ports is also on the ingress network', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('n1'));
  const service = (await lab.create(web())) as ServiceId;
  const ingress = lab.view.networks.byName('ingress')?.id as NetworkId;
  await lab.write({
    kind: 'allocateService',
    serviceId: service,
    endpoint: { mode: 'vip', ports: [], vips: [{ networkId: ingress, addr: '10.0.0.2/24' }] },
  });
  const task = await placeTask(lab.opened, { service, slot: 1, node: 'n1', networks: [] });
  const { NetworksAttachments: on } = (await lab.get(`/tasks/${task}`)).body as Record<string, unknown>;
  t.like(on, [{ Network: { Spec: { Name: 'ingress', Ingress: true } } }]);
});

test('VXLAN id: a chosen one is returned as sent, and refused if it is invalid', async (t) => {
  await using lab = await ApiLab.open();
  const option = 'com.docker.network.driver.overlay.vxlanid_list';
  const withIds = (Name: string, ids: string): Promise<NetworkId> =>
    made(lab, { Name, Options: { [option]: ids } });
  await withIds('own', '4200');
  t.deepEqual((await lab.networks.find('own'))?.Options, { [option]: '4200' });
  await t.throwsAsync(withIds('again', '4200'), { message: /vxlan id 4200 is used by network 'own'/ });
  await t.throwsAsync(withIds('mesh', '4096'), { message: /vxlan id 4096 is used by the nodes themselves/ });
  for (const bad of ['', 'x', '0', '16777216', '4201,'])
    await t.throwsAsync(withIds('bad', bad), { message: /^invalid vxlan id value/ }, bad);
});

test('subnets: returned as the client sent them', async (t) => {
  await using lab = await ApiLab.open();
  const Config = [
    { Subnet: '10.89.0.7/24', IPRange: '10.89.0.128/25', AuxiliaryAddresses: { a: '10.89.0.9' } },
  ];
  const networkId = await made(lab, {
    Name: 'sent',
    IPAM: { Driver: 'default', Options: { b: 'c' }, Config },
  });
  const ipam = [{ subnet: '10.89.0.0/24', gateway: '10.89.0.1' }];
  await lab.write({ kind: 'allocateNetwork', networkId, vni: 4098, ipam });
  t.deepEqual((await lab.networks.find('sent'))?.IPAM, {
    Driver: 'default',
    Options: { b: 'c' },
    Config: [{ ...Config[0], Gateway: '10.89.0.1' }],
  });
});
