import test from 'ava';
import { putFirstStarts } from '#manager/orchestrator/first-starts/records.ts';
import type { DeploymentRequest, NamedJson, StackPlanView } from '#proto/api/stacks.ts';
import { unacceptedOf } from '#proto/text/plans/dangers.ts';
import { isActive } from '#scheduler/slots.ts';
import {
  configReference,
  file,
  publishing,
  StackLab,
  secretReference,
  service,
  volume,
} from './stack-lab.ts';

function writer(name: string, source = 'shop_data', more = {}, mount = {}): NamedJson {
  return service(name, { container: { Mounts: [{ ...volume(source, 'shop'), ...mount }] }, ...more });
}

function replicas(Replicas: number): object {
  return { Mode: { Replicated: { Replicas } } };
}

function routed(labels: Record<string, string>): NamedJson {
  const all = Object.entries({ host: 'shop.test', port: '80', ...labels });
  return service('web', {
    Labels: Object.fromEntries(all.map(([key, value]) => [`shoal.http.${key}`, value])),
  });
}

function publicDatabase(clients: string, more = {}): NamedJson {
  const Labels = { 'shoal.network.allow-from': clients, ...more };
  return service('db', { ...publishing(5432, 5432), Labels });
}

function specsOf({ view }: StackLab): unknown {
  return [...view.services.all()].map(({ spec }) => spec);
}

const [DB, WEB] = [writer('db'), service('web')];
const OFFICE = '192.0.2.0/24';
const LOGIN = { 'login.host': 'shop.test', 'login.port': '80', 'login.path': '/login' };
const CACHE = {
  VolumeOptions: { Labels: { 'shoal.volume.follow': 'false', 'com.docker.stack.namespace': 'shop' } },
};

const CHANGES: readonly (readonly [string, NamedJson[], NamedJson[], string?])[] = [
  ['a second replica of a database', [DB], [writer('db', 'shop_data', replicas(2))], 'second-writer:db'],
  [
    'a second replica with the label',
    [DB],
    [writer('db', 'shop_data', { ...replicas(2), Labels: { 'shoal.accept': 'second-writer' } })],
  ],
  ['a third replica', [writer('db', 'shop_data', replicas(2))], [writer('db', 'shop_data', replicas(3))]],
  ['a second service on a volume', [DB], [DB, writer('worker')]],
  ['a renamed volume', [DB], [writer('db', 'shop_other')], 'data-left:db'],
  ['a moved volume', [DB], [writer('db', 'shop_data', {}, { Target: '/other' })], 'data-left:db'],
  ['a renamed cache', [writer('db', 'shop_a', {}, CACHE)], [writer('db', 'shop_b', {}, CACHE)]],
  ['a forgotten database', [DB, WEB], [WEB], 'removal:db'],
  [
    'a forgotten database with a reader',
    [DB, writer('copy', 'shop_data', {}, { ReadOnly: true })],
    [writer('copy', 'shop_data', {}, { ReadOnly: true })],
    'removal:db',
  ],
  ['a renamed database', [DB], [writer('postgres')]],
  ['a removed service without data', [DB, WEB], [DB]],
  ["a database's port", [WEB], [WEB, service('db', publishing(15_432, 5432))], 'database-port:db'],
  [
    "a database's port that stays",
    [service('db', publishing(5432, 5432))],
    [service('db', { ...publishing(5432, 5432), ...replicas(2) })],
  ],
  ["a database's port for the office", [WEB], [WEB, publicDatabase(OFFICE)]],
  ["a database's port for all addresses", [WEB], [WEB, publicDatabase('web, ::/0')], 'database-port:db'],
  [
    "a database's port whose rule only records",
    [publicDatabase(OFFICE)],
    [publicDatabase(OFFICE, { 'shoal.network.enforce': 'false' })],
    'database-port:db',
  ],
  [
    "a database's port that loses its rule",
    [publicDatabase(OFFICE)],
    [service('db', publishing(5432, 5432))],
    'database-port:db',
  ],
  ["a web server's port", [DB], [DB, service('web', publishing(5432, 80))]],
  ['a lost allowlist', [routed({ allow: OFFICE })], [routed({})], 'open-route:web'],
  [
    'a longer path without the allowlist',
    [routed({ allow: OFFICE })],
    [routed({ allow: OFFICE, ...LOGIN })],
    'open-route:web',
  ],
  [
    'a longer path with the allowlist',
    [routed({ allow: OFFICE })],
    [routed({ allow: OFFICE, ...LOGIN, 'login.allow': OFFICE })],
  ],
  [
    'a removed path that had an allowlist',
    [routed({ ...LOGIN, 'login.allow': OFFICE })],
    [routed({})],
    'open-route:web',
  ],
];

