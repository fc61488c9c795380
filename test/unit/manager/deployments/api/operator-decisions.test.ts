import test from 'ava';
import type { DeploymentRequest } from '#proto/api/stacks.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { file, StackLab, secretReference, service } from './stack-lab.ts';

const ROUTE = { 'shoal.http.host': 'shop.test', 'shoal.http.port': '80', 'shoal.http.https': 'off' };
const [MAINTENANCE, ALLOW] = ['shoal.http.maintenance', 'shoal.http.allow'];
const [OFFICE, HOME, VPN] = ['192.0.2.0/24', '198.51.100.0/24', '203.0.113.0/24'];

function release(version: string, labels = {}, key = 'first'): DeploymentRequest {
  const container = { Env: [version], Secrets: [secretReference('shop_key')] };
  return {
    Services: [service('web', { container, Labels: { ...ROUTE, ...labels } })],
    Secrets: [file('shop_key', key)],
  };
}

class Shop implements AsyncDisposable {
  readonly lab: StackLab;

  constructor(lab: StackLab) {
    this.lab = lab;
  }

  static async after(...requests: DeploymentRequest[]): Promise<Shop> {
    const lab = await StackLab.open();
    lab.store.write([{ kind: 'keepRevisions' }]);
    for (const request of requests) await lab.deploy(request);
    return new Shop(lab);
  }

  get spec(): ServiceSpec {
    return this.lab.view.services.byName('shop_web')!.spec;
  }

  get state() {
    const { task, mode, labels = {} } = this.spec;
    const secret = this.lab.view.secrets.get(task.container.secrets![0]!.id)!;
    return {
      version: task.container.env?.[0],
      replicas: mode.kind === 'replicated' && mode.replicas,
      isClosed: routesOf(this.spec)[0]?.inMaintenance,
      allow: labels[ALLOW],
      key: Buffer.from(secret.spec.data).toString(),
    };
  }

  /** Like `docker service update`. A label with the value undefined is removed. */
  async update(labels: Record<string, string | undefined>, more = {}): Promise<void> {
    const { body } = await this.lab.api.call('GET', '/services/shop_web');
    const { Spec, Version } = body as { Spec: { Labels: object }; Version: { Index: number } };
    const spec = { ...Spec, Labels: { ...Spec.Labels, ...labels }, ...more };
    await this.post(`/services/shop_web/update?version=${Version.Index}`, spec);
  }

  async post(path: string, request?: object): Promise<void> {
    const { status, body } = await this.lab.api.call('POST', path, request);
    if (status >= 300) throw new Error(JSON.stringify(body));
    for (let second = 0; second < 12; second++) await this.lab.settle();
  }

