import test from 'ava';
import type { ProjectView } from '#proto/api/projects.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import { callerOf } from '#test/support/routes.ts';
import { ApiLab } from '../api/lab.ts';
import { file, secretReference } from '../deployments/api/stack-lab.ts';
import { ANN, BOB, ProjectLab, spec } from './lab.ts';

const BOTH = callerOf('cy', { shop: 'deployer', blog: 'deployer' });

test('owner: a new object belongs to its stack, else to the project of its caller', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ANN, spec('web'));
  await lab.create(ANN, spec('cart_web', { stack: 'cart' }));
  await lab.create(BOTH, spec('cart_db', { stack: 'cart' }));
  await lab.create(ADMINISTRATOR, spec('cart_cache', { stack: 'cart' }));
  await lab.create({ ...BOTH, project: 'blog' }, spec('feed'));
  await lab.create(ADMINISTRATOR, spec('proxy'));
  t.deepEqual(
    ['web', 'cart_web', 'cart_db', 'cart_cache', 'feed', 'proxy'].map((name) =>
      lab.projectOf('service', name),
    ),
    ['shop', 'shop', 'shop', 'shop', 'blog', 'default'],
  );
  t.regex(
    await lab.refusedService(BOTH, spec('other')),
    /^400 you may deploy in the projects shop, blog: .*--project/,
  );
  t.regex(
    await lab.refusedService({ ...ANN, project: 'blog' }, spec('other')),
    /^403 .*lacks the right "deploy"/,
  );
});

test('owner: no label moves an object, and none takes a stack of others', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ADMINISTRATOR, spec('old_web', { stack: 'old' }));
  await lab.create(BOB, spec('news_web', { stack: 'news' }));
  await lab.create(ANN, spec('cart_web', { stack: 'cart' }));
  for (const stack of ['old', 'news', 'news_eu']) {
    t.regex(
      await lab.refusedService(ANN, spec('web', { stack })),
      /^409 the name \w+ is not available for a stack/,
    );
    t.regex(await lab.refusal(ANN, 'POST', lab.updateOf('cart_web'), spec('cart_web', { stack })), /^409 /);
    t.regex(await lab.refusal(ANN, 'POST', `/shoal/stacks/${stack}/plan`, { Services: [] }), /^409 /);
  }
  t.regex(await lab.refusedService(ANN, spec('news_db')), /^409 the name news_db is not available/);
  await lab.must(ANN, 'POST', lab.updateOf('cart_web'), spec('cart_web'));
  t.is(lab.projectOf('service', 'cart_web'), 'shop');
});

test('owner: one-off tasks and rotated secrets stay in their project, whichever caller makes them', async (t) => {
  await using lab = await ProjectLab.open();
  const { ID: SecretID } = await lab.must(ANN, 'POST', '/secrets/create', file('key', 'one'));
  await lab.create(ANN, spec('web', { container: { Secrets: [{ ...secretReference('key'), SecretID }] } }));
  for (const caller of [ANN, BOTH, ADMINISTRATOR]) {
    await lab.must(caller, 'POST', '/secrets/key/rotate', file('key', caller.name));
    for (const { spec: version } of lab.view.secrets.all())
      t.is(lab.projectOf('secret', version.name), 'shop');
    const { ID } = await lab.must(caller, 'POST', '/shoal/services/web/run', { Args: ['true'] });
    t.is((await lab.call(ANN, 'GET', `/services/${ID}`)).status, 200);
  }
});

test('owner: the row of a removed object is deleted with a later one', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ANN, spec('one'));
  await lab.must(ANN, 'DELETE', '/services/one');
  const { ID } = await lab.create(ANN, spec('two'));
  t.deepEqual(
    [...lab.view.owners.all()].map(({ id }) => id),
    [`service/${ID}`],
  );
});

