import test from 'ava';
import type { DeploymentRequest, StackPlanView } from '#proto/api/stacks.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { callerOf } from '#test/support/routes.ts';
import { ANN, BOB, ProjectLab } from '../../projects/lab.ts';
import { file, secretReference, service } from './stack-lab.ts';

const Preview = { Name: 'x', Of: 'shop' };
const OWN = { OwnSecrets: ['shop-x_pay'] };
const PLAN = '/shoal/stacks/shop-x/plan';

/** Ann deploys production with a file, an empty file and an external secret, and rotates two of them. */
async function withProduction(): Promise<ProjectLab> {
  const lab = await ProjectLab.open();
  await lab.must(ANN, 'POST', '/secrets/create', file('smtp', 'external'));
  const container = { Secrets: ['shop_key', 'shop_empty', 'smtp'].map(secretReference) };
  const Secrets = [file('shop_key', 'live\n'), file('shop_empty', '{{""}}')];
  await lab.deploy({ Services: [service('web', { container })], Secrets });
  for (const name of ['shop_key', 'smtp']) {
    await lab.must(ANN, 'POST', `/secrets/${name}/rotate`, { Data: btoa(`rotated ${name}`) });
    await lab.settle();
  }
  return lab;
}

function previewWith(value: string, more: Partial<DeploymentRequest> = {}): DeploymentRequest {
  const container = { Secrets: [secretReference('shop-x_pay')] };
  return {
    Services: [service('shop-x_web', { container })],
    Secrets: [file('shop-x_pay', value)],
    Preview,
    ...more,
  };
}

function previewUsing(reference: object): DeploymentRequest {
  return { Services: [service('shop-x_web', { container: { Secrets: [reference] } })], Preview };
}

async function problemsOf(lab: ProjectLab, caller: Caller, request: DeploymentRequest): Promise<string[]> {
  return (await lab.must<StackPlanView>(caller, 'POST', PLAN, request)).Problems.map(
    ({ Message }) => Message,
  );
}

test('preview: each value of production is refused under any name, unless the secret is shared', async (t) => {
  await using lab = await withProduction();
  for (const caller of [ANN, ADMINISTRATOR])
    for (const value of ['live\n', 'live', 'live\r\n', 'external\n', 'rotated shop_key', 'rotated smtp']) {
      const request = previewWith(value, { OwnSecrets: ['shop-x_pay'], SharedSecrets: ['other'] });
      t.regex(
        await lab.refusal(caller, 'POST', '/shoal/stacks/shop-x/deployments', request),
        /secrets\.pay: a preview cannot have the value .*compose\.preview\.yaml.*x-shoal-shared-secrets: \[pay\]/,
        value,
      );
    }
  for (const value of ['test', '{{""}}'])
    t.deepEqual(await problemsOf(lab, ADMINISTRATOR, previewWith(value)), []);
  await lab.deploy(previewWith('live', { SharedSecrets: ['pay'] }), 'shop-x');
  t.true(lab.contents('secret').includes('shop-x_pay=live'));
});

test('preview: its external secrets, variables and rotated values are compared, too', async (t) => {
  await using lab = await withProduction();
  await lab.must(ANN, 'POST', '/secrets/create', file('shop.preview.mail', 'rotated smtp'));
  const external = previewUsing(secretReference('shop.preview.mail'));
  t.regex((await problemsOf(lab, ANN, external)).join(), /secret rotate shop\.preview\.mail .*\[mail\]/);
  t.deepEqual(await problemsOf(lab, ANN, { ...external, SharedSecrets: ['mail'] }), []);

  const variable = previewWith(
    'live',
    previewUsing({ SecretName: 'shop-x_pay', Environment: { Name: 'PAY' } }),
  );
  t.regex((await problemsOf(lab, ANN, variable)).join(), /\[PAY\]/);
  t.deepEqual(await problemsOf(lab, ANN, { ...variable, SharedSecrets: ['PAY'] }), []);

  await lab.deploy(previewWith('test', OWN), 'shop-x');
  await lab.must(ANN, 'POST', '/secrets/shop-x_pay/rotate', { Data: btoa('live') });
  await lab.settle();
  t.regex((await problemsOf(lab, ANN, previewWith('test'))).join(), /cannot have the value/);
});

test("preview: who may not read production's secrets gets the same plan for a right and a wrong guess", async (t) => {
  await using lab = await withProduction();
  for (const caller of [BOB, callerOf('eve', { blog: 'deployer', shop: 'viewer' })])
    for (const declared of [{}, { OwnSecrets: ['shop-x_pay'] }, { SharedSecrets: ['pay'] }]) {
      const planOf = (guess: string): Promise<StackPlanView> =>
        lab.must(caller, 'POST', PLAN, previewWith(guess, declared));
      const right = await planOf('live');
      t.deepEqual(right, await planOf('evil'));
      t.is(right.Problems.length, Object.keys(declared).length === 0 ? 1 : 0);
    }
});

test('preview: production is found under any name, and other previews are not production', async (t) => {
  await using lab = await withProduction();
  await lab.must(ANN, 'POST', '/secrets/create', file('other.preview.mail', 'test'));
  await lab.deploy(previewWith('test', OWN), 'shop-x');
  const container = { Secrets: [secretReference('pay-x_key')] };
  const ofPay = (value: string): DeploymentRequest => ({
    Services: [service('pay-x_web', { container })],
    Secrets: [file('pay-x_key', value)],
    Preview: { Name: 'x', Of: 'pay' },
  });
  const path = '/shoal/stacks/pay-x';
  for (const caller of [ADMINISTRATOR, { ...callerOf('eva', { '*': 'deployer' }), project: 'blog' }]) {
    t.regex(await lab.refusal(caller, 'POST', `${path}/deployments`, ofPay('live')), /the secret shop_key/);
    t.deepEqual((await lab.must<StackPlanView>(caller, 'POST', `${path}/plan`, ofPay('test'))).Problems, []);
  }
  t.regex(await lab.refusal(BOB, 'POST', `${path}/deployments`, ofPay('live')), /may not read/);
});

test('preview: who may not read some project declares each secret, although no stack exists', async (t) => {
  await using lab = await ProjectLab.open();
  t.regex((await problemsOf(lab, BOB, previewWith('test'))).join(), /may not read/);
  t.deepEqual(await problemsOf(lab, BOB, previewWith('test', OWN)), []);
});
