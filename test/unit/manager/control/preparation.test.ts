import test from 'ava';
import type { NodeSurvey } from '#manager/control/preparation/places/survey.ts';
import type { ServiceRequestOpts } from '#manager/control/services.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { type Answer, SELF } from '../api/lab.ts';
import { bind, nodesOf, openLab, running, THREE } from '../deployments/api/places-lab.ts';
import type { StackLab } from '../deployments/api/stack-lab.ts';
import { ANN, BOB, ProjectLab } from '../projects/lab.ts';

interface SpecJson {
  Name: string;
  Labels: Record<string, string>;
  TaskTemplate: {
    ContainerSpec: { Image: string; Env?: string[]; Mounts?: object[] };
    Placement: { Constraints: string[] };
  };
}

const IN_STACK = { Labels: { [STACK_LABEL]: 'shop' } };
const DATA = { Type: 'volume', Source: 'data', Target: '/data' };

function db(container: object = {}, more: object = {}, Constraints: string[] = []): SpecJson {
  const TaskTemplate = { ContainerSpec: { Image: 'nginx:1', ...container }, Placement: { Constraints } };
  return { Name: 'shop_db', Labels: {}, TaskTemplate, ...more };
}

function declare(lab: StackLab, ...paths: string[]): void {
  Object.assign(lab.api.images, { volumesOf: async () => paths });
}

function stored({ view }: StackLab): Service {
  return view.services.byName('shop_db') as Service;
}

/** Sends a whole spec, as `docker stack deploy` does. */
async function send(lab: StackLab, spec: SpecJson, query = ''): Promise<Answer> {
  const present = lab.view.services.byName(spec.Name);
  const target = present ? `${present.id}/update?version=${present.version}${query}` : 'create';
  const answer = await lab.api.call('POST', `/services/${target}`, spec);
  await lab.settle();
  return answer;
}

/** Changes the stored spec, as `docker service update` does. */
async function update(lab: StackLab, change: (spec: SpecJson) => unknown): Promise<Answer> {
  const { Spec } = (await lab.api.get('/services/shop_db')).body as { Spec: SpecJson };
  change(Spec);
  return await send(lab, Spec, '&registryAuthFrom=spec');
}

function textOf({ status, body }: Answer): string {
  return `${status} ${JSON.stringify(body)}`;
}

function answering(answers: Record<string, Partial<NodeSurvey>>): ServiceRequestOpts {
  const nodes = [SELF, 'w1', 'w2'].map((id) => ({
    ...{ nodeId: id as NodeId, containers: [], volumes: new Map(), paths: new Map() },
    ...answers[id],
  }));
  return { survey: async (request) => ({ ...request, survey: { nodes, isConfined: false } }) };
}

function decoded(spec: SpecJson): ServiceSpec {
  return decodeBody(serviceSpec, spec);
}

test("an image's VOLUME is one followed volume through updates of both kinds", async (t) => {
  await using lab = await openLab();
  declare(lab, '/data');
  t.regex(textOf(await send(lab, db())), /^201 .*the data at \/data outlives updates/);
  const before = running(lab);
  await send(lab, db({ Env: ['V=2'] }));
  const answer = await update(lab, (spec) => spec.TaskTemplate.ContainerSpec.Env?.push('W=3'));
  t.deepEqual(answer.body, { Warnings: null });
  t.notDeepEqual(running(lab), before);
  t.like(stored(lab).spec.task.container.mounts, [{ source: 'shop_db-data-d8ks6t-{{.Task.Slot}}' }]);
  t.deepEqual(
    [...lab.view.volumes.all()].map(({ data }) => data?.nodeId),
    nodesOf(lab),
  );
});

test('the same file again, and a round trip, leave the stored spec and the tasks as they are', async (t) => {
  await using lab = await openLab();
  declare(lab, '/declared');
  const Mounts = [bind('/srv/db'), { Type: 'volume', Target: '/anonymous' }, { ...DATA, Target: '/named' }];
  const file = db({ Mounts }, IN_STACK, ['node.role==worker']);
  await send(lab, file);
  const before = [stored(lab).spec, stored(lab).specVersion, running(lab)];
  t.is((await send(lab, file)).status, 200);
  t.is((await update(lab, () => undefined)).status, 200);
  t.deepEqual([stored(lab).spec, stored(lab).specVersion, running(lab)], before);
  t.truthy(tiedNodeOf(stored(lab).spec));
});

