import test from 'ava';
import { suspendingChanges } from '#manager/control/suspensions.ts';
import { expiryController } from '#manager/deployments/removal/controller.ts';
import { wholeCluster } from '#manager/leader/pending-work.ts';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import type { DeploymentRequest, StackRemovalView } from '#proto/api/stacks.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { file, publishing, StackLab, secretReference, service, volume } from './stack-lab.ts';

const DAY_MS = 86_400_000;
const DAY_NS = DAY_MS * 1e6;

function app(stack: string, more: Partial<DeploymentRequest> = {}): DeploymentRequest {
  const container = { Mounts: [volume(`${stack}_data`, stack)], Secrets: [secretReference(`${stack}_key`)] };
  return {
    Services: [service(`${stack}_db`, { container, task: { Networks: [{ Target: `${stack}_net` }] } })],
    Networks: [{ Name: `${stack}_net` }],
    Secrets: [file(`${stack}_key`, `key of ${stack}`)],
    ...more,
  };
}

async function removal(lab: StackLab, method: 'GET' | 'DELETE', stack: string, volumes = true) {
  const { body } = await lab.api.call(
    method,
    `/shoal/stacks/${stack}${method === 'GET' ? '/removal' : ''}?volumes=${volumes}`,
  );
  const { Objects, Kept } = body as StackRemovalView;
  return {
    gone: Objects.map(({ Name }) => Name),
    kept: Kept.map(({ Name, Reason }) => `${Name}: ${Reason}`),
  };
}

/** Runs the leader's controller for the ends of stacks, which a forecast leaves out. */
async function pass(lab: StackLab, afterMs = 0): Promise<void> {
  lab.store.nowMs += afterMs;
  lab.api.opened.clock.wallMs = () => lab.store.nowMs;
  for (let round = 0; round < 3; round++) {
    const context = {
      nowMs: lab.store.nowMs,
      scope: wholeCluster(lab.view),
      usage: await countedUsage(lab.view),
    };
    const { changes } = expiryController.plan(lab.store.draft(), context);
    if (changes.length > 0) lab.store.write(changes);
    await lab.settle();
  }
}

const names = (lab: StackLab): string[] =>
  [...lab.view.services.all()].flatMap(({ spec, pendingDelete }) => (pendingDelete ? [] : spec.name)).sort();

test('stack rm: takes what the stack has created, and leaves what others use or have made', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('old'), 'old');
  await removal(lab, 'DELETE', 'old', false);
  await lab.settle();
  const mounts = [
    volume('shop_data', 'shop'),
    { ...volume('old_data', 'shop'), Target: '/old' },
    { ...volume('shop_shared', 'shop'), Target: '/shared' },
  ];
  // Docker's commands may mount the volume of any stack.
  await lab.api.create(
    service('shop_db', { Labels: { [STACK_LABEL]: 'shop' }, container: { Mounts: mounts } }),
  );
  const shop = app('shop');
  await lab.deploy({
    ...shop,
    Services: [...shop.Services.slice(1), service('db', { container: { Mounts: mounts } })],
  });
  const user = service('blog_web', {
    container: { Mounts: [volume('shop_shared')], Secrets: [secretReference('shop_key')] },
  });
  await lab.deploy({ Services: [user], ExternalVolumes: ['shop_shared'] }, 'blog');
  const expected = {
    gone: ['shop_db', 'shop_net', 'shop_data'],
    kept: [
      'shop_key: it is in use outside the stack',
      'old_data: no record says that this stack has created it. To delete it: shoal volume rm old_data',
      'shop_shared: it is in use outside the stack',
    ],
  };
  t.deepEqual(await removal(lab, 'GET', 'shop'), expected);
  t.deepEqual(names(lab), ['blog_web', 'shop_db'], 'a plan changes nothing');
  t.deepEqual(
    (await removal(lab, 'GET', 'old')).gone,
    [],
    'the stack that has lost a volume cannot delete it',
  );
  t.deepEqual(await removal(lab, 'DELETE', 'shop'), expected);
  t.deepEqual(names(lab), ['blog_web']);
  t.deepEqual(lab.view.stacks.get('shop')?.removal, { volumes: ['shop_data'] });
  t.is((await lab.api.call('DELETE', '/shoal/stacks/none')).status, 404);
});