  rollBack(query = ''): Promise<void> {
    return this.post(`/shoal/stacks/shop/rollback?${query}`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.lab[Symbol.asyncDispose]();
  }
}

test('by hand: maintenance and protections outlast deployments, until a command ends them', async (t) => {
  const file = { [MAINTENANCE]: 'false' };
  await using shop = await Shop.after(release('1', file));
  await shop.update({ [MAINTENANCE]: 'true', [ALLOW]: OFFICE });
  const plan = await shop.lab.plan(release('1', file));
  t.like(plan, { Unchanged: true, Dangers: [] });
  t.regex(String(plan.Warnings), /maintenance mode stays on.*--label-rm shoal.http.maintenance shop_web/);
  for (const version of ['2', '3', '4', '5', '6']) await shop.lab.deploy(release(version, file));
  t.like(shop.state, { version: '6', isClosed: true, allow: OFFICE });

  await shop.update({ [MAINTENANCE]: 'false', [ALLOW]: undefined });
  await shop.lab.deploy(release('7', file));
  t.like(shop.state, { version: '7', isClosed: false, allow: undefined });
});

test('by hand: what the files have set, the files end', async (t) => {
  await using shop = await Shop.after(release('1', { [MAINTENANCE]: 'true', [ALLOW]: OFFICE }), release('2'));
  t.like(shop.state, { isClosed: false, allow: undefined });
});

test('by hand: a protection gives way only to a new one in the files', async (t) => {
  await using shop = await Shop.after(release('1', { [ALLOW]: OFFICE }));
  await shop.update({ [ALLOW]: HOME });
  for (const labels of [{ [ALLOW]: OFFICE }, {}]) {
    await shop.lab.deploy(release(JSON.stringify(labels), labels));
    t.is(shop.state.allow, HOME);
  }
  await shop.lab.deploy(release('3', { [ALLOW]: VPN }));
  t.is(shop.state.allow, VPN);
  await shop.lab.deploy(release('4'));
  t.is(shop.state.allow, undefined);
});

test('by hand: a service whose route is removed keeps no label of it', async (t) => {
  await using shop = await Shop.after(release('1'));
  await shop.update({ [MAINTENANCE]: 'true', [ALLOW]: OFFICE });
  await shop.lab.deploy({ Services: [service('web')] });
  t.false(Object.keys(shop.spec.labels ?? {}).some((label) => label.startsWith('shoal.http.')));
});

test("rollback: restores the previous release, and keeps all of an operator's decisions since", async (t) => {
  await using shop = await Shop.after(release('good'), release('bad'));
  await shop.update({ 'shoal.accept': 'second-writer' }, { Mode: { Replicated: { Replicas: 3 } } });
  await shop.update({ [MAINTENANCE]: 'true' });
  await shop.update({ [ALLOW]: OFFICE });
  await shop.post('/secrets/shop_key/rotate', file('', 'rotated'));
  await shop.rollBack();
  const decisions = { replicas: 3, isClosed: true, allow: OFFICE, key: 'rotated' };
  t.deepEqual(shop.state, { version: 'good', ...decisions });

  await shop.lab.deploy(release('fixed'));
  t.deepEqual(shop.state, { version: 'fixed', ...decisions, replicas: 1 });
});

test('rollback: revives no decision that has been ended', async (t) => {
  await using shop = await Shop.after(release('1', { [ALLOW]: OFFICE }));
  await shop.update({ [MAINTENANCE]: 'true', [ALLOW]: HOME });
  await shop.lab.deploy(release('2', { [ALLOW]: OFFICE }));
  await shop.lab.deploy(release('3', { [ALLOW]: OFFICE }));
  await shop.update({ [MAINTENANCE]: undefined, [ALLOW]: undefined });
  await shop.rollBack();
  t.like(shop.state, { version: '2', isClosed: false, allow: OFFICE });
});

test('rollback: undoes a release that has changed only a protection or a secret', async (t) => {
  await using shop = await Shop.after(
    release('1', { [ALLOW]: OFFICE }),
    release('1', { [ALLOW]: HOME }),
    release('1', { [ALLOW]: HOME }, 'wrong'),
  );
  await shop.rollBack();
  t.like(shop.state, { allow: HOME, key: 'first' });
  await shop.rollBack();
  t.like(shop.state, { allow: OFFICE, key: 'first' });
});

test('rollback: never brings back a value from before a rotation, also if the files have followed it', async (t) => {
  await using shop = await Shop.after(release('1', {}, 'old'), release('2', {}, 'leaked'));
  await shop.post('/secrets/shop_key/rotate', file('', 'fresh'));
  await shop.lab.deploy(release('3', {}, 'fresh'));
  await shop.rollBack('deployment=1');
  t.like(shop.state, { version: '1', key: 'fresh' });
  t.true(shop.lab.contents('secret').includes('shop_key=fresh'));
});

test('a plan names the stopped services, and is refused if a job or a new service needs one', async (t) => {
  await using lab = await StackLab.open();
  const needsDb = (name: string, version: number, more = {}) =>
    service(name, { container: { Env: [`V=${version}`] }, Labels: { 'shoal.depends-on': 'db' }, ...more });
  const job = (version: number) => needsDb('migrate', version, { Mode: { ReplicatedJob: {} } });
  await lab.deploy({ Services: [service('db'), job(1), needsDb('web', 1)] });
  lab.store.write([{ kind: 'setStopped', serviceId: lab.view.services.byName('shop_db')!.id, on: true }]);
  await lab.settle();
  const plan = await lab.plan({ Services: [service('db'), job(1), needsDb('web', 2)] });
  t.deepEqual([plan.Problems, plan.Stopped], [[], ['shop_db']]);
  t.true(plan.Warnings?.includes('service shop_db stays stopped until "shoal start db"'));
  const { Problems } = await lab.plan({
    Services: [service('db'), job(2), needsDb('web', 2), needsDb('new', 1)],
  });
  const Message = 'it needs db, which is stopped: run "shoal start db" first';
  t.like(Problems, [{ Service: 'migrate', Message }, { Service: 'new', Message }, undefined]);
});
