import test from 'ava';
import { revokedVersions } from '#manager/migrations/006-revoked-versions.ts';
import { putSecretOrConfig, REVOKED, withoutLabel } from '#manager/orchestrator/secret-versions.ts';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { configReference, file, StackLab, secretReference, service } from './stack-lab.ts';

type Kind = 'secret' | 'config';

function stack(text: string, release = 1, kind: Kind = 'secret'): DeploymentRequest {
  const Env = [`RELEASE=${release}`];
  const files = [file('shop_key', text)];
  return kind === 'secret'
    ? {
        Services: [service('web', { container: { Env, Secrets: [secretReference('shop_key')] } })],
        Secrets: files,
      }
    : {
        Services: [service('web', { container: { Env, Configs: [configReference('shop_key')] } })],
        Configs: files,
      };
}

async function rotate(lab: StackLab, text: string, kind: Kind = 'secret'): Promise<void> {
  await lab.api.call('POST', `/${kind}s/shop_key/rotate`, file('', text));
  await lab.settle();
}

/** Returns `NAME=DATA` of the version that a service uses. */
function used({ view }: StackLab, kind: Kind = 'secret', name = 'shop_web'): string {
  const [reference] = view.services.byName(name)?.spec.task.container[`${kind}s`] ?? [];
  const { spec } = view[`${kind}s`].get(reference!.id)!;
  return `${spec.name}=${Buffer.from(spec.data).toString()}`;
}

async function dangers(lab: StackLab, request: DeploymentRequest): Promise<string> {
  return (await lab.plan(request)).Dangers.map(formatProblem).join('\n');
}

for (const kind of ['secret', 'config'] as const)
  test(`rotation: an unchanged file never puts the old ${kind} back, and a changed one is deployed`, async (t) => {
    await using lab = await StackLab.open();
    await lab.deploy(stack('leaked', 1, kind));
    await rotate(lab, 'fresh', kind);
    const plan = await lab.plan(stack('leaked', 1, kind));
    t.true(plan.Unchanged);
    t.regex(String(plan.Warnings), /s\.key: the \w+ keeps its rotated value/);
    for (const release of [2, 3, 4, 5, 6]) await lab.deploy(stack('leaked', release, kind));
    t.is(used(lab, kind), 'shop_key=fresh');
    t.regex(await dangers(lab, stack('next', 6, kind)), /rotate", is replaced by that of the files/);
    await lab.deploy(stack('next', 6, kind));
    t.is(used(lab, kind), 'shop_key=next');
    t.regex(await dangers(lab, stack('leaked', 6, kind)), /rotate" has replaced/);
    await lab.deploy(stack('leaked', 6, kind));
    t.is(used(lab, kind), 'shop_key=leaked');
  });

test('rotation: a file that has followed one rotation does not undo the next', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack('a'));
  await rotate(lab, 'b');
  t.like(await lab.plan(stack('b')), { Unchanged: true, Warnings: [] });
  await rotate(lab, 'c');
  await lab.deploy(stack('b', 2));
  t.is(used(lab), 'shop_key=c');
});

test('rotation: a file that changes to the content of an earlier deployment is deployed', async (t) => {
  await using lab = await StackLab.open();
  for (const text of ['a', 'b', 'a']) await lab.deploy(stack(text));
  await rotate(lab, 'c');
  await lab.deploy(stack('b'));
  t.is(used(lab), 'shop_key=b');
});

test('rotation: a rollback keeps it, and is itself no rotation', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  const rollBack = async (query: string) => {
    const { body } = await lab.api.call('POST', `/shoal/stacks/shop/rollback?${query}`);
    await lab.settle();
    return JSON.stringify(body);
  };
  await lab.deploy(stack('a'));
  await rotate(lab, 'b');
  const second = await lab.deploy(stack('a', 2));
  await lab.deploy(stack('a', 3));
  await rollBack(`deployment=${second}`);
  await lab.deploy(stack('a', 4));
  t.is(used(lab), 'shop_key=b');
  await rollBack('deployment=1');
  t.is(used(lab), 'shop_key=b');
  await lab.deploy(stack('c', 4));
  await rollBack(`deployment=${second}`);
  await lab.deploy(stack('c', 4));
  t.is(used(lab), 'shop_key=c');
});