test('stack rm: the data that stays is still its own, and another stack gets it only as an external volume', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop_eu'), 'shop_eu');
  await removal(lab, 'DELETE', 'shop_eu', false);
  await lab.settle();
  const mounting = (owner?: string) => [
    service('web', { container: { Mounts: [volume('shop_eu_data', owner)] } }),
  ];
  t.regex(
    (await lab.problems({ Services: mounting('shop') })).join(),
    /volume shop_eu_data belongs to stack shop_eu/,
  );
  t.deepEqual(await lab.problems({ Services: mounting(), ExternalVolumes: ['shop_eu_data'] }), []);
  t.truthy(await lab.deploy(app('shop_eu'), 'shop_eu'), 'the stack itself may return');
});

test('expiry: each deployment renews it, also one without changes, and "never" ends it', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop', { Expires: DAY_NS }));
  await lab.deploy(app('kept', { Expires: DAY_NS }), 'kept');
  await lab.deploy(app('kept', { Expires: 0 }), 'kept');
  await pass(lab, DAY_MS - 60_000);
  t.is(await lab.deploy(app('shop')), undefined);
  await pass(lab, DAY_MS - 60_000);
  t.deepEqual(names(lab), ['kept_db', 'shop_db']);
  await pass(lab, 60_000);
  t.deepEqual(names(lab), ['kept_db']);
  t.deepEqual(lab.contents('secret'), ['kept_key=key of kept']);
  t.like(lab.view.volumes.get('shop_data')?.outcomes, [{ kind: 'remove', failures: 0 }]);
  t.is(lab.view.stacks.get('shop'), undefined);
});

test('expiry: restored managers suspend it until a deployment names one, or an operator resumes it', async (t) => {
  await using lab = await StackLab.open();
  for (const stack of ['shop', 'demo']) await lab.deploy(app(stack, { Expires: DAY_NS }), stack);
  lab.store.write(suspendingChanges(lab.view, lab.store.nowMs));
  await lab.deploy(app('shop'));
  await lab.deploy(app('demo', { Expires: DAY_NS }), 'demo');
  await pass(lab, 2 * DAY_MS);
  t.deepEqual(names(lab), ['shop_db']);
  await lab.api.call('POST', '/shoal/resume');
  await pass(lab, DAY_MS - 60_000);
  t.deepEqual(names(lab), ['shop_db']);
  await pass(lab, 60_000);
  t.deepEqual(names(lab), []);
});

test('stack rm: restored managers delete no volume until the removal is repeated', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop'));
  await removal(lab, 'DELETE', 'shop');
  lab.store.write(suspendingChanges(lab.view, lab.store.nowMs));
  await pass(lab, DAY_MS);
  t.truthy(lab.view.volumes.get('shop_data')?.data);
  await removal(lab, 'DELETE', 'shop');
  await pass(lab);
  t.is(lab.view.volumes.get('shop_data')?.data, undefined);
});

test('expiry: neither a running stack nor one that has left data can get it', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop'));
  t.regex(
    (await lab.problems(app('shop', { Expires: DAY_NS }))).join(),
    /only a new stack .* has service shop_db/,
  );
  await removal(lab, 'DELETE', 'shop', false);
  await lab.settle();
  t.regex(
    (await lab.problems(app('shop', { Expires: DAY_NS }))).join(),
    /only a new stack .* has volume shop_data/,
  );
});

