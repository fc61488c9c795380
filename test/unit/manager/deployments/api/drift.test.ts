import test from 'ava';
import { allDriftOf } from '#manager/deployments/history/drift.ts';
import type { ReleaseView } from '#proto/api/releases.ts';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { driftText } from '#proto/text/drift.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { file, publishing, StackLab, secretReference, service } from './stack-lab.ts';

const COMPOSE = { 'shoal.lifecycle': 'compose' };
const ROUTE = { 'shoal.http.host': 'shop.test', 'shoal.http.port': '80', 'shoal.http.https': 'off' };
const ALLOW = 'shoal.http.allow';

function shop(version: string, labels = {}): DeploymentRequest {
  const container = { Env: [version], Secrets: [secretReference('shop_key')] };
  return {
    Services: [
      service('web', { container, Labels: { ...COMPOSE, ...ROUTE, ...labels } }),
      service('worker', { container, Labels: COMPOSE }),
      service('migrate', { container, Mode: { ReplicatedJob: {} } }),
    ],
    Secrets: [file('shop_key', 'first')],
    GitCommit: version,
  };
}

async function labWith(...requests: DeploymentRequest[]): Promise<StackLab> {
  const lab = await StackLab.open();
  lab.store.write([{ kind: 'keepRevisions' }]);
  for (const request of requests) await lab.deploy(request);
  return lab;
}

async function send(lab: StackLab, method: string, path: string, request?: object): Promise<void> {
  const { status, body } = await lab.api.call(method, path, request);
  if (status >= 300) throw new Error(JSON.stringify(body));
  for (let second = 0; second < 8; second++) await lab.settle();
}

interface SpecJson {
  readonly Labels: object;
  readonly TaskTemplate: { readonly ContainerSpec: object };
}

/** Like `docker service update`. */
async function update(lab: StackLab, change: (spec: SpecJson) => object, name = 'shop_web'): Promise<void> {
  const { body } = await lab.api.call('GET', `/services/${name}`);
  const { Spec, Version } = body as { Spec: SpecJson; Version: { Index: number } };
  await send(lab, 'POST', `/services/${name}/update?version=${Version.Index}`, { ...Spec, ...change(Spec) });
}

function labelled(labels: object): (spec: SpecJson) => object {
  return ({ Labels }) => ({ Labels: { ...Labels, ...labels } });
}

function withContainer(fields: object): (spec: SpecJson) => object {
  return ({ TaskTemplate }) => ({
    TaskTemplate: { ...TaskTemplate, ContainerSpec: { ...TaskTemplate.ContainerSpec, ...fields } },
  });
}

function drift({ view }: StackLab): string[] {
  return allDriftOf(view).map((each) => driftText({ ...each, Authors: [] }));
}

async function releaseOf(lab: StackLab): Promise<ReleaseView> {
  return (await lab.api.call('GET', '/shoal/stacks/shop/release')).body as ReleaseView;
}

test('drift: scaling, maintenance, a new protection, a restart, a stop and a rotation are none', async (t) => {
  await using lab = await labWith(shop('1'));
  await update(lab, () => ({ Mode: { Replicated: { Replicas: 3 } } }));
  await update(lab, labelled({ 'shoal.http.maintenance': 'true', [ALLOW]: '192.0.2.0/24' }));
  t.deepEqual(drift(lab), []);
  await send(lab, 'POST', '/shoal/services/shop_web/restart');
  await send(lab, 'POST', '/secrets/shop_key/rotate', file('', 'fresh'));
  await send(lab, 'POST', '/shoal/services/shop_worker/stop');
  t.deepEqual(drift(lab), []);
  await lab.deploy(shop('2'));
  await update(lab, labelled({ 'shoal.http.maintenance': undefined, [ALLOW]: undefined }));
  t.deepEqual(drift(lab), []);
});

