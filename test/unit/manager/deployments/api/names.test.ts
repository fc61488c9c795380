import test from 'ava';
import { Directory } from '#agent/net/plan/directory.ts';
import type { SandboxRecord } from '#agent/net/plan/sandbox-record.ts';
import { groupByService } from '#agent/net/plan/services.ts';
import { endpointInfo, networkInfo, serviceInfo } from '#manager/dispatcher/plan/rows.ts';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import { oneOffOf } from '#manager/orchestrator/one-offs/spec.ts';
import type { Change } from '#manager/store/changes.ts';
import type { StoreView } from '#manager/store/view.ts';
import { withoutPrefixLength } from '#proto/base/ip.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { Network, Service } from '#proto/types/objects.ts';
import { StackLab, service } from './stack-lab.ts';

/** Returns a service with its short name as an alias on each network, as clients send it. */
function on(name: string, networks: readonly string[], fields: object = {}) {
  const Aliases = [name.split('_')[1]];
  return service(name, { task: { Networks: networks.map((Target) => ({ Target, Aliases })) }, ...fields });
}

const STOPPED = { Mode: { Replicated: { Replicas: 0 } } };

/** The stack `old` has a `db` on `a-shared`, which sorts before the network `own`. */
async function sharedLab(): Promise<StackLab> {
  const lab = await StackLab.open();
  for (const Name of ['a-shared', 'own'])
    await lab.api.call('POST', '/networks/create', { Name, Driver: 'overlay' });
  await lab.deploy({ Services: [on('old_db', ['a-shared'])] }, 'old');
  return lab;
}

function named(view: StoreView, name: string): Service {
  return [...view.services.all()].find(({ spec }) => spec.name === name) as Service;
}

/** Returns the services whose virtual addresses or tasks a node's resolver gives a task of `asker` for a name. */
function resolve(view: StoreView, asker: string, name: string): string[] | undefined {
  const services = [...view.services.all()].flatMap((each) => serviceInfo(view, each) ?? []);
  const endpoints = [...view.tasks.all()].flatMap((task) => endpointInfo(view, task) ?? []);
  const state = { services: new Map(services.entries()), endpoints: new Map(endpoints.entries()) };
  const groups = groupByService(state as unknown as NetworkState);
  const sandbox = sandboxOf(view, named(view, asker));
  const addresses = new Directory({ groups, sandboxes: new Map(), locals: new Map() }).addressesOf(
    sandbox,
    name,
  );
  const owners = new Map(
    [...groups.values()].flatMap(({ service, endpoints }) =>
      [
        ...(service?.endpoint.vips.map(({ addr }) => addr) ?? []),
        ...endpoints.flatMap(({ networks }) => networks.flatMap(({ addresses }) => addresses)),
      ].map((cidr) => [withoutPrefixLength(cidr), service?.name ?? ''] as const),
    ),
  );
  return addresses?.map((address) => owners.get(address) ?? address);
}

function sandboxOf(view: StoreView, { spec }: Service): SandboxRecord {
  const attachments = (spec.task.networks ?? []).map(({ target }, number) => {
    const overlay = networkInfo(view.networks.get(target as never) as Network);
    return { networkId: target, number, address: '192.0.2.1/24', gateway: '', mac: '', aliases: [], overlay };
  });
  return { containerId: 'c', names: [`${spec.name}.1.task`], attachments, ports: [], mesh: false };
}

function changed(lab: StackLab, ...changes: Change[]): StoreView {
  const draft = lab.store.draft();
  draft.apply(...changes);
  return draft;
}

const WEB = on('shop_web', ['a-shared', 'own']);

test("short names: mean the asker's own stack, on whichever network that has the service", async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB, on('shop_db', ['own'])] });
  for (const name of ['db', 'DB', 'tasks.db', 'db.own'])
    t.deepEqual(resolve(lab.view, 'shop_web', name), ['shop_db']);
  for (const name of ['old_db', 'db.a-shared']) t.deepEqual(resolve(lab.view, 'shop_web', name), ['old_db']);
});

test('short names: stay with a service that has no task', async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB, on('shop_db', ['own'], STOPPED)] });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), ['shop_db']);
  t.deepEqual(resolve(lab.view, 'shop_web', 'tasks.db'), []);
  await lab.deploy({
    Services: [WEB, on('shop_db', ['own'], { ...STOPPED, EndpointSpec: { Mode: 'dnsrr' } })],
  });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), []);
});

