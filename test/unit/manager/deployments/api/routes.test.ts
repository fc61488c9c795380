import test from 'ava';
import type { DeploymentStatusView } from '#proto/api/stacks.ts';
import fc from '#test/support/fast-check.ts';
import { DIGEST } from '../../api/lab.ts';
import { file, StackLab, secretReference, service } from './stack-lab.ts';

const WEB = { Services: [service('web')] };

test('submit: stores the deployment with pinned images, and its networks and secrets, in one transaction', async (t) => {
  await using lab = await StackLab.open();
  const { version } = lab.view;
  const web = service('web', {
    container: { Secrets: [secretReference('shop_key')] },
    task: { Networks: [{ Target: 'shop_default' }] },
  });
  const reply = await lab.submit({
    Services: [web],
    Networks: [{ Name: 'shop_default' }],
    Secrets: [file('shop_key', 'one')],
    Message: 'first',
  });
  t.deepEqual(reply, { status: 201, body: { Deployment: 1, Warnings: [] } });
  t.is(lab.view.version, version + 1);
  const task = lab.view.deployments.byStack('shop')[0]?.spec.services[0]?.task;
  t.is(task?.pinned?.image, `nginx:1@${DIGEST}`);
  t.is<unknown, unknown>(task?.networks?.[0]?.target, lab.view.networks.byName('shop_default')?.id);
  t.is(task?.container.secrets?.[0]?.id, lab.view.secrets.byName('shop_key')?.id);
  t.like((await lab.api.get('/shoal/stacks/shop/deployments/last')).body, {
    Deployment: 1,
    Stage: 'waiting',
    Message: 'first',
  });
  t.like((await lab.api.get('/shoal/stacks')).body, [
    { Name: 'shop', Services: 0, Deployment: 1, Stage: 'waiting' },
  ]);
});

test('submit: a request with the same id stores no second deployment, also if both arrive at once', async (t) => {
  await using lab = await StackLab.open();
  const request = { ...WEB, RequestID: 'a' };
  const replies = [
    ...(await Promise.all([lab.submit(request), lab.submit(request)])),
    await lab.submit(request),
  ];
  for (const { body } of replies) t.like(body, { Deployment: 1 });
  t.like((await lab.submit({ ...WEB, RequestID: 'b' })).body, { Deployment: 2 });
});

test('submit: at most 10 deployments are unfinished, unless the next one replaces them', async (t) => {
  await using lab = await StackLab.open();
  for (let count = 0; count < 10; count++) t.is((await lab.submit(WEB)).status, 201);
  t.is((await lab.submit(WEB)).status, 409);
  t.is((await lab.submit({ ...WEB, Replace: true })).status, 201);
});

test('submit: values out of bounds are refused', async (t) => {
  await using lab = await StackLab.open();
  const Services = Array.from({ length: 501 }, (_, index) => service(`web${index}`));
  const large = service('web', { container: { Env: [`A=${'a'.repeat(800 * 1024)}`] } });
  const changes = [
    { Services },
    { Services: [large] },
    { Services: [] },
    { Observe: -1 },
    { Message: 'a'.repeat(1_001) },
    { Unbuilt: ['shop_web'] },
  ];
  for (const change of changes)
    t.is((await lab.submit({ ...WEB, ...change })).status, 400, Object.keys(change).join());
  t.is((await lab.submit(WEB, 'a%20b')).status, 400);
  t.is(lab.view.deployments.size, 0);
});

test('plan: any JSON in place of a field is answered or refused as bad input', async (t) => {
  await using lab = await StackLab.open();
  const value = fc.jsonValue({ maxDepth: 2 });
  const ofBody = fc.constantFrom(
    'Services',
    'Networks',
    'Secrets',
    'Configs',
    'RegistryAuth',
    'Observe',
    'Message',
  );
  const ofService = fc.constantFrom('Name', 'Labels', 'Mode', 'TaskTemplate', 'EndpointSpec', 'UpdateConfig');
  const request = fc.oneof(
    fc
      .tuple(ofBody, fc.oneof(value, fc.array(value, { maxLength: 2 })))
      .map(([key, json]) => ({ ...WEB, [key]: json })),
    fc.tuple(ofService, value).map(([key, json]) => ({ Services: [service('web', { [key]: json })] })),
  );
  const isAnswered = async (body: object): Promise<void> => {
    const reply = await lab.api.call('POST', '/shoal/stacks/shop/plan', body);
    t.true([200, 400].includes(reply.status), JSON.stringify([body, reply]));
  };
  await fc.assert(fc.property(request, isAnswered), { numRuns: 100 });
});

test('abort: marks one unfinished deployment or all, and is refused if there is none', async (t) => {
  await using lab = await StackLab.open();
  t.is((await lab.api.call('POST', '/shoal/stacks/shop/abort')).status, 400);
  await lab.submit(WEB);
  await lab.submit(WEB);
  const marks = (): unknown[] =>
    lab.view.deployments.byStack('shop').map(({ status }) => status.abortRequested);
  t.deepEqual((await lab.api.call('POST', '/shoal/stacks/shop/abort?deployment=2')).body, {
    Deployments: [2],
  });
  t.deepEqual(marks(), [undefined, true]);
  t.deepEqual((await lab.api.call('POST', '/shoal/stacks/shop/abort')).body, { Deployments: [1, 2] });
  t.deepEqual(marks(), [true, true]);
});

test('status: a request with the present tag waits for a change; log lines have a route of their own', async (t) => {
  await using lab = await StackLab.open();
  const path = '/shoal/stacks/shop/deployments/1';
  t.is((await lab.api.get('/shoal/stacks/shop/deployments/last')).status, 404);
  await lab.submit(WEB);
  const { Tag } = (await lab.api.get(path)).body as DeploymentStatusView;
  const subscribed = Promise.withResolvers<void>();
  const subscribe = lab.store.subscribe.bind(lab.store);
  lab.store.subscribe = (applied) => {
    subscribed.resolve();
    return subscribe(applied);
  };
  const next = lab.api.get(`${path}?after=${Tag}`);
  await subscribed.promise;
  const failure = {
    stage: 'updating',
    message: 'exit code 3',
    service: 'shop_web',
    logLines: ['no database'],
  } as const;
  for (const { id, status } of lab.view.deployments.all())
    lab.store.write([
      { kind: 'setDeploymentStatus', deploymentId: id, status: { ...status, stage: 'going-back', failure } },
    ]);
  const { body } = await next;
  t.like(body, { Stage: 'going-back', Failure: { Message: 'exit code 3', Service: 'shop_web' } });
  t.false(JSON.stringify(body).includes('no database'));
  t.deepEqual((await lab.api.get(`${path}/log`)).body, { Lines: ['no database'] });
  t.is((await lab.api.get('/shoal/stacks/shop/deployments/x')).status, 400);
});

test('history: a deployment names the services that it has removed', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [service('web'), service('old')] });
  await lab.deploy({ Services: [service('web')] });
  const { body } = await lab.api.get('/shoal/stacks/shop/deployments');
  t.like(body, [{ Removed: undefined }, { Changed: [], Removed: ['shop_old'] }]);
});
