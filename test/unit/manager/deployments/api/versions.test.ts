import test from 'ava';
import { withNetworksRestored } from '#manager/deployments/control/restored-networks.ts';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { seededRandom } from '#proto/base/random.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { configReference, file, StackLab, secretReference, service } from './stack-lab.ts';

/** A service with a certificate and its key. */
function tls(version: number, name = 'shop_key'): DeploymentRequest {
  return {
    Services: [
      service('web', {
        container: { Secrets: [secretReference(name)], Configs: [configReference('shop_cert')] },
      }),
    ],
    Secrets: [file(name, `key${version}`)],
    Configs: [file('shop_cert', `cert${version}`)],
  };
}

function networkNames({ view }: StackLab): string[] {
  return [...view.networks.all()].map(({ spec }) => spec.name).filter((name) => name.startsWith('shop_'));
}

test('versions: changed files reach a service in one transition, and take over their names on success', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(tls(1));
  await lab.submit(tls(2));
  t.deepEqual(lab.contents('secret'), ['shop_key.1=key2', 'shop_key=key1']);
  await lab.settle();
  t.deepEqual(lab.contents('secret'), ['shop_key.2=key1', 'shop_key=key2']);
  t.deepEqual(lab.contents('config'), ['shop_cert.2=cert1', 'shop_cert=cert2']);
  t.is(lab.view.services.byName('shop_web')?.tasksMade, 2);
  t.is(await lab.deploy(tls(2)), undefined);
});

test('versions: equal content finds its version again; those of three earlier deployments stay, with the label of the stack', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(tls(1));
  const first = lab.view.secrets.byName('shop_key')?.id;
  for (const version of [2, 1]) await lab.deploy(tls(version));
  t.is(lab.view.secrets.byName('shop_key')?.id, first);
  for (const version of [3, 4, 5, 6]) await lab.deploy(tls(version));
  t.deepEqual(
    lab
      .contents('secret')
      .map((each) => each.split('=')[1])
      .sort(),
    ['key3', 'key4', 'key5', 'key6'],
  );
  await lab.api.call('DELETE', '/services/shop_web');
  const { body } = await lab.api.get(
    `/secrets?filters=${JSON.stringify({ label: [`${STACK_LABEL}=shop`] })}`,
  );
  for (const { ID } of body as { ID: string }[])
    t.is((await lab.api.call('DELETE', `/secrets/${ID}`)).status, 204);
  t.deepEqual(lab.contents('secret'), []);
});

test('versions: a rotation keeps those of earlier deployments', async (t) => {
  await using lab = await StackLab.open();
  for (const version of [1, 2]) await lab.deploy(tls(version));
  for (const text of ['a', 'b', 'c', 'd']) {
    t.is((await lab.api.call('POST', '/secrets/shop_key/rotate', file('', text))).status, 200);
    await lab.settle();
  }
  t.deepEqual(
    lab
      .contents('secret')
      .map((each) => each.split('=')[1])
      .sort(),
    ['b', 'c', 'd', 'key1', 'key2'],
  );
});

/** A rotation leaves jobs alone, so the deployment that is restored has two versions of one secret. */
test('versions: after rotations, a rollback gives the newest version to a job that had kept its first one', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  const container = { Secrets: [secretReference('shop_key')] };
  const Services = [
    service('web', { container }),
    service('job', { container, Mode: { ReplicatedJob: {} } }),
  ];
  await lab.deploy({ Services, Secrets: [file('shop_key', 'first')] });
  for (const text of ['a', 'b', 'c']) {
    await lab.api.call('POST', '/secrets/shop_key/rotate', file('', text));
    await lab.settle();
  }
  const refusal = await lab.api.call('POST', '/shoal/stacks/shop/rollback');
  t.regex(JSON.stringify(refusal.body), /undoes no scaling, maintenance or rotation/);
  t.is((await lab.api.call('POST', '/shoal/stacks/shop/rollback?deployment=1')).status, 200);
  await lab.settle();
  t.is(lab.contents('secret').at(-1), 'shop_key=c');
  const used = [...lab.view.services.all()].map(({ spec }) => spec.task.container.secrets?.[0]?.id);
  t.deepEqual(used, Array(2).fill(lab.view.secrets.byName('shop_key')?.id));
});

test('versions: a name of the greatest length has versions, too', async (t) => {
  await using lab = await StackLab.open();
  const name = `shop_${'k'.repeat(59)}`;
  for (const version of [1, 2]) await lab.deploy(tls(version, name));
  t.deepEqual(lab.contents('secret'), [`${name.slice(0, 62)}.2=key1`, `${name}=key2`]);
});

test('abort: removes the versions and networks that only this deployment needed', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(tls(1));
  await lab.submit({
    ...tls(2),
    Secrets: [file('shop_key', 'key2'), file('shop_new', 'new')],
    Networks: [{ Name: 'shop_back' }],
  });
  await lab.api.call('POST', '/shoal/stacks/shop/abort');
  await lab.settle();
  t.like(lab.view.deployments.byStack('shop').at(-1)?.status, { result: 'aborted' });
  t.deepEqual(
    [lab.contents('secret'), lab.contents('config'), networkNames(lab)],
    [['shop_key=key1'], ['shop_cert=cert1'], []],
  );
});

test('objects that leave the file lose their names or go, and a rollback can create the networks again', async (t) => {
  await using lab = await StackLab.open();
  const Networks = [{ Name: 'shop_back', Internal: true }];
  await lab.deploy({
    ...tls(1),
    Services: [service('web', { task: { Networks: [{ Target: 'shop_back' }] } })],
    Networks,
  });
  await lab.deploy({ Services: [service('web')] });
  t.deepEqual([lab.contents('secret'), networkNames(lab)], [['shop_key.1=key1'], []]);
  t.is(await lab.deploy({ Services: [service('web')] }), undefined);
  const draft = lab.store.draft();
  const { spec } = withNetworksRestored(draft, draft.deployments.byStack('shop')[0]!, {
    random: seededRandom(1),
    nowMs: 0,
  });
  const network = draft.networks.byName('shop_back');
  t.true(network?.spec.internal);
  t.deepEqual<unknown, unknown>(
    [spec.networks, spec.services[0]?.task.networks],
    [[network?.id], [{ target: network?.id }]],
  );
});