test('short names: a host name stays with its stack while its service has no task', async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({
    Services: [WEB, on('shop_store', ['own'], { ...STOPPED, container: { Hostname: 'db' } })],
  });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), []);
});

test('short names: two stacks on one network do not merge, and all others get the older one', async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [on('shop_web', ['a-shared']), on('shop_db', ['a-shared'])] });
  await lab.deploy({ Services: [on('tools_admin', ['a-shared'])] }, 'tools');
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), ['shop_db']);
  t.deepEqual(resolve(lab.view, 'tools_admin', 'db'), ['old_db']);
  await lab.deploy({ Services: [on('old_db', ['a-shared'], STOPPED)] }, 'old');
  t.deepEqual(resolve(lab.view, 'tools_admin', 'db'), ['old_db'], 'also while that is stopped');
});

test("short names: a one-off task resolves them like its service's tasks", async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB, on('shop_db', ['own'])] });
  const web = named(lab.view, 'shop_web');
  const { spec } = oneOffOf(lab.view, web, {}, 'x');
  lab.store.write([{ kind: 'putService', service: { id: 'run' as never, spec } }]);
  await lab.settle();
  t.deepEqual(resolve(lab.view, spec.name, 'db'), ['shop_db']);
});

test('short names: belong to a stack from the start of the deployment that creates their service', async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB] });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), ['old_db']);
  await lab.submit({ Services: [WEB, on('shop_db', ['own'])] });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), []);
});

test('short names: stay with a stack after a removal by hand, until a deployment lacks the service', async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB, on('shop_db', ['own'], STOPPED)] });
  const removal: Change = { kind: 'delete', table: 'service', id: named(lab.view, 'shop_db').id };
  const draft = lab.store.draft();
  const events = draft.apply(removal);
  t.deepEqual(resolve(draft, 'shop_web', 'db'), []);
  const resent = changedRows({ version: draft.version, events }, draft).map(({ id }) => id);
  t.true(resent.includes(named(draft, 'shop_web').id));
  t.regex(
    String((await lab.plan({ Services: [WEB] })).Warnings),
    /without shop_db, the name db leads to old_db/,
  );
  await lab.deploy({ Services: [WEB] });
  t.deepEqual(resolve(lab.view, 'shop_web', 'db'), ['old_db']);
});

test("short names: the tasks of a removed stack do not turn to another stack's service", async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: [WEB, on('shop_db', ['own'], STOPPED)] });
  const removals = ['shop_web', 'shop_db'].map(
    (name): Change => ({ kind: 'delete', table: 'service', id: named(lab.view, name).id }),
  );
  const view = changed(lab, ...removals);
  t.falsy(resolve(view, 'shop_web', 'db')?.includes('old_db'));
  t.deepEqual(resolve(view, 'shop_web', 'old_db'), ['old_db']);
});

test("short names: on a shared network, those of a member's services lead only their own stack to them", async (t) => {
  await using lab = await sharedLab();
  await lab.deploy({ Services: ['web', 'db'].map((name) => on(`shop_${name}`, ['a-shared'], STOPPED)) });
  const view = changed(
    lab,
    { kind: 'putOwner', owner: { id: ownerKey('stack', 'shop'), project: 'shop' } },
    ...['shop_web', 'shop_db'].map(
      (name): Change => ({ kind: 'putService', service: { ...named(lab.view, name), isConfined: true } }),
    ),
  );
  t.deepEqual(resolve(view, 'shop_web', 'db'), ['shop_db']);
  t.deepEqual(resolve(view, 'shop_db', 'web'), ['shop_web']);
  t.is(resolve(view, 'old_db', 'web'), undefined);
});

test('short names: the plan names a clash, and the services that get the other stack', async (t) => {
  await using lab = await sharedLab();
  const clashes = async (...Services: ReturnType<typeof on>[]) =>
    (await lab.plan({ Services })).Warnings?.filter((text) => text.startsWith('the name'));
  t.deepEqual(await clashes(WEB, on('shop_db', ['own'])), [
    'the name db also belongs to old_db on the network a-shared. In this stack, db means shop_db. Between stacks, use full names',
  ]);
  t.deepEqual(await clashes(on('shop_web', ['a-shared']), on('shop_db', ['own'])), [
    'the name db also belongs to old_db on the network a-shared. For shop_web, db does not mean shop_db, because they have no network in common: add one, or rename the service',
  ]);
  t.deepEqual((await clashes(on('shop_web', ['own']), on('shop_db', ['own']))) ?? [], []);
  t.deepEqual((await clashes(WEB)) ?? [], []);
});
