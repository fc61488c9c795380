import test from 'ava';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { DIGEST, node, SELF } from '../../api/lab.ts';
import {
  configReference,
  file,
  publishing,
  StackLab,
  secretReference,
  service,
  volume,
} from './stack-lab.ts';

const OF_BLOG = { [STACK_LABEL]: 'blog' };
const GIB = 2 ** 30;

/** Returns `SERVICE KEY` for each problem of a plan, sorted. */
async function places(lab: StackLab, request: Parameters<StackLab['plan']>[0]): Promise<string[]> {
  const { Problems } = await lab.plan(request);
  return Problems.map(({ Service = '-', Key = '-' }) => `${Service} ${Key}`).sort();
}

test('bad input: all problems are refused at once, each with service and key, and nothing is stored', async (t) => {
  await using lab = await StackLab.open();
  await lab.api.create(
    service('blog_web', {
      Labels: OF_BLOG,
      ...publishing(80),
      container: { Mounts: [volume('blog_data', 'blog')] },
    }),
  );
  const request = {
    Services: [
      service('image', { container: { Image: 'nothing:1' } }),
      service('one', { Labels: { 'shoal.depends-on': 'two' } }),
      service('two', { Labels: { 'shoal.depends-on': 'one,absent' } }),
      service('refs', {
        container: {
          Secrets: [secretReference('key')],
          Configs: [configReference('conf')],
          Mounts: [volume('outside')],
        },
        task: { Networks: [{ Target: 'proxy' }] },
      }),
      service('thief', { ...publishing(80), container: { Mounts: [volume('blog_data', 'shop')] } }),
      service('faults', {
        container: { Healthcheck: { Retries: -1 } },
        task: { Resources: { Limits: { MemoryBytes: 1 } } },
      }),
      service('json', { Mode: { Replicated: { Replicas: 'two' } } }),
      service('nowhere', {
        container: { Image: 'nothing:2' },
        task: { Placement: { Constraints: ['node.labels.gpu==yes'] } },
      }),
    ],
    Networks: [{ Name: 'shop_default' }],
    Secrets: [file('shop_empty', ''), file('shop_good', 'value')],
    ExternalVolumes: ['outside'],
  };
  const { version } = lab.view;
  const expected = [
    ...['- secrets.empty', 'faults deploy.resources', 'faults healthcheck', 'image image', 'json -'],
    ...['nowhere deploy.placement.constraints', 'nowhere image', 'one depends_on'],
    ...['refs configs', 'refs networks', 'refs secrets', 'refs volumes', 'thief ports', 'thief volumes'],
    ...['two depends_on', 'two depends_on'],
  ];
  t.deepEqual(await places(lab, request), expected);
  const { status, body } = await lab.submit(request);
  const { message } = body as { message: string };
  t.is(status, 400);
  t.is(message.split('\n').length, expected.length + 1);
  t.regex(
    message,
    /service thief: ports: port 80\/tcp is already published by service blog_web of stack blog/,
  );
  t.is(lab.view.version, version);
});

test('bad input: names of another stack or of no stack are refused, and can be used as external ones', async (t) => {
  await using lab = await StackLab.open();
  await lab.api.create(service('web'));
  await lab.api.call('POST', '/networks/create', { Name: 'proxy', Labels: OF_BLOG });
  await lab.api.call('POST', '/secrets/create', { ...file('key', 'a'), Labels: OF_BLOG });
  const uses = {
    container: { Secrets: [secretReference('key')] },
    task: { Networks: [{ Target: 'proxy' }, { Target: 'host' }] },
  };
  const request = {
    Services: [service('web', uses)],
    Networks: [{ Name: 'proxy' }],
    Secrets: [file('key', 'b')],
  };
  t.deepEqual(await places(lab, request), ['- networks.proxy', '- secrets.key', 'web -']);
  t.deepEqual(await lab.problems({ Services: [service('app', uses)] }), []);
});

test('bad input: a changed mode and changed network settings name the way out; other labels of a network only warn', async (t) => {
  await using lab = await StackLab.open();
  const Networks = [{ Name: 'shop_default' }];
  await lab.deploy({ Services: [service('web')], Networks });
  const [network, mode] = await lab.problems({
    Services: [service('web', { Mode: { Global: {} } })],
    Networks: [{ Name: 'shop_default', Internal: true }],
  });
  t.regex(network ?? '', /^networks.default: .*\(internal\).*another name/);
  t.regex(mode ?? '', /^service web: deploy.mode: .*replicated to global.*docker service rm shop_web/);
  const plan = await lab.plan({
    Services: [service('web')],
    Networks: [{ Name: 'shop_default', Driver: 'overlay', IPAM: {}, Labels: { a: 'b' } }],
  });
  t.like(plan, { Unchanged: true });
  t.regex(plan.Warnings?.join() ?? '', /keeps its labels/);
});

