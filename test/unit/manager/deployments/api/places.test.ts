import test from 'ava';
import type { NodeSurvey } from '#manager/control/preparation/places/survey.ts';
import { newDeployment } from '#manager/deployments/control/deployments.ts';
import { isSplit } from '#manager/orchestrator/volumes/sharing.ts';
import type { Change } from '#manager/store/changes.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import type { PlanView } from '#proto/api/plans.ts';
import type { DeploymentRequest, NamedJson } from '#proto/api/stacks.ts';
import { formatProblem } from '#proto/text/deployment-problems.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import type { DeploymentId } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { HostPathContent } from '#proto/types/volumes/host-folders.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { SELF } from '../../api/lab.ts';
import { bind, nodesOf, openLab, running, surveyed, THREE, tiesOf, UPLOADS, user } from './places-lab.ts';
import { service, volume } from './stack-lab.ts';

function having(path: string, content: HostPathContent): Partial<NodeSurvey> {
  return { paths: new Map([[path, content]]) };
}

test('places: the users of a volume run on one node, and the plan says so', async (t) => {
  await using lab = await openLab();
  const stack = { Services: [user('web', UPLOADS, THREE), user('worker', UPLOADS, { on: 'w2' })] };
  const { Places, Problems } = await lab.plan(stack);
  t.deepEqual(Problems, []);
  t.regex(
    String(Places),
    /^volume shop_uploads: all tasks of web, worker share it.*shoal.volume.follow=false$/,
  );
  await lab.deploy(stack);
  t.deepEqual(nodesOf(lab), ['w2', 'w2', 'w2', 'w2']);
  t.true((await lab.plan(stack)).Unchanged);
});

test('places: the plan names the setting that keeps a folder on each node', async (t) => {
  await using lab = await openLab();
  const unfollowed = { ...UPLOADS, VolumeOptions: { Labels: { 'shoal.volume.follow': 'false' } } };
  for (const [reason, spec] of [
    ['the mode global', user('web', UPLOADS, { Mode: { Global: {} } })],
    ['max_replicas_per_node', user('web', UPLOADS, { ...THREE, task: { Placement: { MaxReplicas: 1 } } })],
    ['shoal.volume.follow=false', user('web', unfollowed, THREE)],
    [
      'shoal.volume.shared=false',
      user('web', UPLOADS, { ...THREE, Labels: { 'shoal.volume.shared': 'false' } }),
    ],
  ] as const) {
    const { Places, Services } = await lab.plan({ Services: [spec] });
    t.regex(String(Places), new RegExp(`each node has its own directory.*because of ${reason}$`));
    t.is(new Set(Services[0]?.Tasks.map(({ To }) => To)).size, 3, reason);
  }
});

test('places: a constraint that leaves a volume no node to move to is refused', async (t) => {
  await using lab = await openLab();
  const on = (name: string) => ({ Services: [user('db', UPLOADS, { on: name })] });
  await lab.deploy(on('w1'));
  const volumes = [...lab.view.volumes.all()].map(withoutStoredFields);
  lab.store.write(
    volumes.map(
      (row) => ({ kind: 'putVolume', volume: { ...row, data: { ...row.data, state: 'ready' } } }) as Change,
    ),
  );
  t.deepEqual(await lab.problems(on('w2')), []);
  t.regex(String(await lab.problems(on('typo'))), /placement.constraints: .*shop_uploads cannot move/);
});

test('places: users of one volume whose constraints contradict each other are refused', async (t) => {
  await using lab = await openLab();
  const Services = [user('web', UPLOADS, { on: 'w1' }), user('worker', UPLOADS, { on: 'w2' })];
  t.regex(
    (await lab.problems({ Services }))[0] ?? '',
    /none suits web \(node.hostname==w1\) and worker \(node.hostname==w2\)/,
  );
});