test('a project that is created with a stack deploys it, rolls it back, and deploys no other', async (t) => {
  await using lab = await ProjectLab.open();
  const ci = callerOf('ci', { pay: 'deployer' });
  await lab.must(ADMINISTRATOR, 'POST', '/shoal/projects', {
    Name: 'pay',
    Stacks: ['pay'],
    Exceptions: ['managers'],
  });
  const version = (key: string) => ({
    Services: [
      spec('pay_web', {
        volume: 'pay_data',
        container: { Secrets: [secretReference('pay_key')] },
        task: { Networks: [{ Target: 'pay_net' }] },
      }),
    ],
    Networks: [{ Name: 'pay_net' }],
    Secrets: [file('pay_key', key)],
  });
  lab.api.caller = ci;
  t.deepEqual([await lab.deploy(version('one'), 'pay'), await lab.deploy(version('two'), 'pay')], [1, 2]);
  await lab.must(ci, 'POST', '/shoal/stacks/pay/rollback?dry-run=1');
  t.like(await lab.must(ci, 'POST', '/shoal/stacks/pay/rollback'), { Restores: 1, Deployment: 3 });
  await lab.create(BOB, spec('news_web', { stack: 'news' }));
  for (const stack of ['news', 'free'])
    t.is(
      await lab.refusal(ci, 'POST', `/shoal/stacks/${stack}/deployments`, {
        Services: [spec(`${stack}_db`)],
      }),
      `403 project pay may deploy only the stacks that it was given. An administrator can give it another: shoal project update pay --stack ${stack}`,
    );
});

test('a deployment creates a new stack with its networks and secrets in the project', async (t) => {
  await using lab = await ProjectLab.open();
  lab.api.caller = ANN;
  const web = spec('cart_web', {
    container: { Secrets: [secretReference('cart_key')] },
    task: { Networks: [{ Target: 'cart_net' }] },
  });
  await lab.deploy(
    { Services: [web], Networks: [{ Name: 'cart_net' }], Secrets: [file('cart_key', 'x')] },
    'cart',
  );
  t.like(await lab.must<ProjectView>(ANN, 'GET', '/shoal/projects/shop'), {
    Stacks: ['cart'],
    Services: ['cart_web'],
    Networks: ['cart_net'],
    Secrets: ['cart_key'],
    Usage: { Replicas: 1 },
  });
});

test('update: moves an existing stack with its volumes, and tells what deployers cannot change', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ADMINISTRATOR, spec('old_web', { stack: 'old', volume: 'old_data', port: 8080 }));
  await lab.create(ADMINISTRATOR, spec('old_db', { stack: 'old', volume: 'tables' }));
  const [warning, other] = await lab.change('shop', { Stacks: ['old'] });
  t.regex(warning ?? '', /^service old_db is read-only for deployers: .*the volume tables/);
  t.is(other, undefined);
  t.is(projectOfName(lab.view, 'volume', 'old_data'), 'shop');
  await lab.must(
    ANN,
    'POST',
    lab.updateOf('old_web'),
    spec('old_web', { stack: 'old', port: 8080, replicas: 2 }),
  );
  t.deepEqual(await lab.change('shop', { Volumes: ['tables'] }), []);
  await lab.change('default', { Stacks: ['old'] });
  t.is(await lab.refusal(ANN, 'GET', '/services/old_web'), '404 service old_web not found');
});