test('expiry: does not pass to services that docker creates under the name of a removed stack', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop', { Expires: DAY_NS }));
  await lab.api.call('DELETE', '/services/shop_db');
  await pass(lab);
  await lab.api.call('POST', '/services/create', service('web', { Labels: { [STACK_LABEL]: 'shop' } }));
  await pass(lab, 2 * DAY_MS);
  t.deepEqual(names(lab), ['shop_web']);
});

test('stack rm: says that the expiry will delete the volumes that it leaves', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop', { Expires: DAY_NS }));
  const { kept } = await removal(lab, 'DELETE', 'shop', false);
  t.regex(kept.join(), /^shop_data: its data is DELETED when the stack expires.*--expires never/);
  await pass(lab, 2 * DAY_MS);
  t.is(lab.view.volumes.get('shop_data')?.data, undefined);
});

test('expiry: a deployment under the name of a removed stack expires only if it asks to', async (t) => {
  await using lab = await StackLab.open();
  for (const stack of ['shop', 'demo']) {
    await lab.deploy(app(stack, { Expires: DAY_NS }), stack);
    await removal(lab, 'DELETE', stack, false);
  }
  await pass(lab);
  await lab.deploy(app('shop'));
  await lab.deploy(app('demo', { Expires: DAY_NS }), 'demo');
  await pass(lab, 2 * DAY_MS);
  t.deepEqual(names(lab), ['shop_db']);
  t.truthy(lab.view.volumes.get('shop_data')?.data);
});

test('preview: the managers refuse each way to the objects of another stack, also for an administrator', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(app('shop'));
  const Preview = { Name: 'x', Of: 'shop' };
  const driver = {
    Labels: { [STACK_LABEL]: 'shop-x' },
    DriverConfig: { Options: { o: 'bind', device: '/srv' } },
  };
  const ways = {
    'the external volume shop_data': { container: { Mounts: [volume('shop_data', 'shop-x')] } },
    'the external volume {{"shop"}}_data': { container: { Mounts: [volume('{{"shop"}}_data', 'shop-x')] } },
    'the volume shop-x_v with a driver': {
      container: { Mounts: [{ ...volume('shop-x_v'), VolumeOptions: driver }] },
    },
    "the node's path /srv": {
      container: { Mounts: [{ Type: 'bind', Source: '/srv', Target: '/srv', ReadOnly: true }] },
    },
    'the secret shop_key': { container: { Secrets: [secretReference('shop_key')] } },
    'the network shop_net': { task: { Networks: [{ Target: 'shop_net' }] } },
    'published ports': publishing(8080),
    'the host shop.test': { Labels: { 'shoal.http.host': 'shop.test', 'shoal.http.port': '80' } },
    'a socket of the API': { Labels: { 'shoal.api': 'deployer' } },
    "the cloud's metadata": { Labels: { 'shoal.reach.metadata': 'true' } },
    'the namespaces of shop_db': { Labels: { [SERVICE_SETTINGS.joins.label]: 'shop_db' } },
    'true as task.container.privileged': { container: { Privileged: true } },
    'the capability SYS_ADMIN': { container: { CapabilityAdd: ['SYS_ADMIN'] } },
  };
  for (const [way, parts] of Object.entries(ways)) {
    const { Problems } = await lab.plan({ Services: [service('shop-x_web', parts)], Preview }, 'shop-x');
    t.true(
      Problems.some(({ Message }) => Message.startsWith(`a preview cannot have ${way}`)),
      `${way}: ${JSON.stringify(Problems)}`,
    );
  }
  await lab.deploy(app('shop-x', { Preview }), 'shop-x');
  t.like(lab.view.volumes.get('shop-x_data')?.labels, { 'shoal.backup.schedule': 'never' });
  t.regex((await lab.plan(app('shop-x'), 'shop-x')).Problems[0]?.Message ?? '', /is the preview "x" of shop/);
  t.regex((await lab.problems(app('shop', { Preview }))).join(), /expected the name shop-x/);
});