test('a removed mount stays only if the image declares its path, with a warning', async (t) => {
  await using lab = await openLab();
  declare(lab, '/declared');
  await send(lab, db({ Mounts: [{ Type: 'volume', Target: '/anonymous' }] }));
  const answer = await update(lab, (spec) => spec.TaskTemplate.ContainerSpec.Mounts?.splice(0));
  t.regex(textOf(answer), /keeps its volume at \/declared/);
  t.deepEqual(
    stored(lab).spec.task.container.mounts?.map(({ target }) => target),
    ['/declared'],
  );
});

test('an anonymous volume with the empty driver of --mount volume-nocopy gets a name', async (t) => {
  await using lab = await openLab();
  await send(
    lab,
    db({ Mounts: [{ Type: 'volume', Target: '/data', VolumeOptions: { NoCopy: true, DriverConfig: {} } }] }),
  );
  t.is([...lab.view.volumes.all()].filter(({ data }) => data?.nodeId).length, 1);
});

test("a running task's anonymous volume is not replaced by another, unless it is marked as scratch", async (t) => {
  await using lab = await openLab();
  await send(lab, db());
  declare(lab, '/data');
  const before = running(lab);
  t.regex(textOf(await send(lab, db({ Mounts: [DATA] }))), /^4\d\d .*data at \/data is lost.*dst=\/data,/);
  t.deepEqual(running(lab), before);
  const VolumeOptions = { Labels: { 'shoal.volume.follow': 'false' } };
  t.is((await send(lab, db({ Mounts: [{ Type: 'volume', Target: '/data', VolumeOptions }] }))).status, 200);
});

test('the order start-first does not give the volume of an image two writers', async (t) => {
  await using lab = await openLab();
  declare(lab, '/data');
  await send(lab, db({}, { UpdateConfig: { Order: 'start-first' } }));
  t.is(stored(lab).spec.update?.order, 'stop-first');
});

test('the replicas that name one volume run on its node', async (t) => {
  await using lab = await openLab();
  t.regex(textOf(await send(lab, db({ Mounts: [DATA] }, THREE))), /all tasks of shop_db share it/);
  const home = lab.view.volumes.get('data')?.data?.nodeId;
  t.deepEqual(nodesOf(lab), [home, home, home]);
});

test('the users of one volume get their new constraints one after the other', async (t) => {
  await using lab = await openLab();
  for (const node of ['w1', 'w2'])
    for (const Name of ['shop_db', 'shop_web'])
      await send(lab, db({ Mounts: [DATA] }, { ...IN_STACK, Name }, [`node.hostname==${node}`]));
  t.deepEqual(
    [...lab.view.services.all()].map(({ spec }) => spec.task.placement?.constraints),
    [['node.hostname==w2'], ['node.hostname==w2']],
  );
});

test('a task stays with its bind mount in a drain, and leaves it only with the label', async (t) => {
  await using lab = await openLab();
  await send(lab, db({ Mounts: [bind('/srv/db')] }, {}, ['node.role==worker']));
  const home = nodesOf(lab)[0] as NodeId;
  const before = running(lab);
  const version = lab.view.nodes.get(home)?.version;
  const drain = { Role: 'worker', Availability: 'drain' };
  t.is((await lab.api.call('POST', `/nodes/${home}/update?version=${version}`, drain)).status, 200);
  const leave = (spec: SpecJson): unknown => spec.TaskTemplate.Placement.Constraints.push(`node.id!=${home}`);
  t.regex(textOf(await update(lab, leave)), /^4\d\d .*the files of bind mount \/srv\/db stay on/);
  t.deepEqual(running(lab), before);
  await update(lab, (spec) => {
    spec.Labels['shoal.host-folder.follow'] = 'false';
    leave(spec);
  });
  t.deepEqual(nodesOf(lab), [home === 'w1' ? 'w2' : 'w1']);
});

test("the owner's constraint for the same node outlasts the bind mount", async (t) => {
  await using lab = await openLab();
  await send(lab, db({ Mounts: [bind('/srv/db')] }, {}, ['node.id==w1']));
  await update(lab, (spec) => spec.TaskTemplate.ContainerSpec.Mounts?.splice(0));
  t.deepEqual(stored(lab).spec.task.placement?.constraints, ['node.id==w1']);
});

