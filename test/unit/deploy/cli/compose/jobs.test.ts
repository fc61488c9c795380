import test from 'ava';
import { withJobsAsServices, withWrittenJobs } from '#deploy/cli/compose/jobs.ts';
import { parseModel } from '#deploy/cli/compose/parse-output.ts';
import { buildFor } from '#deploy/cli/stack/build/run-builds.ts';
import { withHooks } from '#deploy/cli/stack/only-services.ts';
import { Findings } from '#proto/text/deployment-problems.ts';
import { placesOf, specOf, translated } from './translated.ts';

function loaded(written: object) {
  const findings = new Findings();
  const translation = translated(
    withJobsAsServices(parseModel(JSON.stringify({ name: 'shop', ...written })), findings),
  );
  return {
    ...translation,
    spec: (name: string) => specOf(translation.stack, name),
    problems: placesOf([...findings.problems, ...translation.problems]),
    warnings: placesOf([...findings.warnings, ...translation.warnings]),
  };
}

const DATA = { type: 'volume', source: 'data', target: '/data' };
const WEB = {
  image: 'web:1',
  command: ['serve'],
  user: 'shop',
  working_dir: '/app',
  environment: { A: '1', B: '1' },
  labels: { 'shoal.http.host': 'shop.test' },
  ports: [{ target: 80, published: '8080' }],
  networks: { back: { aliases: ['www'] } },
  volumes: [DATA],
  depends_on: { db: { condition: 'service_healthy' } },
  deploy: { replicas: 3, placement: { constraints: ['node.role==worker'] } },
};

const withPreStart = (pre_start: object[], web: object = {}, others: object = {}) =>
  loaded({ services: { db: { image: 'db:1' }, web: { ...WEB, ...web, pre_start }, ...others } });

test('pre_start: the hooks wait for the dependencies and for each other, and the service for the last', (t) => {
  const { spec, problems, warnings } = withPreStart([{ command: ['a'] }, { command: ['b'] }]);
  t.deepEqual([problems, warnings], [[], []]);
  t.deepEqual(
    ['web-pre-start-1', 'web-pre-start-2', 'web'].map((name) => spec(name).labels?.['shoal.depends-on']),
    ['db:healthy', 'db:healthy,web-pre-start-1:completed', 'db:healthy,web-pre-start-2:completed'],
  );
});

test("pre_start: a hook runs once with the service's settings, but without its names, ports and routes", (t) => {
  const { spec } = withPreStart([{ command: ['migrate'], environment: { B: '2' } }, { image: 'tools' }]);
  const hook = spec('web-pre-start-1');
  t.like(hook, {
    mode: { kind: 'replicated-job' },
    labels: { 'shoal.http.host': undefined },
    endpoint: { ports: undefined },
    task: {
      restart: { condition: 'none' },
      placement: { constraints: ['node.role==worker'] },
      networks: [{ target: 'shop_back', aliases: ['web-pre-start-1'] }],
      container: { image: 'web:1', args: ['migrate'], user: 'shop', dir: '/app', env: ['A=1', 'B=2'] },
    },
  });
  t.deepEqual(hook.task.container.mounts, spec('web').task.container.mounts);
  t.like(spec('web-pre-start-2').task.container, { image: 'tools', args: undefined, user: undefined });
});

test('pre_start: the keys that a newer Compose prints for a hook are translated or refused', (t) => {
  const own = { type: 'volume', source: 'other', target: '/data' };
  const { spec, problems } = withPreStart([
    {
      ...{ mem_limit: '1024', labels: WEB.labels, networks: { admin: { aliases: ['www'] } } },
      volumes: [own],
    },
    { novel: 1 },
  ]);
  t.deepEqual(problems, ['web-pre-start-2 novel']);
  t.like(spec('web-pre-start-1'), {
    labels: { 'shoal.http.host': undefined },
    task: {
      resources: { limits: { memoryBytes: 1024 } },
      networks: [{ target: 'shop_admin', aliases: ['web-pre-start-1'] }],
      container: { mounts: [{ source: 'shop_other' }] },
    },
  });
});