test('create and update: refuse bad input and overlaps, and change nothing', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.change('blog', { Hosts: ['*.Blog.example'], Ports: ['9000-9099/tcp'], Stacks: ['news'] });
  t.like(lab.view.projects.get('blog'), { hosts: ['*.blog.example'], ports: ['9000-9099'] });
  const accessPort = {
    id: 'port',
    isEnabled: true,
    port: 2443,
    hosts: ['Cluster.example'],
    source: 'authority',
  } as const;
  lab.store.write([{ kind: 'putAccessPort', accessPort: { ...accessPort, root: '', key: '' } }]);
  const cases: [object, RegExp][] = [
    [{ Name: 'A b' }, /^400 invalid project name/],
    [{ Ports: ['2443/tcp'] }, /^409 the managers serve logins and the console at 2443/],
    [{ Hosts: ['cluster.example'] }, /^409 the managers serve logins/],
    [{ Name: 'default' }, /^409 project default already exists/],
    [{ Ports: ['9050'] }, /^409 9050 overlaps 9000-9099 of project blog/],
    [{ Ports: ['0'] }, /^400 invalid port/],
    [{ Ports: ['30001'] }, /^400 .*all projects share/],
    [{ Hosts: ['a.blog.example'] }, /^409 .* of project blog/],
    [{ Hosts: ['http://x'] }, /^400 invalid host/],
    [{ Exceptions: ['root'] }, /^400 invalid exception/],
    [{ Stacks: ['news_eu'] }, /^409 .*move both stacks together/],
    [{ Volumes: ['news_data'] }, /^400 .*move that stack/],
    [{ Stacks: ['free'], Services: ['none'] }, /^404 service none not found/],
    [{ Remove: { Ports: ['80'] } }, /^400 project pay does not have 80/],
  ];
  for (const [body, expected] of cases)
    t.regex(await lab.refusal(ADMINISTRATOR, 'POST', '/shoal/projects', { Name: 'pay', ...body }), expected);
});

test('rm: waits for the objects and members of a project, and leaves nothing of it', async (t) => {
  await using lab = await ProjectLab.open();
  const remove = () => lab.refusal(ADMINISTRATOR, 'DELETE', '/shoal/projects/shop');
  lab.api.caller = ANN;
  await lab.deploy({ Services: [spec('cart_web')] }, 'cart');
  lab.store.write([{ kind: 'putUser', user: { id: 'ann', rights: ANN.rights } }]);
  t.regex(await remove(), /still has service cart_web/);
  await lab.must(ANN, 'DELETE', '/services/cart_web');
  await lab.settle();
  t.regex(await remove(), /still has user ann/);
  lab.store.write([{ kind: 'delete', table: 'user', id: 'ann' }]);
  lab.store.write([{ kind: 'putVolume', volume: { id: 'cart_data', users: [], copies: [], outcomes: [] } }]);
  t.regex(await remove(), /record of the removed volume cart_data: wait a minute/);
  lab.store.write([{ kind: 'delete', table: 'volume', id: 'cart_data' }]);
  await lab.must(ADMINISTRATOR, 'DELETE', '/shoal/projects/shop');
  t.deepEqual([lab.view.owners.size, lab.view.deployments.size], [0, 0]);
  t.regex(await lab.refusedService(ANN, spec('web')), /^403 project shop does not exist/);
});

test('the caller of a request is the author of its revision', async (t) => {
  await using lab = await ApiLab.open();
  await lab.call('POST', '/shoal/projects', { Name: 'shop', Exceptions: ['managers'] });
  await lab.create(spec('proxy'));
  lab.caller = ANN;
  await lab.create(spec('web'));
  t.deepEqual(Array.from(lab.view.revisions.all(), ({ author }) => author).sort(), ['administrator', 'ann']);
});

test('update: tells what a quota means for the services that exist, and refuses memory without a unit', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ANN, spec('web', { replicas: 3 }));
  const [above, unlimited, other] = await lab.change('shop', { Replicas: 2, MemoryBytes: 2 ** 30 });
  t.regex(above ?? '', /^project shop has 3 replicas, more than its quota of 2 replicas/);
  t.regex(unlimited ?? '', /^the quota of memory does not count web: /);
  t.is(other, undefined);
  await t.throwsAsync(lab.change('shop', { MemoryBytes: 16 }), { message: /Give a unit/ });
  t.deepEqual(await lab.change('shop', { Replicas: 3, MemoryBytes: 0 }), []);
});
