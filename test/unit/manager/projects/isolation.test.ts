import test from 'ava';
import { historyRows } from '#deploy/cli/revisions/service-revisions.ts';
import { revisionRows } from '#deploy/console/model/service/revisions.ts';
import type { RevisionView } from '#proto/api/services.ts';
import { assert } from '#proto/base/assert.ts';
import { seededRandom } from '#proto/base/random.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { HIDDEN, shownLabels } from '#proto/types/access/shown-labels.ts';
import { withConditions } from '#proto/types/conditions.ts';
import { newId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { callerOf } from '#test/support/routes.ts';
import { configReference, file, secretReference } from '../deployments/api/stack-lab.ts';
import { ANN, BOB, ProjectLab, routed, spec } from './lab.ts';

/** A stack with an object of each kind. Every name and value has the stack's name in it. */
function stackOf(stack: string, port: number, version: string) {
  const container = {
    Env: [`VALUE=${stack}-variable-${version}`],
    Secrets: [secretReference(`${stack}_key`)],
    Configs: [configReference(`${stack}_file`)],
  };
  const labels = { 'shoal.http.host': `${stack}.localhost`, 'shoal.http.port': '80' };
  const task = { Networks: [{ Target: `${stack}_net` }] };
  return {
    Services: [
      spec(`${stack}_web`, { container, labels, task, port }),
      spec(`${stack}_db`, { volume: `${stack}_data` }),
    ],
    Networks: [{ Name: `${stack}_net` }],
    Secrets: [file(`${stack}_key`, version)],
    Configs: [file(`${stack}_file`, `${stack}-content`)],
    Message: `${stack} ${version}`,
  };
}

/** Deploys `cart` in the project shop, and a stack with a random name in blog. */
async function planted(lab: ProjectLab, seed: number): Promise<string> {
  const stack = `z${newId(seededRandom(seed)).slice(0, 10)}`;
  for (const version of ['one', 'two']) {
    lab.api.caller = BOB;
    await lab.deploy(stackOf(stack, 30_010, version), stack);
    lab.api.caller = ANN;
    await lab.deploy(stackOf('cart', 30_020, version), 'cart');
  }
  await lab.create(BOB, routed(`${stack}-alone`, 'taken.localhost'));
  await lab.settle();
  for (const id of [`${stack}_data`, 'cart_data'])
    if (!lab.view.volumes.get(id))
      lab.store.write([{ kind: 'putVolume', volume: { id, users: [], copies: [], outcomes: [] } }]);
  return stack;
}

type References = Readonly<Record<string, readonly string[]>>;

/** Returns the names and ids by which requests can refer to the objects of a stack, by the word in their path. */
function referencesOf({ view }: ProjectLab, stack: string): References {
  const of = (table: 'services' | 'networks' | 'secrets' | 'configs'): string[] =>
    [...view[table].byPrefix(stack)].slice(-1).flatMap(({ id, spec }) => [id, spec.name]);
  return {
    services: of('services'),
    networks: of('networks'),
    secrets: of('secrets'),
    configs: of('configs'),
    tasks: view.services.byPrefix(stack).flatMap(({ id }) => view.tasks.byService(id).at(-1)?.id ?? []),
    stacks: [stack],
    volumes: [`${stack}_data`],
    certificates: [`${stack}.localhost`],
    projects: [stack === 'cart' ? 'shop' : 'blog'],
    nodes: ['self'],
    builders: ['self'],
  };
}

const BODY = { Services: [], Args: ['true'], Data: 'eA==', ...spec('probe') };

interface Request {
  readonly method: string;
  readonly target: string;
  /** The name or id in the target. */
  readonly ref: string;
}

/** Returns requests for each route that members can use, with the references in its path or in its parameters. */
function requestsOf(lab: ProjectLab, references: References): Request[] {
  const routes = lab.api.api.routes.filter(
    ({ action }) => !['login', 'account', 'administer'].includes(action),
  );
  return routes.flatMap(({ line }) => {
    const [method = '', path = ''] = line.replace('{number}', 'last').split(' ');
    const kind = /(\w+)\/\{/.exec(path)?.[1];
    const refs = kind === undefined ? ['', ...(references['services'] ?? [])] : references[kind];
    assert(refs !== undefined && refs.length > 0, `referencesOf has objects for ${line}`);
    return refs.map((ref) => {
      const query = `stdout=1&version=1&revision=1&status=1${kind === undefined ? `&name=${ref}&service=${ref}` : ''}`;
      return { method, target: `${path.replace(/\{\w+\}/, ref)}?${query}`, ref };
    });
  });
}

async function answerOf(
  lab: ProjectLab,
  caller: Caller,
  { method, target }: Request,
  body: object = BODY,
): Promise<string> {
  return JSON.stringify(await lab.call(caller, method, target, method === 'POST' ? body : undefined));
}

function isRead({ method }: Request): boolean {
  return method === 'GET';
}

test.serial(
  'no answer of any route has a name or id of another project, or changes its objects',
  async (t) => {
    await using lab = await ProjectLab.open();
    const stack = await planted(lab, 1);
    const { nodes: _nodes, ...foreign } = referencesOf(lab, stack);
    const check = async (request: Request, body?: object): Promise<void> => {
      const text = await answerOf(lab, callerOf('ann', { shop: 'operator' }), request, body);
      const told = text.replaceAll(request.ref || '\0', '');
      t.deepEqual(
        Object.values(foreign)
          .flat()
          .filter((name) => told.includes(name)),
        [],
        `${request.target}: ${text}`,
      );
    };
    const post = (target: string, body: object): Promise<void> =>
      check({ method: 'POST', target, ref: '' }, body);
    const theirs = async (): Promise<string[]> => {
      const lists = ['/services', '/secrets', '/configs', '/shoal/volumes', '/shoal/projects/blog'];
      return await Promise.all(lists.map((target) => answerOf(lab, BOB, { method: 'GET', target, ref: '' })));
    };
    const before = await theirs();
    t.true(
      before.every((text) => text.includes(stack)),
      'the owner finds the planted names',
    );
    await post('/shoal/plan', { NodesDown: ['local-manager'] });
    for (const port of [30_010, 30_020])
      await post('/shoal/stacks/cart/plan', stackOf('cart', port, 'three'));
    await post('/services/create', routed('other', 'taken.localhost'));
    const own = requestsOf(lab, referencesOf(lab, 'cart'));
    for (const request of [
      ...own.filter(isRead),
      ...requestsOf(lab, referencesOf(lab, stack)),
      ...own.filter((each) => !isRead(each)),
    ])
      await check(request);
    t.deepEqual(await theirs(), before);
  },
);

test.serial('the objects of others are answered exactly like missing ones', async (t) => {
  await using lab = await ProjectLab.open();
  const missing = 'q'.repeat(25);
  const requests = requestsOf(lab, referencesOf(lab, await planted(lab, 2)));
  // The name of a stack that others have is refused, while a free one is deployed.
  const takesName = ({ method, target }: Request): boolean =>
    /^(POST \S+\/(plan|deployments)|GET \S+\/images)\?/.test(`${method} ${target}`);
  for (const request of requests.filter(
    (each) => !/^(self|)$/.test(each.ref) && !each.target.includes('&name='),
  )) {
    if (takesName(request)) continue;
    const expected = await answerOf(lab, ANN, {
      ...request,
      target: request.target.replaceAll(request.ref, missing),
    });
    t.is((await answerOf(lab, ANN, request)).replaceAll(request.ref, missing), expected, request.target);
  }
});

test.serial('a viewer finds no variable and no config data in any answer', async (t) => {
  await using lab = await ProjectLab.open();
  await planted(lab, 3);
  const values = ['cart-variable', Buffer.from('cart-content').toString('base64'), 'cart_web'];
  const found = async (caller: Caller): Promise<string[]> => {
    let text = '';
    for (const request of requestsOf(lab, referencesOf(lab, 'cart')).filter(isRead))
      text += await answerOf(lab, caller, request);
    return values.filter((value) => text.includes(value));
  };
  t.deepEqual(await found(ANN), values);
  t.deepEqual(await found(callerOf('vi', { shop: 'viewer', blog: 'operator' })), ['cart_web']);
});

/** A stack that has `sesame-NAME` in each place for a command or a credential. */
function stackWithCommands(version: string) {
  const volume = { Labels: { 'shoal.backup.command': 'dump sesame-dump' } };
  const container = {
    ...{ Command: ['sesame-entrypoint'], Args: [`sesame-args-${version}`] },
    Healthcheck: { Test: ['CMD-SHELL', 'ping sesame-check'] },
    Mounts: [{ Type: 'volume', Source: 'cart_data', Target: '/data', VolumeOptions: volume }],
  };
  const labels = {
    ...{ 'shoal.http.host': 'cart.localhost', 'shoal.http.port': '80' },
    'shoal.http.request-headers': 'Authorization: sesame-header',
    ...{ 'shoal.http.api.host': 'api.localhost', 'shoal.http.api.port': '80' },
    'shoal.http.api.request-headers': 'Authorization: sesame-named',
    'shoal.hook.pre-stop': '[{"command":["sesame-hook"]}]',
    'shoal.restore-test.check': 'sesame-test',
  };
  return { ...stackOf('cart', 30_020, 'two'), Services: [spec('cart_web', { container, labels })] };
}

/** Gives all rows of the stack errors that quote a command's output. */
function failEverything({ view, store }: ProjectLab): void {
  const [service, deployment] = [view.services.byName('cart_web'), view.deployments.byStack('cart').at(-1)];
  const [task, volume] = [service && view.tasks.byService(service.id).at(-1), view.volumes.get('cart_data')];
  if (!service || !deployment || !task?.nodeId || !volume) throw new Error('the stack is not deployed');
  const error = 'dockerexec: unhealthy container: health check exited with 1: sesame-output';
  const failure = { stage: 'updating', message: 'task is unhealthy: sesame-failure' } as const;
  const update = { state: 'paused', startedAtMs: 1, targetVersion: service.specVersion } as const;
  const outcome = {
    id: 9,
    kind: 'backup',
    nodeId: task.nodeId,
    startedAtMs: 1,
    endedAtMs: 2,
    failures: 1,
  } as const;
  store.write([
    {
      kind: 'setTaskStatus',
      taskId: task.id,
      status: { ...task.status, state: TaskState.Failed, error, fault: 'unhealthy' },
    },
    {
      kind: 'setUpdateStatus',
      serviceId: service.id,
      update: { ...update, message: 'update paused because sesame-update' },
    },
    {
      kind: 'putDeployment',
      deployment: { ...deployment, status: { ...deployment.status, result: 'rolled-back', failure } },
    },
    { kind: 'putVolume', volume: { ...volume, outcomes: [{ ...outcome, error: 'sesame-backup' }] } },
  ]);
}

test.serial(
  'viewers find no command, header or output of a check in any answer, and see that one has changed',
  async (t) => {
    await using lab = await ProjectLab.open();
    await planted(lab, 4);
    lab.api.caller = ANN;
    for (const version of ['old', 'new']) await lab.deploy(stackWithCommands(version), 'cart');
    failEverything(lab);
    const found = async (caller: Caller): Promise<string[]> => {
      let text = '';
      const references = { ...referencesOf(lab, 'cart'), services: ['cart_web'] };
      for (const request of requestsOf(lab, references).filter(isRead))
        text += await answerOf(lab, caller, request);
      return [...new Set(text.match(/(?<=sesame-)\w+/g))].sort();
    };
    t.deepEqual(await found(ANN), [
      ...['args', 'backup', 'check', 'dump', 'entrypoint', 'failure'],
      ...['header', 'hook', 'named', 'output', 'test', 'update'],
    ]);
    for (const role of ['viewer', 'log-viewer'] as const)
      t.deepEqual(await found(callerOf('vi', { shop: role, blog: 'operator' })), [], role);
    const viewer = callerOf('vi', { shop: 'viewer' });
    t.regex(JSON.stringify(await lab.must(viewer, 'GET', '/shoal/routes')), /api\.localhost/);
    const revisions = await lab.must<RevisionView[]>(viewer, 'GET', '/shoal/services/cart_web/revisions');
    const changes = revisionRows(revisions)[0]?.changes ?? [];
    t.deepEqual(
      changes.map(({ Field }) => Field),
      ['TaskTemplate.ContainerSpec.Args'],
    );
    t.regex(changes[0]?.Added.join() ?? '', /hidden from viewers/);
    t.is(historyRows(revisions, 0)[0]?.[3], 'args');
  },
);

test('a label of Shoal is hidden from viewers until it is classified', (t) => {
  const labels = { 'shoal.new': 'x', 'shoal.http.api.new': 'x', 'shoal.qos': 'x', 'traefik.enable': 'x' };
  t.deepEqual(Object.values(shownLabels(labels)), [HIDDEN, HIDDEN, 'x', 'x']);
});

test('the conditions of nodes name no object of another project', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ANN, routed('web', 'shop.localhost'));
  const node = lab.view.nodes.first();
  assert(node?.description !== undefined, 'the lab has a node');
  const description = withConditions(node.description, [
    { kind: 'RouteRejected', message: 'route web: our label' },
    { kind: 'RouteRejected', message: 'route theirs: their label' },
    { kind: 'DataPlaneNotApplied', message: 'network theirs: no address' },
    { kind: 'DiskNearlyFull', message: 'little room' },
  ]);
  lab.store.write([{ kind: 'putNode', node: { ...node, description } }]);
  const seen = async (caller: Caller, target: string): Promise<string> =>
    JSON.stringify(await lab.must(caller, 'GET', target));
  for (const target of ['/nodes', `/nodes/${node.id}`, '/shoal/routes', '/shoal/services/web/explain'])
    t.notRegex(await seen(ANN, target), /theirs/, target);
  t.regex(await seen(ANN, '/nodes'), /DiskNearlyFull: little room; RouteRejected: /);
  t.regex(await seen(ANN, '/shoal/routes'), /our label/);
  t.regex(await seen(ADMINISTRATOR, '/nodes'), /route theirs/);
});

test('a role that is too low for a visible object is named, not "not found"', async (t) => {
  await using lab = await ProjectLab.open();
  await lab.create(ANN, spec('web'));
  const mixed = callerOf('vi', { shop: 'viewer', blog: 'deployer' });
  t.regex(
    await lab.refusal(mixed, 'DELETE', '/services/web'),
    /^403 .*"deploy", which vi lacks in project shop/,
  );
  t.regex(
    await lab.refusal(mixed, 'GET', '/services/web/logs?stdout=1'),
    /^403 .*"logs", which vi lacks in project shop/,
  );
});