test("pre_start: a hook gets the image that its service builds, and is part of the service's --only", (t) => {
  const { stack, builds } = withPreStart([{ command: ['a'] }], { image: undefined, build: { context: '.' } });
  t.deepEqual(
    stack.Services.map((service) => buildFor(service, builds)?.service),
    [undefined, 'web', 'web'],
  );
  t.deepEqual(withHooks(stack, ['shop_web']), ['shop_web', 'shop_web-pre-start-1']);
  t.deepEqual(withHooks(stack, ['shop_db']), ['shop_db']);
});

test('pre_start: a changed hook changes the service', (t) => {
  const labelOf = (hook: object): unknown =>
    withPreStart([hook]).spec('web').labels?.['shoal.hook.pre-start'];
  const hooks = [{ command: ['a'] }, { command: ['b'] }, { command: ['a'], environment: { B: '2' } }];
  t.is(new Set(hooks.map(labelOf)).size, hooks.length);
  t.is(labelOf({ command: ['a'], environment: { A: '1' } }), labelOf({ command: ['a'] }));
});

test('pre_start: hooks that would have to run for each task are refused', (t) => {
  const cron = { mode: 'replicated-job', labels: { 'shoal.schedule': '@daily' } };
  const perSlot = { services: { web: { image: 'a', volumes: [DATA], pre_start: [{}] } } };
  for (const { problems } of [
    withPreStart([{ per_replica: true }]),
    withPreStart([{}], { deploy: { mode: 'global' } }),
    withPreStart([{}], { deploy: cron }),
    loaded({ ...perSlot, volumes: { data: { name: 'data-{{.Task.Slot}}' } } }),
  ])
    t.deepEqual(problems, ['web pre_start']);
  t.deepEqual(withPreStart([{}], {}, { 'web-pre-start-1': { image: 'a' } }).problems, ['web-pre-start-1']);
});

test('jobs: one with a schedule becomes a cron job, and one without never starts by itself', (t) => {
  const { spec, problems, warnings } = loaded({
    jobs: {
      digest: { image: 'a', triggers: { schedule: [{ cron: '0 3 * * *', timezone: 'Europe/Berlin' }] } },
      seed: { image: 'a', triggers: { manual: true } },
    },
  });
  t.deepEqual([problems, warnings], [[], []]);
  t.like(spec('digest'), {
    mode: { kind: 'replicated-job' },
    labels: { 'shoal.schedule': '0 3 * * *', 'shoal.schedule.time-zone': 'Europe/Berlin' },
    task: { restart: { condition: 'none' } },
  });
  t.like(spec('seed'), {
    mode: { kind: 'replicated-job' },
    labels: { 'shoal.schedule': 'never', 'shoal.lifecycle': 'compose' },
  });
});

test('jobs: what Shoal cannot do is refused by its key', (t) => {
  const cron = '@daily';
  const problemsOf = (job: object, services = {}): string[] =>
    loaded({ services, jobs: { a: { image: 'a', ...job }, b: { image: 'b' } } }).problems;
  t.deepEqual(problemsOf({ triggers: { schedule: [{ cron }, { cron }] } }), ['a triggers.schedule']);
  t.deepEqual(
    problemsOf({ triggers: { schedule: [{ cron, concurrency: 'queue', missed_fires: 'skip' }] } }),
    ['a triggers.schedule.concurrency', 'a triggers.schedule.missed_fires'],
  );
  t.deepEqual(problemsOf({ triggers: { novel: 1 }, novel: 1 }), ['a triggers', 'a novel']);
  t.deepEqual(problemsOf({ depends_on: { b: {} } }), ['a depends_on.b']);
  t.deepEqual(problemsOf({}, { a: { image: 'a' } }), ['a']);
});

test('jobs and hooks: have their names and env files in the model before the interpolation', (t) => {
  const web = { env_file: ['a.env'], pre_start: [{ env_file: 'b.env' }] };
  t.deepEqual(withWrittenJobs({ services: { web }, jobs: { seed: {} } }), {
    services: { web, seed: {}, 'web-pre-start-1': { env_file: ['a.env', 'b.env'] } },
  });
});
