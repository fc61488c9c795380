import test from 'ava';
import type { RevisionView } from '#proto/api/services.ts';
import type { DeploymentView } from '#proto/api/stacks.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { ApiLab, web } from './lab.ts';

async function openLab(): Promise<ApiLab> {
  const lab = await ApiLab.open({}, false);
  await lab.write({ kind: 'keepRevisions' });
  return lab;
}

/** A service of the stack `shop`. */
function part(name: string, image: string, more: object = {}): object {
  return web({
    Name: `shop_${name}`,
    Labels: { [STACK_LABEL]: 'shop' },
    TaskTemplate: { ContainerSpec: { Image: image } },
    ...more,
  });
}

async function update(lab: ApiLab, spec: object): Promise<void> {
  const { Name } = spec as { Name: string };
  const version = lab.view.services.byName(Name)?.version;
  const { status, body } = await lab.call('POST', `/services/${Name}/update?version=${version}`, spec);
  if (status !== 200) throw new Error(JSON.stringify(body));
}

function imageOf(lab: ApiLab, name: string): string | undefined {
  return lab.view.services.byName(name)?.spec.task.container.image;
}

test('revisions: a service lists its specs and goes back to one of them', async (t) => {
  await using lab = await openLab();
  const id = await lab.create(web({ Mode: { Replicated: { Replicas: 2 } } }));
  for (const image of ['nginx:2', 'nginx:3'])
    await update(lab, web({ TaskTemplate: { ContainerSpec: { Image: image } } }));
  const { body } = await lab.get('/shoal/services/web/revisions');
  const revisions = body as RevisionView[];
  t.deepEqual(
    revisions.map(({ Revision }) => Revision),
    [1, 2, 3],
  );
  t.like(revisions[0]?.Spec, { Name: 'web', Mode: { Replicated: { Replicas: 2 } } });
  const reply = await lab.call('POST', '/shoal/services/web/rollback?revision=1');
  t.deepEqual(reply, { status: 200, body: { Services: [id] } });
  const { spec, previousSpec, update: status } = lab.view.services.get(id as ServiceId) ?? t.fail();
  t.is(spec.task.container.image, 'nginx:1');
  t.like(spec.mode, { replicas: 2 });
  t.is(previousSpec?.task.container.image, 'nginx:3');
  t.is(status, undefined);
});

test('revisions: one that is unknown, current or no number is refused', async (t) => {
  await using lab = await openLab();
  await lab.create(web());
  const refusal = async (query: string): Promise<unknown> =>
    (await lab.call('POST', `/shoal/services/web/rollback${query}`)).body;
  t.deepEqual(await refusal('?revision=7'), { message: 'service web has no revision 7: it has 1' });
  t.deepEqual(await refusal('?revision=1'), { message: 'service web has revision 1 already' });
  t.deepEqual(await refusal('?revision=x'), { message: 'invalid revision "x": expected a number from 1' });
  t.deepEqual(await refusal(''), {
    message: 'revision is missing: expected its number, such as revision=3',
  });
});

test('stacks: changes that follow each other closely are one deployment, and a rollback undoes it', async (t) => {
  await using lab = await openLab();
  const ports = (PublishedPort: number): object => ({
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] },
  });
  await lab.create(part('web', 'web:1', ports(80)));
  await lab.create(part('api', 'api:1', ports(81)));
  await lab.create(part('db', 'db:1'));
  // The services exchange their ports.
  await update(lab, part('api', 'api:2', ports(82)));
  await update(lab, part('web', 'web:2', ports(81)));
  await update(lab, part('api', 'api:3', ports(80)));
  const deployments = async (): Promise<string[]> => {
    const { body } = await lab.get('/shoal/stacks/shop/deployments');
    return (body as DeploymentView[]).map(
      ({ Deployment, Changed }) => `${Deployment} ${Changed.map(({ Service }) => Service).join(' ')}`,
    );
  };
  t.deepEqual(await deployments(), ['1 shop_api shop_db shop_web', '2 shop_api shop_web', '3 shop_api']);
  await lab.create(part('cache', 'cache:1'));
  const { status, body } = await lab.call('POST', '/shoal/stacks/shop/rollback?deployment=1');
  t.is(status, 200, JSON.stringify(body));
  t.deepEqual(
    ['web', 'api', 'db', 'cache'].map((name) => imageOf(lab, `shop_${name}`)),
    ['web:1', 'api:1', 'db:1', 'cache:1'],
  );
  t.is((await deployments()).at(-1), '4 shop_api shop_web');
  await lab.call('POST', '/shoal/stacks/shop/rollback?deployment=3');
  t.is(imageOf(lab, 'shop_api'), 'api:3');
});

