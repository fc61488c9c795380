import test from 'ava';
import type { DeploymentRequest, StackBaseline } from '#proto/api/stacks.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { Answer } from '../../api/lab.ts';
import { publishing, StackLab, service } from './stack-lab.ts';

const OVERTAKEN = /deployment \d started after this command/;
const SCALING = { Mode: { Replicated: { Replicas: 2 } } };
const HOTFIX = { ...version(3).Services[0], Labels: { [STACK_LABEL]: 'shop' } };

function version(number: number, name = 'web'): DeploymentRequest {
  return { Services: [service(name, { container: { Env: [`VERSION=${number}`] } })] };
}

/** Returns the request of a command that starts now. The lab's store has a time of its own. */
async function start(lab: StackLab, request: DeploymentRequest): Promise<DeploymentRequest> {
  const { body } = await lab.api.call('GET', '/shoal/stacks/shop/baseline');
  return { ...request, Baseline: { ...(body as StackBaseline), StartedAt: lab.store.nowMs++ } };
}

async function deployedLab(): Promise<StackLab> {
  const lab = await StackLab.open();
  await lab.deploy(await start(lab, version(1)));
  return lab;
}

async function responseTo(lab: StackLab, request: DeploymentRequest): Promise<string> {
  return JSON.stringify((await lab.submit(request)).body);
}

async function update(lab: StackLab, change: object, query = ''): Promise<Answer> {
  const { Spec } = (await lab.api.call('GET', '/services/shop_web')).body as { Spec: object };
  const path = `/services/shop_web/update?version=${lab.view.services.byName('shop_web')?.version}${query}`;
  return await lab.api.call('POST', path, { ...Spec, ...change });
}

test('overtaken: the earlier command is refused while the later deployment runs, and afterwards', async (t) => {
  await using lab = await deployedLab();
  const slow = await start(lab, version(2));
  const fast = await start(lab, version(3));
  const [, response] = await Promise.all([lab.submit(fast), responseTo(lab, slow)]);
  t.regex(response, OVERTAKEN);
  await lab.settle();
  t.regex((await lab.problems(slow)).join(), OVERTAKEN);
  t.deepEqual(lab.view.services.byName('shop_web')?.spec.task.container.env, ['VERSION=3']);
  t.is(await lab.deploy(await start(lab, version(2))), 3);
});

test('overtaken: commands that arrive in order all run, also after one of an older client', async (t) => {
  await using lab = await deployedLab();
  const requests = [version(2), await start(lab, version(3)), await start(lab, version(4))];
  for (const [at, request] of requests.entries()) t.is(await lab.deploy(request), at + 2);
});

test('overtaken: not by the same files, by other services, or by a deployment that went back', async (t) => {
  await using lab = await deployedLab();
  const slow = await start(lab, { ...version(2), KeepOthers: true });
  await lab.submit(await start(lab, version(3)));
  await lab.api.call('POST', '/shoal/stacks/shop/abort');
  await lab.settle();
  await lab.submit(await start(lab, version(2)));
  await lab.submit(await start(lab, { ...version(1, 'db'), KeepOthers: true }));
  t.regex(await responseTo(lab, { ...slow, KeepOthers: false }), OVERTAKEN);
  t.is(await lab.deploy(slow), 5);
});

test('overtaken: by a rollback', async (t) => {
  await using lab = await deployedLab();
  await lab.deploy(version(2));
  const slow = await start(lab, version(3));
  await lab.api.call('POST', '/shoal/stacks/shop/rollback');
  t.regex(await responseTo(lab, slow), OVERTAKEN);
});

test('overtaken: by a direct update of a container, but not by scaling', async (t) => {
  await using lab = await deployedLab();
  const slow = await start(lab, version(2));
  t.is((await update(lab, SCALING)).status, 200);
  t.deepEqual(await lab.problems(slow), []);
  t.is((await update(lab, HOTFIX)).status, 200);
  t.regex(await responseTo(lab, slow), OVERTAKEN);
});

test('unfinished deployment: an update or rollback that it would undo is refused', async (t) => {
  await using lab = await deployedLab();
  await lab.deploy(version(2));
  await lab.submit(version(4));
  for (const query of ['', '&rollback=previous'])
    t.regex(JSON.stringify((await update(lab, HOTFIX, query)).body), /deployment 3, which would undo/);
  await lab.api.call('POST', '/shoal/stacks/shop/abort');
  t.is((await update(lab, HOTFIX)).status, 200);
  await lab.settle();
  t.deepEqual(lab.view.services.byName('shop_web')?.spec.task.container.env, ['VERSION=3']);
});