test('drift: names the settings that differ now, until a deployment has the service', async (t) => {
  const files = shop('1', { [ALLOW]: '192.0.2.0/24' });
  await using lab = await labWith(files);
  await update(lab, labelled({ [ALLOW]: undefined }));
  await update(lab, () => publishing(8080));
  await update(lab, withContainer({ Env: ['debug'] }));
  await update(lab, withContainer({ Env: ['1'] }));
  const expected = ['shop_web was changed by hand since deployment 1: Ports, Labels.shoal.http.allow'];
  t.deepEqual(drift(lab), expected);
  await lab.deploy({ ...shop('2'), Services: shop('2').Services.slice(1), KeepOthers: true });
  t.deepEqual(drift(lab), expected);
  await lab.deploy(files);
  t.deepEqual(drift(lab), []);
});

test('drift: ends with a deployment of files that have the same change, which replaces no task', async (t) => {
  await using lab = await labWith(shop('1'));
  await update(lab, labelled({ team: 'sales' }));
  const [files, versions] = [
    shop('1', { team: 'sales' }),
    [...lab.view.services.all()].map(({ specVersion }) => specVersion),
  ];
  t.like(await lab.plan(files), { Unchanged: false, Services: [], Jobs: [] });
  t.is(await lab.deploy(files), 3);
  t.deepEqual(drift(lab), []);
  t.deepEqual(
    [...lab.view.services.all()].map(({ specVersion }) => specVersion),
    versions,
  );
  t.true((await lab.plan(files)).Unchanged);
});

test('drift: names added and removed services, but none that a deployment has kept or removed', async (t) => {
  await using lab = await labWith(shop('1'));
  await send(lab, 'POST', '/services/create', service('extra', { Labels: { [STACK_LABEL]: 'shop' } }));
  await send(lab, 'DELETE', '/services/shop_worker');
  t.deepEqual(drift(lab), [
    'shop_extra was added by hand since deployment 1',
    'shop_worker was removed by hand since deployment 1',
  ]);
  await lab.deploy({
    ...shop('1'),
    Services: shop('1').Services.slice(0, 1),
    Inactive: ['shop_extra', 'shop_migrate'],
  });
  t.deepEqual(drift(lab), []);
});

test('drift: a rollback is none, and a stack of docker stack deploy has none', async (t) => {
  await using lab = await labWith(shop('1'), shop('2'));
  await send(lab, 'POST', '/shoal/stacks/shop/rollback');
  t.deepEqual(drift(lab), []);
  for (const name of ['shop_web', 'shop_worker'])
    await update(lab, labelled({ 'shoal.lifecycle': undefined }), name);
  t.deepEqual(drift(lab), []);
});

test('release: each service has the commit of its own deployment, also after a rollback', async (t) => {
  const partial = { ...shop('3'), Services: shop('3').Services.slice(0, 1), KeepOthers: true };
  await using lab = await labWith(shop('1'), shop('2'), partial);
  const commits = async (): Promise<unknown[]> =>
    (await releaseOf(lab)).Services.map(({ GitCommit }) => GitCommit);
  t.deepEqual(await commits(), ['2', '3', '2']);
  await send(lab, 'POST', '/shoal/stacks/shop/rollback?deployment=1');
  t.deepEqual(await commits(), ['1', '1', '1']);
});

test('release: tells of an image that was set by hand, and of an unfinished deployment', async (t) => {
  await using lab = await labWith(shop('1'));
  await update(lab, withContainer({ Image: `nginx:2@sha256:${'2'.repeat(64)}` }));
  await update(lab, withContainer({ Env: ['debug'] }), 'shop_worker');
  const [migrate, web, worker] = (await releaseOf(lab)).Services;
  t.deepEqual([migrate?.Doubt, web?.Doubt, worker?.Doubt], [undefined, 'by-hand', undefined]);
  t.deepEqual([web?.GitCommit, worker?.Drift?.Fields], [undefined, ['TaskTemplate.ContainerSpec.Env']]);
  await lab.submit(shop('2'));
  t.is((await releaseOf(lab)).Unfinished, 3);
  t.deepEqual(drift(lab), []);
});