test('bad input: subnets of two new networks must not overlap', async (t) => {
  await using lab = await StackLab.open();
  const IPAM = { Config: [{ Subnet: '172.30.0.0/24' }] };
  t.deepEqual(
    await places(lab, {
      Services: [service('web')],
      Networks: [
        { Name: 'shop_a', IPAM },
        { Name: 'shop_b', IPAM },
      ],
    }),
    ['- networks.b'],
  );
});

test('ports: may move within the stack, but not to two services, nor from a waiting deployment of another stack', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy({ Services: [service('a', publishing(80)), service('b', publishing(81))] });
  t.deepEqual(
    await places(lab, { Services: [service('a', publishing(81)), service('c', publishing(80))] }),
    [],
  );
  t.deepEqual(await places(lab, { Services: [service('c', publishing(81))], KeepOthers: true }), ['c ports']);
  t.deepEqual(await places(lab, { Services: [service('a', publishing(80)), service('b', publishing(80))] }), [
    'b ports',
  ]);
  await lab.submit({ Services: [service('blog_web', publishing(90))] }, 'blog');
  t.deepEqual(await places(lab, { Services: [service('a', publishing(90))] }), ['a ports']);
});

test('volumes: an external one that a node has reported passes, and so does one of another stack', async (t) => {
  await using lab = await StackLab.open();
  await lab.api.create(
    service('blog_web', { Labels: OF_BLOG, container: { Mounts: [volume('blog_data', 'blog')] } }),
  );
  const copies = [{ nodeId: SELF, folder: {}, asides: [] }];
  lab.store.write([{ kind: 'putVolume', volume: { id: 'outside', users: [], copies, outcomes: [] } }]);
  const ExternalVolumes = ['outside', 'blog_data'];
  const Services = ExternalVolumes.map((name, index) =>
    service(`web${index}`, { container: { Mounts: [volume(name)] } }),
  );
  t.deepEqual(await lab.problems({ Services, ExternalVolumes }), []);
});

test('placement: services, global services, jobs and scheduled jobs that no node can run are refused', async (t) => {
  await using lab = await StackLab.open();
  const large = { Resources: { Reservations: { MemoryBytes: 64 * GIB } } };
  const excluded = { Placement: { Constraints: ['node.role==worker'] } };
  const Services = [
    service('a', { task: large }),
    service('b', { task: large, Mode: { Global: {} } }),
    service('c', { task: excluded, Mode: { Global: {} } }),
    service('d', { task: excluded, Mode: { ReplicatedJob: {} } }),
    service('e', { task: excluded, Mode: { ReplicatedJob: {} }, Labels: { 'shoal.schedule': '0 3 * * *' } }),
    service('f', { task: { Placement: { MaxReplicas: 1 } }, Mode: { Replicated: { Replicas: 2 } } }),
    service('g', { task: excluded, Labels: { 'shoal.depends-on': 'd:completed' } }),
    service('stopped', { task: excluded, Mode: { Replicated: { Replicas: 0 } } }),
    service('nightly', { Mode: { ReplicatedJob: {} }, Labels: { 'shoal.schedule': '0 3 * * *' } }),
  ];
  t.deepEqual(await places(lab, { Services }), [
    ...['a', 'b'].map((name) => `${name} deploy.resources.reservations`),
    ...['c', 'd', 'e'].map((name) => `${name} deploy.placement.constraints`),
    'g deploy.placement.constraints',
  ]);
});

test('placement: a global service whose only node is down is refused, instead of succeeding without a task', async (t) => {
  await using lab = await StackLab.open();
  lab.store.write([node('worker', { status: { state: 'down' } })]);
  const task = { Placement: { Constraints: ['node.role==worker'] } };
  const problems = await lab.problems({ Services: [service('agent', { task, Mode: { Global: {} } })] });
  t.regex(problems.join(), /^service agent: .*no node can run it/);
});

