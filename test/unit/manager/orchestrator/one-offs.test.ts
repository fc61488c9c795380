import test from 'ava';
import { type OneOffCommand, oneOffOf } from '#manager/orchestrator/one-offs/spec.ts';
import type { NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { mount, ReportingCluster } from './volumes/reporting-cluster.ts';

/** Stores the job of a one-off task, without running the controllers. */
function run(
  sim: ReportingCluster,
  of: ServiceId,
  suffix = 'x',
): { id: ServiceId; warnings: readonly string[] } {
  const { spec, warnings } = oneOffOf(sim.view, sim.get(of), {}, suffix);
  return { id: sim.service(spec.name, spec), warnings };
}

const taskOf = (sim: ReportingCluster, id: ServiceId): Task => sim.tasks(id)[0] as Task;
const runs = (sim: ReportingCluster, id: ServiceId): boolean =>
  taskOf(sim, id).status.state === TaskState.Running;

test('one-off: has nothing by which requests or its stack would find it', (t) => {
  const sim = new ReportingCluster();
  const web = sim.service('web', {
    labels: { [STACK_LABEL]: 'shop', 'traefik.enable': 'true' },
    endpoint: { ports: [{ protocol: 'tcp', targetPort: 80, publishMode: 'ingress' }] },
    task: {
      container: { image: 'web:1', hostname: 'web', labels: { a: 'b' }, tty: true },
      networks: [{ target: 'net', aliases: ['web'] }],
      pinned: { image: 'web:1@sha256:1' },
    },
  });
  const { spec } = oneOffOf(sim.view, sim.get(web), { args: ['ls'] }, 'x');
  t.deepEqual(
    [spec.name, spec.labels, spec.endpoint],
    ['web-run-x', { 'shoal.one-off-of': 'web' }, { mode: 'dnsrr' }],
  );
  t.deepEqual(spec.task.networks, [{ target: 'net' }]);
  t.like(spec.task, {
    container: {
      hostname: undefined,
      labels: undefined,
      tty: false,
      args: ['ls'],
      healthcheck: { test: ['NONE'] },
    },
    pinned: { image: 'web:1@sha256:1' },
  });
});

test('one-off: its options replace settings, and templates keep the values of the service', (t) => {
  const sim = new ReportingCluster();
  const secret = { id: 'id' as SecretOrConfigId, name: 'key', environment: { name: 'KEY' } };
  const env = ['A=1', 'B={{.Service.Name}}.{{index .Service.Labels "tier"}} .Service.ID'];
  const container = {
    image: 'web:1',
    args: ['serve'],
    env,
    secrets: [secret],
    mounts: [mount('{{.Service.Name}}')],
  };
  const web = sim.service('web', { labels: { tier: 'front' }, task: { container } });
  const command: OneOffCommand = { entrypoint: ['sh'], env: ['A={{x}}', 'KEY=own'], user: 'www' };
  const {
    command: entrypoint,
    args,
    secrets,
    ...others
  } = oneOffOf(sim.view, sim.get(web), command, 'x').spec.task.container;
  t.deepEqual([entrypoint, args, secrets], [['sh'], [], []]);
  t.like(others, {
    user: 'www',
    env: ['B={{"web"}}.{{"front"}} .Service.ID', 'A={{"{{"}}x}}', 'KEY=own'],
    mounts: [{ source: '{{"web"}}' }],
  });
});

test('one-off: its job stays while it runs, and is removed a minute after its end', (t) => {
  const sim = new ReportingCluster();
  const { id } = run(sim, sim.deploy('web', []));
  sim.advance(3_600_000);
  sim.report(taskOf(sim, id), { state: TaskState.Failed });
  sim.advance(59_000);
  t.is(sim.tasks(id).length, 1);
  sim.advance(1_000);
  t.is(sim.view.services.get(id), undefined);
});

test('one-off: without a node for a minute, it is removed', (t) => {
  const sim = new ReportingCluster();
  const { id } = run(sim, sim.deploy('web', [], { on: 'nowhere' }));
  sim.advance(60_000);
  t.is(sim.view.services.get(id), undefined);
});

for (const [what, lose] of [
  ['is drained', (sim: ReportingCluster, node: NodeId) => sim.node(node, { availability: 'drain' })],
  ['goes down', (sim: ReportingCluster, node: NodeId) => sim.nodeState(node, 'down')],
] as const)
  test(`one-off: the command does not run again if its node ${what}`, (t) => {
    const sim = new ReportingCluster();
    const { id } = run(sim, sim.deploy('web', []));
    sim.settle();
    lose(sim, taskOf(sim, id).nodeId as NodeId);
    sim.advance(30_000);
    t.is(sim.tasks(id).length, 1);
    sim.advance(120_000);
    t.is(sim.view.services.byName('web-run-x'), undefined);
  });

test('one-off: reads the volume of a running service on its node, with a warning', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', [mount('data')]);
  const { id, warnings } = run(sim, db);
  sim.settle();
  t.regex(warnings.join(), /volume data is read-only for this command/);
  t.like(sim.get(id).spec.task.container.mounts, [{ readOnly: true }]);
  t.true(runs(sim, id));
  t.is(taskOf(sim, id).nodeId, taskOf(sim, db).nodeId);
});

