import test from 'ava';
import { taskView } from '#manager/api/convert/task-view.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { mount, ReportingCluster } from './reporting-cluster.ts';

const DATA = [mount('data')];
const DAY_MS = 24 * 3_600_000;
const JOB = { mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } } as const;

test('pin: a task that keeps crashing, or is rejected, stays with its data', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  sim.outcome = (_task, _spec, step) => (step === 'run' ? 'fails' : 'works');
  sim.advance(900_000);
  t.true(sim.tasks(db).some(({ attempt = 0 }) => attempt > 6));
  sim.outcome = (_task, _spec, step) => (step === 'prepare' || step === 'run' ? 'fails' : 'works');
  sim.advance(900_000);
  t.true(sim.tasks(db).some(({ status }) => status.state === TaskState.Rejected));
  t.deepEqual([...new Set(sim.tasks(db).map(({ nodeId }) => String(nodeId)))], ['a']);
});

test('pin: while its node is down, a task waits with the ways out, and starts there after a power cut', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const [first] = sim.running(db);
  sim.nodeState('a', 'down');
  sim.advance(3_600_000);
  t.regex(
    sim.reason(db),
    /^volume data is on a, which is down.*start a.*volume reset data" to start empty, because it has no backup$/,
  );
  sim.nodeState('a', 'ready');
  sim.settle();
  sim.report(first as Task, { state: TaskState.Failed });
  sim.advance(60_000);
  t.is(sim.describeTasks(db), '1:db:1@a');
});

test('pin: once its node has returned, no listed task advises to reset the volume', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const errors = (): string[] => sim.tasks(db).flatMap((task) => taskView(sim.view, task).Status.Err ?? []);
  sim.nodeState('a', 'down');
  sim.advance(60_000);
  t.regex(errors().join(), /volume reset data/);
  sim.nodeState('a', 'ready');
  sim.settle();
  t.deepEqual(errors(), ['no longer needed: it was cancelled before it got a node']);
});

test('pin: after a partition of days, the task that has kept running is the only one', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const before = sim.running(db);
  sim.nodeState('a', 'down');
  sim.advance(3 * DAY_MS);
  sim.nodeState('a', 'ready');
  sim.settle();
  t.deepEqual(sim.running(db), before);
  t.is(sim.writersMax, 1);
});

test('pin: when its node was removed, a task waits for a restore or a reset', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  sim.removeNode('a');
  sim.settle();
  t.regex(sim.reason(db), /^volume data is on node a, which was removed.*volume reset/);
});

test('pin: if the node of a new volume goes down before it has created the folder, another is chosen', (t) => {
  const sim = new ReportingCluster();
  const db = sim.service('db', { task: { container: { image: 'db:1', mounts: DATA } } });
  sim.reconcile();
  sim.nodeState('a', 'down');
  sim.settle();
  t.is(sim.describeTasks(db), '1:db:1@b');
  t.like(sim.volume('data').data, { nodeId: 'b', state: 'ready' });
});

test('pin: after a crash, a task restarts on its paused node; a job waits', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  sim.node('a', { availability: 'pause' });
  sim.crash(db);
  t.is(sim.describeTasks(db), '1:db:1@a');
  t.regex(sim.reason(sim.deploy('dump', DATA, JOB)), /^volume data is on a: no suitable node.*paused/);
});

test('pin: a task whose node lacks resources waits, although other nodes have them', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const resources = { reservations: { memoryBytes: 5e9 } };
  sim.template(sim.deploy('big', [], { on: 'a' }), { resources });
  sim.settle();
  sim.template(db, { resources });
  sim.settle();
  t.regex(
    sim.reason(db),
    /^volume data is on a: .*insufficient resources.*; or "shoal volume move data NODE"$/,
  );
});

test('pin: services and jobs that share a volume run together, also when they are created at once', (t) => {
  const sim = new ReportingCluster();
  const task = { container: { image: 'app:1', mounts: DATA } };
  const ids = [sim.service('one', { task }), sim.service('two', { task })];
  sim.settle();
  t.deepEqual(
    ids.map((id) => sim.describeTasks(id)),
    ['1:app:1@a', '1:app:1@a'],
  );
  t.like(sim.tasks(sim.deploy('dump', DATA, JOB)), [{ nodeId: 'a', status: { state: TaskState.Running } }]);
});

test('pin: a new volume joins the other volumes of its task; volumes on different nodes make a job wait', (t) => {
  const sim = new ReportingCluster();
  sim.folder('data', 'c');
  t.is(sim.describeTasks(sim.deploy('db', [mount('wal'), ...DATA])), '1:db:1@c');
  t.like(sim.volume('wal').data, { nodeId: 'c' });
  sim.deploy('x', [mount('xx')], { on: 'a' });
  sim.deploy('y', [mount('yy')], { on: 'b' });
  const both = sim.deploy('both', [mount('xx'), mount('yy')], JOB);
  t.regex(
    sim.reason(both),
    /^volume xx is on a and volume yy on b.*"shoal volume move yy a"; or give .* one node$/,
  );
});

test('pin: rebalancing ends without replacing tasks that are bound', (t) => {
  const sim = new ReportingCluster();
  const mounts = [mount('db-{{.Task.Slot}}')];
  const db = sim.deploy('db', mounts, { on: 'a', mode: { kind: 'replicated', replicas: 3 } });
  const before = sim.running(sim.deploy('db', mounts));
  sim.commit([{ kind: 'setRebalancing', serviceId: db, on: true }]);
  sim.advance(600_000);
  t.deepEqual(sim.running(db), before);
  t.falsy(sim.get(db).rebalancing);
});

test('pin: services with one volume name and constraints for different nodes are told to use two names', (t) => {
  const sim = new ReportingCluster();
  sim.deploy('one', DATA, { on: 'a' });
  t.regex(
    sim.reason(sim.deploy('two', DATA, { on: 'b' })),
    /^volume data is on a: .*give each its own volume$/,
  );
});

test('pin: a volume with a name of one letter is not followed, so its task reaches a node that refuses the name', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', [mount('d')]);
  t.is(sim.view.volumes.size, 0);
  t.truthy(sim.tasks(db)[0]?.nodeId);
});