test('places: the unchanged files of a stack of 0.4.0 replace no task, wherever its tasks run', async (t) => {
  await using lab = await openLab();
  const Services = [
    user('web', UPLOADS, THREE),
    user('db', bind('/srv/db')),
    user('cache', bind('/srv/cache'), THREE),
    user('one', bind('/srv/own'), { on: 'w1' }),
    user('other', bind('/srv/own'), { on: 'w2' }),
  ];
  // That release wrote neither the label of shared volumes nor ties.
  const today = surveyed(lab, { Services }, {});
  const services = today.spec.services.map((spec, at) => {
    const placement = { constraints: at < 3 ? [] : [`node.hostname==w${at - 2}`] };
    const { 'shoal.volume.shared': _, ...labels } = spec.labels ?? {};
    const container = { ...spec.task.container, image: `nginx:1@sha256:${'a'.repeat(64)}` };
    return { ...spec, labels, task: { container, placement } };
  });
  const old = { ...today, spec: { ...today.spec, services } };
  lab.store.write([
    ...old.changes,
    newDeployment(lab.view, old, 'd1' as DeploymentId, lab.api.opened.clock.wallMs()),
  ]);
  await lab.settle();
  const before = running(lab);
  const copies = ['w1', 'w2'].map((id) => ({ nodeId: id as NodeId, folder: { sizeBytes: 1 }, asides: [] }));
  const uploads = { ...(lab.view.volumes.get('shop_uploads') as Volume), copies };
  t.true(isSplit(lab.view, uploads), 'the status needs no deployment to find a split volume');
  const paths = new Map(['db', 'cache', 'own'].map((name) => [`/srv/${name}`, 'files'] as const));
  const prepared = surveyed(lab, { Services }, { [SELF]: { paths }, w1: { paths }, w2: { paths } });
  t.deepEqual(prepared.problems, []);
  t.deepEqual(tiesOf(prepared).map(Boolean), [false, true, false, true, true]);
  for (const { name, labels = {}, task } of prepared.spec.services) {
    const { id, spec } = lab.view.services.byName(name) as Service;
    const placed = { ...spec, labels, task: { ...spec.task, placement: task.placement ?? {} } };
    lab.store.write([{ kind: 'putService', service: { id, spec: placed } }]);
  }
  await lab.settle();
  t.deepEqual((await lab.plan({ Services })).Dangers, []);
  await lab.deploy({ Services });
  t.deepEqual(running(lab), before);
});

test('places: a host folder ties its users, also of paths below it, through drains and failures', async (t) => {
  await using lab = await openLab();
  const Services = [
    user('db', bind('/srv/db/'), { on: 'w1' }),
    user('dump', bind('/srv/db/dumps', true), THREE),
  ];
  await lab.deploy({ Services });
  t.deepEqual(nodesOf(lab), ['w1', 'w1', 'w1', 'w1']);
  const whatIf = async (body: object): Promise<string> =>
    planLines((await lab.api.call('POST', '/shoal/plan', body)).body as PlanView).join('\n');
  t.regex(await whatIf({ NodesDown: ['w1'] }), /bind mount \/srv\/db is on w1, which is down/);

  const before = running(lab);
  const spec = { role: 'worker', availability: 'drain' } as const;
  lab.store.write([{ kind: 'setNodeSpec', nodeId: 'w1' as NodeId, spec }]);
  await lab.settle();
  t.deepEqual(running(lab), before);

  const moved = { Services: [user('db', bind('/srv/db/'), { on: 'w2' })] };
  t.regex(
    (await lab.plan(moved)).Dangers.map(formatProblem).join(),
    /files of bind mount \/srv\/db stay on w1: the service moves to w2/,
  );
  const freed = {
    Services: [user('db', bind('/srv/db/'), { Labels: { 'shoal.host-folder.follow': 'false' } })],
  };
  t.regex(
    (await lab.plan(freed)).Dangers.map(formatProblem).join(),
    /stay on w1: the service may now run on other nodes/,
  );
});

