import test from 'ava';
import { guardedStore } from '#manager/projects/guard.ts';
import type { Change } from '#manager/store/changes.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Cluster, Service } from '#proto/types/objects.ts';
import { callerOf } from '#test/support/routes.ts';
import { file, secretReference } from '../deployments/api/stack-lab.ts';
import { ANN, BOB, ProjectLab, routed, spec } from './lab.ts';

const BIND = { Mounts: [{ Type: 'bind', Source: '/srv', Target: '/srv' }] };

test('fields: are judged in creations, deployments, plans and rollbacks', async (t) => {
  await using lab = await ProjectLab.open();
  const bad = spec('cart_web', { stack: 'cart', container: BIND });
  const planned = { Requests: [{ Method: 'POST', Path: '/services/create', Body: JSON.stringify(bad) }] };
  const refusal = /^403 .*a bind mount of \/srv.*shoal project update shop --allow bind=\/srv$/;
  t.regex(await lab.refusedService(ANN, bad), refusal);
  t.regex(await lab.refusal(ANN, 'POST', '/shoal/plan', planned), refusal);
  for (const path of ['plan', 'deployments'])
    t.regex(await lab.refusal(ANN, 'POST', `/shoal/stacks/cart/${path}`, { Services: [bad] }), refusal);
  await lab.change('shop', { Exceptions: ['bind=/srv'] });
  lab.api.caller = ANN;
  await lab.deploy({ Services: [bad] }, 'cart');
  await lab.deploy({ Services: [spec('cart_web')] }, 'cart');
  await lab.change('shop', { Remove: { Exceptions: ['bind=/srv'] } });
  for (const path of [
    `${lab.updateOf('cart_web')}&rollback=previous`,
    '/shoal/stacks/cart/rollback',
    '/shoal/stacks/cart/rollback?dry-run=1',
  ])
    t.regex(await lab.refusal(ANN, 'POST', path, {}), refusal);
});

test('a service that an administrator has given more rights is read-only for its project', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('shop', { Stacks: ['cart'] });
  const { ID: SecretID } = await lab.must(ANN, 'POST', '/secrets/create', file('key', 'one'));
  const container = { ...BIND, Secrets: [{ ...secretReference('key'), SecretID }] };
  await lab.create(ADMINISTRATOR, spec('cart_web', { stack: 'cart', container }));
  const requests: [string, string, object?][] = [
    ['POST', lab.updateOf('cart_web'), spec('cart_web', { stack: 'cart' })],
    ['POST', '/shoal/services/cart_web/run', { Args: ['sh'] }],
    ['POST', '/secrets/key/rotate', file('key', 'two')],
    ['POST', '/shoal/stacks/cart/deployments', { Services: [spec('cart_other')] }],
    ['DELETE', '/services/cart_web'],
  ];
  for (const request of requests) t.regex(await lab.refusal(ANN, ...request), /^403 .*a bind mount of \/srv/);
});

test('an abort does not bring back what an administrator has taken from a service', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('shop', { Stacks: ['cart'] });
  await lab.create(ADMINISTRATOR, spec('cart_web', { stack: 'cart', container: BIND }));
  const old = lab.view.services.byName('cart_web') as Service;
  await lab.submit({ Services: [spec('cart_web')], Accept: ['data-left:web'] }, 'cart');
  await lab.must(ADMINISTRATOR, 'POST', lab.updateOf('cart_web'), spec('cart_web', { stack: 'cart' }));
  const { id: deploymentId, status } = lab.view.deployments.first() as Deployment;
  const changed = [
    { name: 'cart_web', serviceId: old.id, action: 'update', atMs: 0, before: old.spec },
  ] as const;
  lab.store.write([{ kind: 'setDeploymentStatus', deploymentId, status: { ...status, changed } }]);
  t.regex(
    await lab.refusal(ANN, 'POST', '/shoal/stacks/cart/abort'),
    /^403 .*as it was.*a bind mount of \/srv/,
  );
  const replacing = { Services: [spec('cart_web', { replicas: 2 })], Replace: true };
  t.regex(await lab.refusal(ANN, 'POST', '/shoal/stacks/cart/deployments', replacing), /^403 .*as it was/);
  await lab.must(ADMINISTRATOR, 'POST', '/shoal/stacks/cart/abort');
});