for (const [what, before, Services, danger] of CHANGES)
  test(`dangers: ${what} ${danger ? `needs --accept ${danger}` : 'is none'}`, async (t) => {
    await using lab = await StackLab.open();
    await lab.deploy({ Services: before });
    const specs = specsOf(lab);
    if (danger !== undefined) {
      const refusal = await lab.submit({
        Services,
        Accept: ['old-data:db', danger.replace(/:.*/, ':other')],
      });
      t.regex(JSON.stringify(refusal.body), new RegExp(`with --accept ${danger}\\\\n`));
      await lab.settle();
      t.deepEqual(specsOf(lab), specs);
    }
    t.is((await lab.submit({ Services, Accept: danger ? [danger] : [] })).status, 201);
  });

test('dangers: data whose first start was cut short is deployed only if that is accepted', async (t) => {
  await using lab = await StackLab.open();
  const Services = [writer('db', 'shop_data', { Labels: { 'shoal.lifecycle': 'compose' } })];
  await lab.deploy({ Services });
  await lab.api.call('DELETE', '/services/shop_db');
  await lab.settle();
  const firstStart = { state: 'killed', taskIds: [], service: 'shop_db', stack: 'shop' } as const;
  lab.store.write(putFirstStarts(lab.view, [[{ name: 'shop_data' }, firstStart]]));
  const { Dangers, Problems } = await lab.plan({ Services });
  t.deepEqual([unacceptedOf(Dangers), Problems], [['unfinished-start:db'], []]);
  t.regex(JSON.stringify((await lab.submit({ Services })).body), /shoal volume reset shop_data/);
  await lab.deploy({ Services, Accept: ['unfinished-start:db'] });
  t.is(lab.view.volumes.get('shop_data')?.firstStart?.state, 'finished');
});

test('dangers: an unknown one cannot be accepted', async (t) => {
  await using lab = await StackLab.open();
  for (const wrong of ['all', 'removal', 'removal:', 'remove:db'])
    t.regex(
      JSON.stringify((await lab.submit({ Services: [DB], Accept: [wrong] })).body),
      /expected DANGER:NAME/,
    );
});

test('dangers: a second stack that writes to the same directory has one', async (t) => {
  await using lab = await StackLab.open();
  const stack = (name: string, ReadOnly = false): DeploymentRequest => ({
    Services: [
      service(`${name}_db`, {
        container: { Mounts: [{ Type: 'bind', Source: '/srv/db', Target: '/db', ReadOnly }] },
      }),
    ],
  });
  await lab.deploy(stack('shop'));
  const dangers = async (isReadOnly: boolean) =>
    unacceptedOf((await lab.plan(stack('staging', isReadOnly), 'staging')).Dangers);
  t.deepEqual([await dangers(false), await dangers(true)], [['second-writer:db'], []]);
});

test('dangers: a rollback does not return to a database from before its upgrade', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  const upgraded = writer('db18', 'shop_data18');
  for (const Services of [[DB, upgraded], [upgraded]]) await lab.deploy({ Services });
  const rollBack = (query = '') => lab.api.call('POST', `/shoal/stacks/shop/rollback?${query}`);
  t.regex(JSON.stringify((await rollBack()).body), /--accept old-data:db/);
  t.is(lab.view.services.byName('shop_db'), undefined);
  await rollBack('accept=old-data:db');
  await lab.settle();
  t.truthy(lab.view.services.byName('shop_db'));
});