test('places: a new service goes to the node that has files, and what is the same everywhere ties nothing', async (t) => {
  await using lab = await openLab();
  const db = { Services: [user('db', bind('/srv/db'))] };
  t.deepEqual(tiesOf(surveyed(lab, db, { w2: having('/srv/db', 'files') })), ['w2']);
  const network = having('/srv/db', 'network');
  t.deepEqual(tiesOf(surveyed(lab, db, { [SELF]: network, w1: network, w2: network })), [undefined]);
  t.deepEqual(tiesOf(surveyed(lab, db, { w1: having('/srv/db', 'empty'), w2: network })), ['w2']);
  t.deepEqual(tiesOf(surveyed(lab, db, { w1: having('/srv/db', 'special') })), [undefined]);
  const Services = [
    ...['/var/run/docker.sock', '/dev/dri', '/proc', '/sys/fs', '/run/udev', '/etc/localtime', '/'].map(
      (path, at) => user(`s${at}`, bind(path)),
    ),
    user('reader', bind('/srv/db', true)),
    user('agent', bind('/var/log'), { Mode: { Global: {} } }),
  ];
  t.deepEqual(tiesOf(surveyed(lab, { Services }, {})).filter(Boolean), []);
});

test('places: changed driver_opts are refused without their values, unless the nodes have the new ones', async (t) => {
  await using lab = await openLab();
  const Options = (o: string) => ({ type: 'cifs', device: '//files/share', o });
  const stack = (o: string) => ({
    Services: [user('web', { ...UPLOADS, VolumeOptions: { DriverConfig: { Options: Options(o) } } })],
  });
  const on = (o: string) => ({
    w1: { volumes: new Map([['shop_uploads', { driver: 'local', options: Options(o) }]]) },
  });
  t.regex(
    String(surveyed(lab, stack('password=b'), on('password=a')).problems?.map(formatProblem)),
    /exists on w1 with another value of driver_opts \(o\),/,
  );
  await lab.deploy(stack('password=a'));
  t.regex(String(await lab.problems(stack('password=b'))), /^(?!.*password).*driver_opts/);
  t.deepEqual(surveyed(lab, stack('password=b'), on('password=b')).problems, []);
});