test('volumes: a name that a node reports with mount options cannot be taken', async (t) => {
  await using lab = await ProjectLab.open();
  const copies = [{ nodeId: lab.api.manager.nodeId, folder: { hasDriver: true }, asides: [] }];
  lab.store.write([{ kind: 'putVolume', volume: { id: 'nfs', users: [], copies, outcomes: [] } }]);
  t.regex(await lab.refusedService(ANN, spec('web', { volume: 'nfs' })), /^403 .*the volume nfs/);
  await lab.change('shop', { Volumes: ['nfs'] });
  await lab.create(ANN, spec('web', { volume: 'nfs' }));
});

test('volumes: data that a node has set aside stays in the project of its volume', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(BOB, spec('db', { volume: 'posts' }));
  for (const volume of ['posts.aside-1', 'plain.aside-2'])
    t.regex(await lab.refusedService(ANN, spec('web', { volume })), /^403 .*which the project does not have/);
  await lab.create(BOB, spec('rescue', { volume: 'posts.aside-1' }));
});

test("a member's spec stays confined when an administrator restores or runs it", async (t) => {
  await using lab = await ProjectLab.open();
  lab.api.caller = ANN;
  await lab.deploy({ Services: [spec('cart_web'), spec('cart_db')] }, 'cart');
  await lab.deploy({ Services: [spec('cart_db')] }, 'cart');
  t.is(lab.view.services.byName('cart_web'), undefined);
  await lab.must(ADMINISTRATOR, 'POST', '/shoal/stacks/cart/rollback?deployment=1');
  await lab.must(ADMINISTRATOR, 'POST', '/shoal/services/cart_db/run', { Args: ['true'] });
  t.deepEqual(
    lab.view.services.byPrefix('cart_').map(({ isConfined }) => isConfined),
    [true, true, true],
  );
});

test('references: stay within a project, also for a member of both', async (t) => {
  await using lab = await ProjectLab.open();
  const both = { ...callerOf('cy', { shop: 'deployer', blog: 'deployer' }), project: 'shop' };
  const { ID: SecretID } = await lab.must(
    BOB,
    'POST',
    '/secrets/create',
    file('users', `a:$2y$05$${'a'.repeat(53)}`),
  );
  await lab.must(BOB, 'POST', '/networks/create', { Name: 'inner' });
  await lab.create(BOB, routed('auth', 'auth.example'));
  await lab.create(BOB, spec('db', { volume: 'posts' }));
  const specs = [
    spec('web', { container: { Secrets: [{ ...secretReference('users'), SecretID }] } }),
    spec('web', { task: { Networks: [{ Target: 'inner' }] } }),
    spec('web', { volume: 'posts' }),
    spec('web', { volume: '{{"posts"}}' }),
    spec('web', { volume: 'po{{if true}}sts{{end}}' }),
    spec('web', { labels: { 'shoal.depends-on': 'db' } }),
    spec('cart_web', { stack: 'cart', labels: { 'shoal.depends-on': 'db' } }),
    routed('web', 'web.example', { 'shoal.http.basic-auth': 'users' }),
    routed('web', 'web.example', { 'shoal.http.forward-auth': 'auth' }),
  ];
  for (const each of specs) {
    t.regex(await lab.refusedService(both, each), /^403 service \w+: not allowed in project shop/);
    t.regex(await lab.refusedService(ANN, each), /^40[034] /);
  }
});

test('references: a name that the labels of another project wait for cannot be taken', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(BOB, spec('news_web', { stack: 'news', labels: { 'shoal.depends-on': 'db' } }));
  t.regex(await lab.refusedService(ANN, spec('db')), /^409 the name db is not available/);
  await lab.create(BOB, spec('news_db', { stack: 'news' }));
  await lab.create(ANN, spec('db'));
});