test('stacks: a dry run plans the rollback, and a repeated request stores it once', async (t) => {
  await using lab = await openLab();
  const id = await lab.create(part('web', 'web:1'));
  await update(lab, part('web', 'web:2'));
  const { version } = lab.view;
  const plan = await lab.call('POST', '/shoal/stacks/shop/rollback?dry-run=1');
  t.like(plan.body, { Restores: 1, Unchanged: false, Fields: { shop_web: [{ Added: ['web:1'] }] } });
  t.is(lab.view.version, version);
  for (let count = 0; count < 2; count++) {
    const { body } = await lab.call('POST', '/shoal/stacks/shop/rollback?request-id=a');
    t.deepEqual(body, { Services: [id], Restores: 1, Deployment: 3, Warnings: [] });
  }
  const { body } = await lab.get('/shoal/stacks/shop/deployments');
  t.like(body, [{ Result: 'succeeded' }, { Deployment: 2 }, { Restores: 1, Stage: 'updating' }]);
  t.is((body as unknown[]).length, 3);
});

test('stacks: an unknown stack or deployment is refused', async (t) => {
  await using lab = await openLab();
  await lab.create(part('web', 'web:1'));
  const refusal = async (path: string): Promise<unknown> => (await lab.call('POST', path)).body;
  t.deepEqual(await refusal('/shoal/stacks/shops/rollback'), {
    message: 'stack shops not found: it has no services',
  });
  t.deepEqual(await refusal('/shoal/stacks/shop/rollback?deployment=5'), {
    message: 'stack shop has no deployment 5: it has 1',
  });
  t.deepEqual(await refusal('/shoal/stacks/shop/rollback'), {
    message: 'stack shop has no deployment before the last one',
  });
});

test('revisions: only the newest one can have an update in progress', async (t) => {
  await using lab = await openLab();
  const serviceId = (await lab.create(web())) as ServiceId;
  const update = { state: 'updating', startedAtMs: 1, message: 'update in progress' } as const;
  for (const forceUpdate of [1, 2]) {
    const { spec } = lab.view.services.get(serviceId) as Service;
    const task = { ...spec.task, forceUpdate };
    await lab.write({ kind: 'putService', service: { id: serviceId, spec: { ...spec, task } } });
    const targetVersion = lab.view.services.get(serviceId)?.specVersion ?? 0;
    await lab.write({ kind: 'setUpdateStatus', serviceId, update: { ...update, targetVersion } });
  }
  t.like(await lab.call('GET', '/shoal/services/web/revisions'), {
    body: [
      { Revision: 1 },
      { Outcome: 'replaced before its update ended' },
      { Outcome: 'update in progress' },
    ],
  });
});

test('promotion: an update that waits for canaries continues, and others are refused', async (t) => {
  await using lab = await openLab();
  const id = (await lab.create(web({ Labels: { 'shoal.update.canary': '1' } }))) as ServiceId;
  const promote = (): Promise<unknown> => lab.call('POST', '/shoal/services/web/promote');
  t.deepEqual(await promote(), {
    status: 400,
    body: { message: 'service web has no canaries to promote: it was never updated' },
  });
  const update = {
    state: 'updating',
    startedAtMs: 1,
    message: 'update in progress',
    targetVersion: 1,
  } as const;
  await lab.write({ kind: 'setUpdateStatus', serviceId: id, update });
  t.like(await promote(), { status: 200 });
  t.deepEqual(lab.view.services.get(id)?.update, { ...update, promoted: true });
  t.like(await promote(), { status: 400 });
});

test('authors: histories name the caller of each change', async (t) => {
  await using lab = await openLab();
  await lab.create(part('web', 'web:1'));
  for (const name of ['ann', 'bob']) {
    lab.caller = { ...ADMINISTRATOR, name };
    await update(lab, part('web', `web:${name}`));
  }
  const revisions = (await lab.get('/shoal/services/shop_web/revisions')).body as RevisionView[];
  t.deepEqual(
    revisions.map(({ Author }) => Author),
    [ADMINISTRATOR.name, 'ann', 'bob'],
  );
  const deployments = (await lab.get('/shoal/stacks/shop/deployments')).body as DeploymentView[];
  t.deepEqual(
    deployments.map(({ Authors }) => Authors),
    [[ADMINISTRATOR.name], ['ann'], ['bob']],
  );
});