test('unfinished deployment: a change of replicas, labels or ports is refused, unless the deployment keeps it', async (t) => {
  await using lab = await deployedLab();
  await lab.submit({ Services: version(2).Services.map((each) => ({ ...each, ...SCALING })) });
  const changes = {
    replicas: { Mode: { Replicated: { Replicas: 3 } } },
    'label team': { Labels: { [STACK_LABEL]: 'shop', team: 'a' } },
    ports: publishing(8080),
  };
  for (const [lost, change] of Object.entries(changes))
    t.regex(JSON.stringify((await update(lab, change)).body), new RegExp(`would undo the change .*${lost}`));
  t.is((await update(lab, SCALING)).status, 200);
});

const CHANGES: Record<string, (lab: StackLab) => Promise<unknown>> = {
  'a deployment': (lab) => lab.deploy(version(5)),
  scaling: (lab) => update(lab, SCALING),
  'a stop': (lab) => lab.api.call('POST', '/shoal/services/shop_web/stop?force=1'),
};
for (const [what, change] of Object.entries(CHANGES))
  test(`stale plan: after ${what}, a deployment, a rollback and a removal are refused`, async (t) => {
    await using lab = await deployedLab();
    await lab.deploy(version(2));
    const { PlannedOn = '' } = await lab.plan(version(3));
    await change(lab);
    const answers = [
      await lab.submit({ ...version(3), PlannedOn }),
      await lab.api.call('POST', `/shoal/stacks/shop/rollback?deployment=1&planned-on=${PlannedOn}`),
      await lab.api.call('DELETE', `/shoal/stacks/shop?planned-on=${PlannedOn}`),
    ];
    t.deepEqual(
      answers.map(({ status }) => status),
      [409, 409, 409],
    );
  });

test('stale plan: not by the progress of a deployment that the plan has seen, or for a repeated request', async (t) => {
  await using lab = await deployedLab();
  await lab.submit(version(2));
  const { PlannedOn = '' } = await lab.plan(version(3));
  await lab.settle();
  const request = { ...version(3), PlannedOn, RequestID: 'once' };
  t.like(
    [await lab.submit(request), await lab.submit(request)],
    [{ status: 201 }, { body: { Deployment: 3 } }],
  );
});

test('stale plan: a restart is refused after a deployment, but may be repeated', async (t) => {
  await using lab = await deployedLab();
  const restart = (query: string) =>
    lab.api.call('POST', `/shoal/services/shop_web/restart?force=1&${query}`);
  const plan = async () =>
    `planned-on=${((await restart('dry-run=1')).body as { PlannedOn: string }).PlannedOn}`;
  const old = await plan();
  await lab.deploy(version(2));
  const fresh = await plan();
  t.like(
    [await restart(old), await restart(fresh), await restart(fresh)],
    [{ status: 409 }, { status: 200 }, { status: 200 }],
  );
});

test('unfinished deployment: the plan of the next one names what that undoes', async (t) => {
  await using lab = await deployedLab();
  const ahead = { Services: [...version(2).Services, service('db')] };
  await update(lab, SCALING);
  await lab.submit(ahead);
  const dangers = JSON.stringify((await lab.plan(version(1))).Dangers);
  t.regex(dangers, /then changes it back/);
  t.regex(dangers, /then removes it/);
  for (const request of [ahead, { ...version(3), KeepOthers: true }])
    t.deepEqual((await lab.plan(request)).Dangers, []);
});

for (const path of ['/shoal/stacks/shop', '/services/shop_web'])
  test(`removed stack: only a command that starts after DELETE ${path} creates it again`, async (t) => {
    await using lab = await deployedLab();
    const slow = await start(lab, version(2));
    await lab.api.call('DELETE', path);
    await lab.settle();
    t.regex(await responseTo(lab, slow), /stack shop was removed/);
    t.truthy(await lab.deploy(await start(lab, version(3))));
    t.regex(await responseTo(lab, slow), OVERTAKEN);
  });

test('removed stack: a first deployment that went back is no removal', async (t) => {
  await using lab = await StackLab.open();
  await lab.submit(await start(lab, version(1)));
  const next = await start(lab, version(2));
  await lab.api.call('POST', '/shoal/stacks/shop/abort');
  await lab.settle();
  t.is(await lab.deploy(next), 2);
});

const ROLLBACKS = {
  'the previous spec': (lab: StackLab) => update(lab, {}, '&rollback=previous'),
  'a revision': (lab: StackLab) => lab.api.call('POST', '/shoal/services/shop_web/rollback?revision=1'),
};
for (const [target, rollBack] of Object.entries(ROLLBACKS))
  test(`unfinished deployment: a rollback to ${target} is refused if its settings would be lost`, async (t) => {
    await using lab = await deployedLab();
    await update(lab, SCALING);
    await lab.settle();
    await lab.submit({ Services: version(2).Services.map((each) => ({ ...each, ...SCALING })) });
    t.regex(
      JSON.stringify((await rollBack(lab)).body),
      /deployment 3, which would undo the change \(replicas\)/,
    );
    await lab.settle();
    t.like(lab.view.services.byName('shop_web')?.spec.mode, { replicas: 2 });
  });