test("references: the secrets of the swarm's settings are closed to the default project, too", async (t) => {
  await using lab = await ProjectLab.open();
  const dan = callerOf('dan', { default: 'deployer' });
  await lab.change('default', { Exceptions: ['managers'] });
  const { ID: SecretID } = await lab.must(ADMINISTRATOR, 'POST', '/secrets/create', file('restic', 'x'));
  const cluster = lab.view.cluster as Cluster;
  const labels = { 'shoal.backup.password-secret': 'restic' };
  lab.store.write([{ kind: 'putCluster', cluster: { ...cluster, spec: { ...cluster.spec, labels } } }]);
  const container = { Secrets: [{ ...secretReference('restic'), SecretID }] };
  t.regex(await lab.refusedService(dan, spec('web', { container })), /^403 .*the secret restic/);
  t.regex(
    await lab.refusal(dan, 'POST', '/secrets/restic/rotate', file('restic', 'y')),
    /^403 .*the swarm's settings/,
  );
  t.regex(await lab.refusal(dan, 'DELETE', '/networks/ingress'), /^403 .*an ingress network/);
});

test('volumes: a free name is claimed, and a template needs the name of a stack', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ADMINISTRATOR, spec('db', { volume: 'rows-{{.Task.Slot}}' }));
  await lab.create(ANN, spec('web', { volume: 'files' }));
  await lab.create(ANN, spec('cart_db', { stack: 'cart', volume: '{{.Service.Name}}-{{.Task.Slot}}' }));
  await lab.must(ANN, 'POST', '/shoal/services/cart_db/run', { Args: ['true'] });
  t.deepEqual(
    ['files', 'cart_db-7'].map((name) => projectOfName(lab.view, 'volume', name)),
    ['shop', 'shop'],
  );
  for (const volume of ['files', 'cart_x', 'rows-9', 'mine-{{.Task.Slot}}', 'cart_{{.Task.Slot}}'])
    t.regex(await lab.refusedService(BOB, spec('feed', { volume })), /^403 .*the volume/);
});

test('volumes: operations reach only those of the project, and no removed one', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(BOB, spec('db', { volume: 'posts' }));
  lab.store.write([{ kind: 'putVolume', volume: { id: 'posts', users: [], copies: [], outcomes: [] } }]);
  for (const operation of ['move', 'backup', 'reset', 'cancel'])
    t.is(await lab.refusal(ANN, 'POST', `/shoal/volumes/posts/${operation}`), '404 volume posts not found');
  t.is(await lab.refusal(ANN, 'DELETE', '/shoal/volumes/posts'), '404 volume posts not found');
  const restore = (id: string, from: string) => {
    const operation = {
      id: 1,
      kind: 'restore',
      step: 'download',
      nodeId: 'n' as never,
      stamp: { uid: 'u', generation: 1 },
      reason: '',
      startedAtMs: 0,
      stepAtMs: 0,
      restoreFrom: { volume: from },
    } as const;
    return { kind: 'putVolume', volume: { id, users: [], copies: [], outcomes: [], operation } } as const;
  };
  const write = (caller: typeof ANN, id: string, from: string) =>
    guardedStore(lab.store, { caller, action: 'deploy' }, new Mutex()).update({
      changes: [restore(id, from)],
    });
  await t.throwsAsync(write(ANN, 'mine', 'posts'), { code: 'NOT_FOUND' });
  await t.throwsAsync(write(ANN, 'mine', 'removed'), { code: 'NOT_FOUND' });
  await t.throwsAsync(write(BOB, 'copy', 'posts'), { message: /name the backup by an id/ });
});