test('one-off: writes to the volume of a stopped service, whose next task waits for it', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', [mount('data')]);
  sim.scale(db, 0);
  sim.settle();
  const { id, warnings } = run(sim, db);
  sim.settle();
  sim.scale(db, 1);
  sim.settle();
  t.deepEqual([warnings, runs(sim, id)], [[], true]);
  t.regex(sim.reason(db), /volume data is in use until task db-run-x/);
  sim.report(taskOf(sim, id), { state: TaskState.Complete });
  sim.settle();
  t.deepEqual([sim.running(db).length, sim.writersMax], [1, 1]);
});

test('one-off: writers that arrive at the same moment take turns', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', [mount('data')]);
  sim.scale(db, 0);
  sim.settle();
  const ids = ['x', 'y'].map((suffix) => run(sim, db, suffix).id);
  sim.settle();
  t.is(ids.filter((id) => runs(sim, id)).length, 1);
  t.is(sim.writersMax, 1);
});

const OF_COMPOSE = { labels: { 'shoal.names': 'compose' } };

test('one-off: a command writes beside a service of Compose, which restarts meanwhile', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', [mount('data')], OF_COMPOSE);
  const { spec, warnings } = oneOffOf(sim.view, sim.get(db), { args: ['dump'] }, 'x');
  const id = sim.service(spec.name, spec);
  sim.settle();
  t.deepEqual([warnings, sim.writersMax, taskOf(sim, id).nodeId], [[], 2, taskOf(sim, db).nodeId]);
  sim.report(taskOf(sim, db), { state: TaskState.Failed });
  sim.advance(30_000);
  t.deepEqual([sim.running(db).length, runs(sim, id)], [1, true]);
});

test("one-off: the service's own command gets no data to which a server writes", (t) => {
  const sim = new ReportingCluster();
  const mounts = [mount('data'), { type: 'bind', source: '/srv/wal/', target: '/wal' } as const];
  const db = sim.deploy('db', mounts, OF_COMPOSE);
  sim.template(db, { container: { image: 'db:1', args: ['serve'], mounts } });
  sim.advance(30_000);
  const readOnlyCount = (command: OneOffCommand): unknown =>
    oneOffOf(sim.view, sim.get(db), command, 'x').spec.task.container.mounts?.filter(
      ({ readOnly }) => readOnly,
    ).length;
  const commands = [{}, { args: [] }, { args: ['serve'] }, { args: ['--port=1'] }, { entrypoint: ['sh'] }];
  t.deepEqual(commands.map(readOnlyCount), [2, 2, 2, 2, 0]);
});

test("one-off: the command of a server's image counts as its own, but not the shell of a base image", (t) => {
  const sim = new ReportingCluster();
  const mounts = [mount('data')];
  const db = sim.deploy('db', mounts, OF_COMPOSE);
  const postgres = { paths: ['/data'], command: ['postgres'] };
  const cases = [
    ['', 'postgres -p 5433', postgres, true],
    ['', 'psql', postgres, false],
    ['-c fsync=off', 'postgres', postgres, true],
    ['postgres -c fsync=off', 'postgres', postgres, true],
    ['manage.py runserver', 'manage.py runserver --noreload', undefined, true],
    ['manage.py runserver', 'manage.py migrate', undefined, false],
    ['sh -c serve', 'sh -c ls', { paths: [], command: ['sh'] }, false],
  ] as const;
  for (const [own, given, image, isDanger] of cases) {
    sim.template(db, { container: { image: 'db:1', args: own.split(' ').filter(Boolean), mounts } });
    sim.advance(30_000);
    const { secondWriterOf } = oneOffOf(sim.view, sim.get(db), { args: given.split(' ') }, 'x', { image });
    t.deepEqual(secondWriterOf, isDanger ? ['volume data'] : [], `${given} beside ${own}`);
  }
});

test("one-off: a finished step runs again on another service's volume", (t) => {
  const sim = new ReportingCluster();
  sim.deploy('web', [mount('data')], OF_COMPOSE);
  const step = sim.deploy('assets', [mount('data')], {
    labels: { ...OF_COMPOSE.labels, 'shoal.run-once': 'true' },
  });
  sim.report(taskOf(sim, step), { state: TaskState.Complete });
  sim.settle();
  const { id, warnings } = run(sim, step);
  sim.settle();
  t.deepEqual([warnings, runs(sim, id)], [[], true]);
});