test('places: a plain container that writes to new data is refused, with the command that stops it', async (t) => {
  await using lab = await openLab();
  const labels = {
    'com.docker.compose.project': 'shop',
    'com.docker.compose.service': 'db',
    'com.docker.compose.project.working_dir': '/opt/shop',
  };
  const problems = (mount: object, writes: object): string => {
    const containers = [{ name: 'shop-db-1', labels, volumes: [], paths: [], ...writes }];
    return String(
      surveyed(
        lab,
        { Services: [user('db', mount)], Directory: '/opt/blog' },
        { w1: { containers } },
      ).problems?.map(formatProblem),
    );
  };
  t.regex(
    problems(UPLOADS, { volumes: ['shop_uploads'] }),
    /shop-db-1 on w1 writes to volume shop_uploads: run "docker compose -p shop down"/,
  );
  t.regex(
    problems(bind('/srv/db'), { paths: ['/srv/db/wal'], labels: {} }),
    /bind mount \/srv\/db: run "docker stop shop-db-1"/,
  );
  t.regex(problems(UPLOADS, { paths: ['/opt/shop/db'] }), /the project's directory \/opt\/shop\/db/);
  const copied = { ...UPLOADS, VolumeOptions: { Labels: { 'shoal.volume.folder': './db' } } };
  t.regex(
    problems(copied, { paths: ['/opt/blog/db'], labels: {} }),
    /the project's directory \/opt\/blog\/db:/,
  );
  t.is(problems(copied, { paths: ['/opt/blog/logs'], labels: {} }), '');
  t.is(problems(bind('/srv/db'), { paths: ['/srv/db2'] }), '');
  await lab.deploy({ Services: [user('db', UPLOADS)] });
  t.is(problems(UPLOADS, { volumes: ['shop_uploads'] }), '', 'what the stack mounts already passes');
});

test('places: the first task goes to a node that suits the services which follow it', async (t) => {
  const after = (labels: object) => ({ 'shoal.depends-on': 'first:healthy', ...labels });
  const joining = after({ 'shoal.join.service': 'first' });
  for (const on of ['w1', 'w2'])
    for (const Services of [
      [user('first', UPLOADS), user('later', UPLOADS, { on, Labels: after({}) })],
      [service('first'), user('later', bind('/srv/a'), { on, Labels: joining })],
    ]) {
      await using lab = await openLab();
      await lab.deploy({ Services });
      t.deepEqual(
        [...lab.view.tasks.all()].map(({ nodeId }) => nodeId),
        [on, on],
      );
    }
});

const OTHER = volume('shop_other', 'shop');
const AFTER_BOTH = { 'shoal.depends-on': 'a:healthy,b:healthy' };
const joinerOf = (host: string) => ({ Labels: { ...AFTER_BOTH, 'shoal.join.service': host } });

/** The services `a` and `b` have nothing in common but those that follow them. */
const LINKED: Record<string, (ofB: { Labels: Record<string, string> }) => NamedJson[]> = {
  'two volumes': (ofB) => [
    user('a', UPLOADS),
    user('b', OTHER, ofB),
    service('c', { container: { Mounts: [UPLOADS, { ...OTHER, Target: '/other' }] }, Labels: AFTER_BOTH }),
  ],
  'namespaces and a volume': (ofB) => [service('a'), user('b', OTHER, ofB), user('c', OTHER, joinerOf('a'))],
  'the volume of their joiners': (ofB) => [
    service('a'),
    service('b', ofB),
    user('c', OTHER, joinerOf('a')),
    user('d', OTHER, joinerOf('b')),
  ],
};

for (const [link, servicesOf] of Object.entries(LINKED))
  for (const [order, Labels] of Object.entries({
    'at once': {},
    'in turn': { 'shoal.depends-on': 'a:healthy' },
  }))
    test(`places: services that start ${order} and are later linked by ${link} start once, on one node`, async (t) => {
      await using lab = await openLab();
      const Services = servicesOf({ Labels });
      await lab.deploy({ Services });
      t.deepEqual(nodesOf(lab), Array(Services.length).fill(nodesOf(lab)[0]));
      t.is([...lab.view.tasks.all()].length, Services.length);
    });

for (const on of ['', 'w2'])
  test(`places: a volume that is not followed draws no replica to its other user on ${on || 'any node'}`, async (t) => {
    await using lab = await openLab();
    const cache = { ...UPLOADS, VolumeOptions: { Labels: { 'shoal.volume.follow': 'false' } } };
    await lab.deploy({ Services: [user('web', cache, THREE), user('worker', cache, { on })] });
    t.is(new Set(nodesOf(lab)).size, 3);
  });

test('places: a service that shares namespaces starts again only if the plan says so', async (t) => {
  await using lab = await openLab();
  const Labels = { 'shoal.depends-on': 'vpn:started', 'shoal.join.service': 'vpn' };
  const pair = (version: number): [NamedJson, NamedJson] => {
    const container = { Env: [`V=${version}`] };
    return [service('vpn', { container }), service('app', { container, Labels })];
  };
  await lab.deploy({ Services: pair(1) });
  t.regex(
    String((await lab.plan({ Services: pair(2) })).Warnings),
    /^service app: its tasks are replaced with that of vpn.*once more/,
  );
  await lab.deploy({ Services: [pair(2)[0]] });
  const changed = lab.view.deployments.byStack('shop').at(-1)?.status.changed;
  t.deepEqual(
    changed?.map(({ name, action }) => `${action} ${name}`),
    ['remove shop_app', 'update shop_vpn'],
  );
});

test('places: a new service with a host folder is tied to the node of the one whose namespaces it shares', async (t) => {
  for (const on of ['w1', 'w2']) {
    await using lab = await openLab();
    await lab.deploy({
      Services: [service('vpn', { task: { Placement: { Constraints: [`node.id==${on}`] } } })],
    });
    await lab.deploy({
      Services: [service('vpn'), user('app', bind('/srv/a'), { Labels: { 'shoal.join.service': 'vpn' } })],
    });
    t.deepEqual(nodesOf(lab), [on, on]);
  }
});

test('places: the plan names the unchanged services that move with a volume', async (t) => {
  await using lab = await openLab();
  await lab.deploy({ Services: [user('web', UPLOADS)] });
  const on = nodesOf(lab)[0] === 'w1' ? 'w2' : 'w1';
  const { Services } = await lab.plan({ Services: [user('web', UPLOADS), user('worker', UPLOADS, { on })] });
  t.like(Services[0], { Name: 'shop_web', Action: 'none', Tasks: [{ Action: 'move', To: on }] });
});

test('places: the plan names the unchanged service that moves to the volume of a new joiner', async (t) => {
  await using lab = await openLab();
  await lab.deploy({ Services: [service('vpn')] });
  const on = nodesOf(lab)[0] === 'w1' ? 'w2' : 'w1';
  const old = [service('vpn'), user('web', UPLOADS, { on })];
  await lab.deploy({ Services: old });
  const joiner = user('app', UPLOADS, { Labels: { 'shoal.join.service': 'vpn' } });
  const { Services } = await lab.plan({ Services: [...old, joiner] });
  t.like(
    Services.find(({ Name }) => Name === 'shop_vpn'),
    { Tasks: [{ Action: 'move', To: on }] },
  );
});

test('ports: a new ingress port is refused if a program of a node listens on it', async (t) => {
  await using lab = await openLab();
  const publishing = (more: object = {}): DeploymentRequest => ({
    Services: [service('git', { EndpointSpec: { Ports: [{ TargetPort: 22, PublishedPort: 22, ...more }] } })],
  });
  const problemsOf = (more?: object) => surveyed(lab, publishing(more), { w1: { ports: [22] } }).problems;
  t.regex(JSON.stringify(problemsOf()), /port 22\/tcp is already in use by a program on w1/);
  t.is(surveyed(lab, publishing({ Protocol: 'udp' }), { w1: { udpPorts: [22] } }).problems?.length, 1);
  for (const more of [{ PublishedPort: 2222 }, { Protocol: 'udp' }, { PublishMode: 'host' }])
    t.deepEqual(problemsOf(more), []);
  await lab.deploy(publishing());
  t.deepEqual(problemsOf(), [], 'a stack that has the port can still be deployed');
});

test('ports: the listener may be a task on the host network that the deployment removes', async (t) => {
  await using lab = await openLab();
  const old = service('old', { task: { Networks: [{ Target: 'host' }] } });
  const web = service('web', { EndpointSpec: { Ports: [{ TargetPort: 81, PublishedPort: 81 }] } });
  await lab.deploy({ Services: [old] });
  const requests = [{ Services: [web] }, { Services: [web, old] }, { Services: [web], KeepOthers: true }];
  t.deepEqual(
    requests.map((each) => surveyed(lab, each, { w1: { ports: [81] } }).problems?.length),
    [0, 1, 1],
  );
});

for (const [first, second] of [
  ['w1', 'w2'],
  ['w2', 'w1'],
] as const)
  test(`places: a new service joins the user of its volume on ${second}, although it reads a folder on ${first}`, async (t) => {
    await using lab = await openLab();
    const mounts = (...Mounts: object[]) => ({ container: { Mounts } });
    const on = (name: string) => ({ task: { Placement: { Constraints: [`node.hostname==${name}`] } } });
    const Services = [
      service('db', { ...mounts(bind('/srv/db')), ...on(first) }),
      service('mail', { ...mounts({ ...bind('/srv/mail'), Target: '/mail' }, UPLOADS), ...on(second) }),
    ];
    await lab.deploy({ Services });
    const search = service('search', mounts({ ...bind('/srv/db', true), Target: '/db' }, UPLOADS));
    t.deepEqual(tiesOf(surveyed(lab, { Services: [...Services, search] }, {})), [first, second, second]);
  });