test('tables outside projects are refused, whatever route would write them', async (t) => {
  await using lab = await ProjectLab.open();
  const store = guardedStore(lab.store, { caller: ANN, action: 'deploy' }, new Mutex());
  const changes: Change[] = [
    { kind: 'putUser', user: { id: 'ann', rights: ADMINISTRATOR.rights } },
    { kind: 'putOwner', owner: { id: 'stack/news', project: 'shop' } },
    { kind: 'delete', table: 'project', id: 'blog' },
    { kind: 'delete', table: 'node', id: 'local-manager' },
  ];
  for (const change of changes)
    await t.throwsAsync(store.update({ changes: [change] }), { code: 'FORBIDDEN' });
});

test('networks: a shared one is used, but not removed or pruned, by the other project', async (t) => {
  await using lab = await ProjectLab.open();
  const subnet = { IPAM: { Config: [{ Subnet: '10.77.0.0/24' }] } };
  await lab.must(BOB, 'POST', '/networks/create', { Name: 'inner', ...subnet });
  await lab.settle();
  t.regex(
    await lab.refusal(ANN, 'POST', '/networks/create', { Name: 'own', ...subnet }),
    /^409 the subnet of network own is in use outside/,
  );
  await lab.change('shop', { Exceptions: ['network=inner'] });
  t.deepEqual(await lab.must<object>(ANN, 'POST', '/networks/prune'), { NetworksDeleted: null });
  t.regex(
    await lab.refusal(ANN, 'DELETE', '/networks/inner'),
    /^403 network inner belongs to another project/,
  );
  await lab.create(ANN, spec('cart_web', { stack: 'cart', task: { Networks: [{ Target: 'inner' }] } }));
  lab.api.caller = BOB;
  await lab.settle();
  const { Services } = await lab.api.networks.usersOf(lab.view.networks.byName('inner')?.id ?? '', true);
  t.is(Services, undefined);
  t.regex(await lab.refusal(BOB, 'DELETE', '/networks/inner'), /network inner is in use outside the project/);
  t.deepEqual(await lab.must<object>(BOB, 'POST', '/networks/prune'), { NetworksDeleted: null });
});

test('ports: need a grant outside the dynamic range', async (t) => {
  await using lab = await ProjectLab.open();
  t.regex(
    await lab.refusedService(ANN, spec('web', { port: 8080 })),
    /^403 .*shoal project update shop --port '8080\/tcp'$/,
  );
  await lab.change('shop', { Ports: ['8080/tcp'] });
  await lab.create(ANN, spec('web', { port: 8080 }));
  await lab.create(ANN, spec('api', { port: 30_001 }));
  t.regex(await lab.refusedService(BOB, spec('feed', { port: 8080 })), /^403 /);
  t.regex(
    await lab.refusedService(BOB, spec('feed', { port: 30_001 })),
    /^409 service feed: port 30001\/tcp is in use outside the project/,
  );
});

test('hosts: free ones can be taken; wildcards, and those of others, cannot', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('blog', { Hosts: ['*.blog.example'] });
  await lab.create(ADMINISTRATOR, routed('proxy', '*.admin.example'));
  await lab.create(BOB, routed('feed', 'feed.example'));
  await lab.create(BOB, routed('pages', '*.blog.example'));
  for (const host of ['feed.example', 'a.blog.example', 'a.admin.example', '*.shop.example'])
    t.regex(
      await lab.refusedService(ANN, routed('web', host, { 'shoal.http.path': '/a' })),
      /^403 .*--domain/,
    );
  await lab.create(ANN, routed('web', 'shop.example'));
  await lab.create(ANN, routed('api', 'shop.example', { 'shoal.http.path': '/api' }));
});