test('a bind mount ties a new service to the node on which its source exists', async (t) => {
  await using lab = await openLab();
  const missing = { paths: new Map([['/srv/db', 'missing' as const]]) };
  const by = answering({ [SELF]: missing, w1: missing, w2: { paths: new Map([['/srv/db', 'empty']]) } });
  await lab.api.manager.control.services.create(decoded(db({ Mounts: [bind('/srv/db')] })), by);
  t.is<unknown, unknown>(tiedNodeOf(stored(lab).spec), 'w2');
});

test("a stack's file that renames a volume is refused, and service update may do that", async (t) => {
  await using lab = await openLab();
  await send(lab, db({ Mounts: [DATA] }, IN_STACK));
  const renamed = db({ Mounts: [{ ...DATA, Source: 'other' }] }, IN_STACK);
  t.regex(textOf(await send(lab, renamed)), /^4\d\d .*volume data is no longer used at \/data.*--mount-rm/);
  t.is((await send(lab, renamed, '&registryAuthFrom=spec')).status, 200);
  t.is((await send(lab, renamed)).status, 200);
});

test('a second stack writes to a bind mount only with the label that accepts it', async (t) => {
  await using lab = await openLab();
  const Mounts = [bind('/srv/db')];
  await send(lab, db({ Mounts }, IN_STACK));
  const staging = db({ Mounts }, { Name: 'staging_db', Labels: { [STACK_LABEL]: 'staging' } });
  t.regex(textOf(await send(lab, staging)), /^4\d\d .*shoal.accept=second-writer/);
  staging.Labels['shoal.accept'] = 'second-writer';
  t.is((await send(lab, staging)).status, 201);
});

test("a new or changed service does not take the TCP or UDP port of a node's program", async (t) => {
  await using lab = await openLab();
  const { services } = lab.api.manager.control;
  const by = answering({ w1: { ports: [22], udpPorts: [53] } });
  const publishing = (PublishedPort: number, Protocol: string): ServiceSpec =>
    decoded(db({}, { EndpointSpec: { Ports: [{ PublishedPort, Protocol, TargetPort: 1 }] } }));
  await t.throwsAsync(services.create(publishing(22, 'tcp'), by), { message: /22\/tcp .* a program on w1/ });
  const { id } = await services.create(publishing(22, 'udp'), by);
  await t.throwsAsync(services.update(id, stored(lab).version, publishing(53, 'udp'), by), {
    message: /53\/udp .* "ss -lunp sport = :53"/,
  });
  t.like(stored(lab).spec.endpoint?.ports, [{ publishedPort: 22 }]);
});

test("a member's service outside stacks keeps the volume of its image", async (t) => {
  await using lab = await ProjectLab.open();
  declare(lab, '/data');
  await lab.create(ANN, db());
  await lab.settle();
  t.is((await send(lab, db({ Env: ['V=2'] }))).status, 200);
  t.is((await send(lab, db({ Env: ['V=2'] }, THREE))).status, 200);
  const owners = [...lab.view.volumes.all()].map(({ id }) => projectOfName(lab.view, 'volume', id));
  t.deepEqual(owners, ['shop', 'shop', 'shop']);
  await lab.must(ANN, 'DELETE', '/services/shop_db');
  t.regex(await lab.refusedService(BOB, db()), /^403 .*shop_db-data/);
});

test('no node is asked about a path that the caller may not mount', async (t) => {
  await using lab = await ProjectLab.open();
  const client = (): never => t.fail('a node was asked');
  Object.assign(lab.api.manager, { dialer: { client } });
  t.regex(await lab.refusedService(ANN, db({ Mounts: [bind('/srv/db')] })), /^403 /);
});

test('a program reads the labels and constraints that it has sent, and sending them back replaces no task', async (t) => {
  await using lab = await openLab();
  const sent = db({ Mounts: [{ ...DATA, Target: '/named' }, bind('/srv/db')] }, { Labels: { team: 'a' } }, [
    'node.labels.a != b',
  ]);
  await send(lab, sent);
  const before = stored(lab).spec;
  t.truthy(tiedNodeOf(before));
  const headers = { 'user-agent': 'docker-sdk-python/7.1.0' };
  const { Spec } = (await lab.api.call('GET', '/services/shop_db', undefined, headers)).body as {
    Spec: SpecJson;
  };
  t.deepEqual([Spec.Labels, Spec.TaskTemplate.Placement.Constraints], [sent.Labels, ['node.labels.a != b']]);
  await send(lab, Spec);
  t.deepEqual(
    [stored(lab).spec.labels, stored(lab).spec.task.placement],
    [before.labels, before.task.placement],
  );
  t.is(lab.view.tasks.byService(stored(lab).id).length, 1);
});