test('placement: a start-first update without room is refused; stop-first passes, and so does a job before it', async (t) => {
  await using lab = await StackLab.open();
  const task = { Resources: { Reservations: { MemoryBytes: 1.5 * GIB } } };
  const web = (Order: string, version: number) =>
    service('web', {
      task,
      container: { Env: [`VERSION=${version}`] },
      UpdateConfig: { Order },
      Labels: { 'shoal.depends-on': 'migrate:completed' },
    });
  const migrate = service('migrate', { task, Mode: { ReplicatedJob: {} } });
  t.deepEqual(await places(lab, { Services: [web('start-first', 1), migrate] }), []);
  await lab.deploy({ Services: [web('start-first', 1), migrate] });
  t.deepEqual(await places(lab, { Services: [web('start-first', 2), migrate] }), [
    'web deploy.update_config.order',
  ]);
  t.deepEqual(await places(lab, { Services: [web('stop-first', 2), migrate] }), []);
});

test('images: a tag is looked up once, and again in each deployment; without its registry an unchanged one stays', async (t) => {
  await using lab = await StackLab.open();
  const request = { Services: [service('a'), service('b')] };
  await lab.deploy(request);
  t.is(lab.api.images.asked.length, 1);
  lab.api.images.known.clear();
  const kept = await lab.plan(request);
  t.like(kept, { Unchanged: true });
  t.regex(kept.Warnings?.join() ?? '', /keeps image nginx:1@/);
  const moved = `sha256:${'b'.repeat(64)}`;
  lab.api.images.known.set('nginx:1', moved);
  t.deepEqual((await lab.plan(request)).Fields['shop_a'], [
    {
      Field: 'TaskTemplate.ContainerSpec.Image',
      Removed: [`nginx:1@${DIGEST}`],
      Added: [`nginx:1@${moved}`],
    },
  ]);
});

test('images: a digest is checked until the service has it; an unbuilt image is not looked up', async (t) => {
  await using lab = await StackLab.open();
  const Image = `app@${DIGEST}`;
  const request = { Services: [service('web', { container: { Image } })] };
  t.deepEqual(await places(lab, request), ['web image']);
  t.deepEqual(await places(lab, { ...request, Unbuilt: ['shop_web'] }), []);
  lab.api.images.known.set(Image, DIGEST);
  await lab.deploy(request);
  const { length } = lab.api.images.asked;
  t.is(await lab.deploy(request), undefined);
  t.is(lab.api.images.asked.length, length);
});

test('images: a mount of an unbuilt image is planned with its last build', async (t) => {
  await using lab = await StackLab.open();
  const stackWith = (Image: string) => ({
    Services: [
      service('assets', { container: { Image } }),
      service('web', { container: { Mounts: [{ Type: 'image', Source: Image, Target: '/www' }] } }),
    ],
  });
  lab.api.images.known.set(`assets:latest@${DIGEST}`, DIGEST);
  await lab.deploy(stackWith(`assets:latest@${DIGEST}`));
  t.like(await lab.plan({ ...stackWith('assets'), Unbuilt: ['shop_assets'] }), { Unchanged: true });
});

test('placement: a limit above the processors of every node is refused, and no remedy names an option', async (t) => {
  await using lab = await StackLab.open();
  const limited = (name: string, NanoCPUs: number) =>
    service(name, { task: { Resources: { Limits: { NanoCPUs } } } });
  t.deepEqual(await places(lab, { Services: [limited('a', 64e9), limited('b', 1e9)] }), ['a cpus']);
  const large = service('c', { task: { Resources: { Reservations: { MemoryBytes: 64 * GIB } } } });
  t.regex(JSON.stringify(await lab.problems({ Services: [large] })), /lower the memory reservation/);
});

test('loopback ports: replace no task, and a conflict is a warning', async (t) => {
  await using lab = await StackLab.open();
  const Labels = { 'shoal.names': 'compose', 'shoal.ports.loopback': '127.0.0.1:3000:80,127.0.0.1:8080:80' };
  await lab.deploy({ Services: [service('blog_web', { Labels })] }, 'blog');
  await lab.deploy({ Services: [service('web'), service('proxy', publishing(8080))] });
  const tasks = (): string[] => [...lab.view.tasks.all()].map(({ id, desired }) => `${id} ${desired}`);
  const before = tasks();
  const request = { Services: [service('web', { Labels }), service('proxy', publishing(8080))] };
  const [shared, taken] = (await lab.plan(request)).Warnings ?? [];
  t.regex(shared ?? '', /shop_web: 127.0.0.1:3000\/tcp is also a port of service blog_web/);
  t.regex(taken ?? '', /127.0.0.1:8080\/tcp is not published, because service shop_proxy/);
  await lab.deploy(request);
  t.like(lab.view.services.byName('shop_web')?.spec.labels, Labels);
  t.deepEqual(tasks(), before);
});