test('quota: counts replicas and limits, also of requests that arrive together', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('shop', { Replicas: 3 });
  const answers = await Promise.all(
    ['a', 'b'].map((name) => lab.call(ANN, 'POST', '/services/create', spec(name, { replicas: 2 }))),
  );
  t.deepEqual(
    answers.map(({ status }) => status),
    [201, 403],
  );
  const scaling = { 'shoal.autoscale.max': '9', 'shoal.autoscale.connections': '10/s' };
  t.regex(
    await lab.refusedService(ANN, spec('c', { labels: scaling })),
    /^403 project shop would have 11 replicas, and its quota is 3 replicas/,
  );
  await lab.change('shop', { Replicas: 0, MemoryBytes: 100 * 2 ** 20, NanoCPUs: 1e9 });
  const limited = (mib: number, NanoCPUs: number) =>
    spec('c', { replicas: 2, task: { Resources: { Limits: { MemoryBytes: mib * 2 ** 20, NanoCPUs } } } });
  t.regex(await lab.refusedService(ANN, spec('c')), /^403 service c needs a limit/);
  t.regex(await lab.refusedService(ANN, limited(51, 5e8)), /102 MiB of memory.*--memory/);
  t.regex(await lab.refusedService(ANN, limited(50, 6e8)), /1.2 CPUs.*--cpus/);
  await lab.create(ANN, limited(50, 5e8));
  await lab.change('shop', { Replicas: 1 });
  await lab.must(ANN, 'POST', lab.updateOf('a'), spec('a', { replicas: 1 }));
});

test('quota: a deployment counts before its services exist, and may exchange replicas', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('shop', { Replicas: 3 });
  const stack = (web: number, db: number) => ({
    Observe: 0,
    Services: [spec('cart_web', { replicas: web }), spec('cart_db', { replicas: db })],
  });
  await lab.must(ANN, 'POST', '/shoal/stacks/cart/deployments', stack(2, 1));
  t.regex(await lab.refusedService(ANN, spec('more')), /would have 4 replicas/);
  await lab.settle();
  t.regex(
    await lab.refusal(ANN, 'POST', '/shoal/stacks/cart/deployments', stack(2, 2)),
    /would have 4 replicas/,
  );
  await lab.must(ANN, 'POST', '/shoal/stacks/cart/deployments', stack(1, 2));
});

test("hosts and ports: those of the users' port are closed, whatever a project was given", async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('shop', { Hosts: ['*.corp.example'], Ports: ['2000-2999'] });
  const accessPort = {
    id: 'port',
    isEnabled: true,
    port: 2443,
    hosts: ['cluster.corp.example'],
    root: '',
    key: '',
  };
  lab.store.write([{ kind: 'putAccessPort', accessPort: { ...accessPort, source: 'authority' } }]);
  for (const each of [
    routed('web', 'cluster.corp.example'),
    routed('web', '*.corp.example'),
    spec('web', { port: 2443 }),
  ])
    t.regex(await lab.refusedService(ANN, each), /^40[09] .* in use (outside the project|by the managers)/);
});

test('loopback ports: need a grant, give no right to the public port, and a deployment leaves others out', async (t) => {
  await using lab = await ProjectLab.open();
  const label = 'shoal.ports.loopback';
  const local = (name: string, ...ports: number[]): ReturnType<typeof spec> =>
    spec(name, { labels: { [label]: ports.map((port) => `127.0.0.1:${port}:80`).join() } });
  t.regex(await lab.refusedService(ANN, local('db', 5432)), /^403 .*--port '5432\/tcp'$/);
  await lab.create(BOB, local('feed', 30_001));
  for (const taking of [local('web', 30_001), spec('web', { port: 30_001 })])
    t.regex(await lab.refusedService(ANN, taking), /^409 .*in use outside the project/);
  await lab.create({ ...ADMINISTRATOR, project: 'shop' }, local('given', 6000));
  t.regex(await lab.refusedService(ANN, spec('web', { port: 6000 })), /^403 /);
  lab.api.caller = ANN;
  const request = { Services: [local('cart_db', 5432, 6000, 30_001, 30_002)] };
  const { Warnings = [] } = await lab.plan(request, 'cart');
  t.deepEqual(
    Warnings.flatMap((warning) => /^\S+ is not published/.exec(warning) ?? []),
    ['127.0.0.1:5432/tcp is not published', '127.0.0.1:30001/tcp is not published'],
  );
  await lab.deploy(request, 'cart');
  t.is(lab.view.services.byName('cart_db')?.spec.labels?.[label], '127.0.0.1:6000:80,127.0.0.1:30002:80');
});