test('rotation: without the previous version to compare with, the plan names the danger', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack('a'));
  await rotate(lab, 'b');
  await lab.deploy(stack('a', 2));
  t.is((await lab.api.call('DELETE', '/secrets/shop_key.1')).status, 204);
  t.regex(await dangers(lab, stack('a', 2)), /^secrets\.key: the value that was set outside a deployment/);
});

test('rotation: the first deployment of a stack of docker stack deploy keeps it', async (t) => {
  await using lab = await StackLab.open();
  await lab.api.call('POST', '/secrets/create', {
    ...file('shop_key', 'a'),
    Labels: { [STACK_LABEL]: 'shop' },
  });
  await lab.settle();
  t.is(await dangers(lab, stack('other')), '');
  await rotate(lab, 'b');
  await lab.deploy(stack('a'));
  t.is(used(lab), 'shop_key=b');
});

test('rotation: is refused during a deployment of the stack', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack('a'));
  await lab.submit(stack('a', 2));
  const { status, body } = await lab.api.call('POST', '/secrets/shop_key/rotate', file('', 'b'));
  t.is(status, 409);
  t.regex(JSON.stringify(body), /shoal stack wait shop/);
});

test('rotation: a scheduled job gets the new version, another job keeps the old one, and neither runs', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  const job = { container: { Secrets: [secretReference('shop_key')] }, Mode: { ReplicatedJob: {} } };
  const Services = [
    service('dump', { ...job, Labels: { 'shoal.schedule': '@daily' } }),
    service('seed', job),
  ];
  await lab.deploy({ ...stack('a'), Services });
  await rotate(lab, 'b');
  t.deepEqual(
    [used(lab, 'secret', 'shop_dump'), used(lab, 'secret', 'shop_seed')],
    ['shop_key=b', 'shop_key.1=a'],
  );
  t.deepEqual(
    Services.map(({ Name }) => lab.view.services.byName(Name)?.tasksMade),
    [0, 1],
  );
});

test('rotation: reaches a service that a partial deployment has left on an earlier version', async (t) => {
  await using lab = await StackLab.open();
  const worker = service('worker', { container: { Secrets: [secretReference('shop_key')] } });
  await lab.deploy({ ...stack('a'), Services: [...stack('a').Services, worker] });
  await lab.deploy({ ...stack('b'), KeepOthers: true });
  t.regex(used(lab, 'secret', 'shop_worker'), /=a$/);
  await rotate(lab, 'c');
  t.deepEqual([used(lab), used(lab, 'secret', 'shop_worker')], ['shop_key=c', 'shop_key=c']);
});

test('rotation: an outdated file is a danger, also after the rotated value was deployed from the file', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack('leaked'));
  await rotate(lab, 'fresh');
  await lab.deploy(stack('fresh', 2));
  t.regex(await dangers(lab, stack('leaked', 3)), /a value that "shoal secret rotate" has replaced/);
});

test('rotation: a migration revokes what release 0.6.0 has rotated away, but not what a file has replaced', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  await lab.deploy(stack('leaked'));
  await rotate(lab, 'fresh');
  await lab.deploy(stack('fresh', 2));
  await lab.deploy(stack('next', 3));
  for (const { id, spec } of lab.view.secrets.all())
    lab.store.write([putSecretOrConfig('secret', id, withoutLabel(spec, REVOKED))]);
  const converted = () =>
    [...revokedVersions.rows(lab.view)].flatMap(
      (row) => revokedVersions.convert(row, lab.view)?.changes ?? [],
    );
  t.is(converted().length, 1);
  lab.store.write(converted());
  t.deepEqual(converted(), []);
  await lab.api.call('POST', '/shoal/stacks/shop/rollback?deployment=1');
  await lab.settle();
  t.is(used(lab), 'shop_key=fresh');
});

test("rotation: a service's own rollback keeps it, too", async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  for (const release of [1, 2]) await lab.deploy(stack('leaked', release));
  await rotate(lab, 'fresh');
  t.is((await lab.api.call('POST', '/shoal/services/shop_web/rollback?revision=1')).status, 200);
  t.deepEqual(lab.view.services.byName('shop_web')?.spec.task.container.env, ['RELEASE=1']);
  t.is(used(lab), 'shop_key=fresh');
});