test('dangers: a stack that leaves its volumes keeps a rotated secret until that is accepted', async (t) => {
  await using lab = await StackLab.open();
  const container = { Mounts: [volume('shop_data', 'shop')], Secrets: [secretReference('shop_key')] };
  await lab.deploy({ Services: [service('db', { container })], Secrets: [file('shop_key', 'first')] });
  await lab.api.call('POST', '/secrets/shop_key/rotate', file('', 'only here'));
  t.regex(
    JSON.stringify((await lab.api.call('DELETE', '/shoal/stacks/shop')).body),
    /--accept rotated-value:key/,
  );
  t.true(lab.contents('secret').includes('shop_key=only here'));
  await lab.api.call('DELETE', '/shoal/stacks/shop?accept=rotated-value:key');
  t.deepEqual(lab.contents('secret'), []);
});

test("dangers: Docker's clients get a second writer only with the label, also by way of 0 replicas", async (t) => {
  await using lab = await StackLab.open();
  await lab.api.call('POST', '/services/create', DB);
  const scale = async (count: number, Labels = {}): Promise<string> => {
    const { version } = lab.view.services.byName('shop_db')!;
    const spec = { ...DB, ...replicas(count), Labels };
    const { status, body } = await lab.api.call('POST', `/services/shop_db/update?version=${version}`, spec);
    return status < 300 ? 'done' : JSON.stringify(body);
  };
  const REFUSAL = /2 replicas of shop_db would write to shop_data.*shoal.accept=second-writer/;
  t.regex(await scale(2), REFUSAL);
  t.is(await scale(0), 'done');
  t.regex(await scale(2), REFUSAL);
  t.is(await scale(2, { 'shoal.accept': 'second-writer' }), 'done');
  for (const count of [3, 0, 3]) t.is(await scale(count), 'done');
});

for (const [first, dangers] of [
  [1, ['second-writer:db']],
  [2, []],
] as const)
  test(`dangers: a new service with 2 replicas, on a volume that ${first} had written to`, async (t) => {
    await using lab = await StackLab.open();
    await lab.deploy({
      Services: [
        WEB,
        writer('db', 'shop_data', { ...replicas(first), Labels: { 'shoal.names': 'compose' } }),
      ],
    });
    await lab.deploy({ Services: [WEB] });
    const plan = await lab.plan({ Services: [WEB, writer('db', 'shop_data', replicas(2))] });
    t.deepEqual(unacceptedOf(plan.Dangers), dangers);
  });

test('dangers: a new service with 2 replicas, on a volume whose first start nobody has seen', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [WEB, writer('db', 'shop_data', { Labels: { 'shoal.names': 'compose' } })] });
  await lab.deploy({ Services: [WEB] });
  lab.store.write(putFirstStarts(lab.view, [[{ name: 'shop_data' }, { state: 'finished', taskIds: [] }]]));
  const plan = await lab.plan({ Services: [WEB, writer('db', 'shop_data', replicas(2))] });
  t.deepEqual(unacceptedOf(plan.Dangers), ['second-writer:db']);
});

async function dangersOfRollback(lab: StackLab): Promise<string[]> {
  const { body } = await lab.api.call('POST', '/shoal/stacks/shop/rollback?dry-run=1');
  return unacceptedOf((body as StackPlanView).Dangers);
}

test("dangers: a rollback brings today's replicas to a volume", async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [DB] });
  await lab.deploy({ Services: [service('db', { ...replicas(2) })] });
  t.deepEqual(await dangersOfRollback(lab), ['old-data:db', 'second-writer:db']);
});

test('dangers: a rollback discards the writes to a bound file', async (t) => {
  await using lab = await StackLab.open();
  for (const Writable of [false, true]) {
    const Origin = { Mode: 0o644, Writable };
    const container = { Configs: [{ ...configReference('shop_conf'), Origin }], Env: [`W=${Writable}`] };
    await lab.deploy({ Services: [service('app', { container })], Configs: [file('shop_conf', 'a')] });
  }
  t.deepEqual(await dangersOfRollback(lab), []);
  const task = lab.view.tasks.byService(lab.view.services.byName('shop_app')!.id).find(isActive)!;
  lab.store.write([
    {
      kind: 'setTaskStatus',
      taskId: task.id,
      status: { ...task.status, startedAtMs: 1, hasWrittenFiles: true },
    },
  ]);
  t.deepEqual(await dangersOfRollback(lab), ['data-left:app']);
});
