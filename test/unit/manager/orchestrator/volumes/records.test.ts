import test from 'ava';
import type { Task } from '#proto/types/objects.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { mount, ReportingCluster } from './reporting-cluster.ts';

const DATA = [mount('data')];
const replicas = (count: number) => ({ mode: { kind: 'replicated', replicas: count } }) as const;

test('records: a new volume gets the node of its first task, and is ready when that node has stamped it', (t) => {
  const sim = new ReportingCluster();
  const db = sim.service('db', {
    task: { container: { image: 'db:1', mounts: [mount('data', { a: 'b' })] } },
  });
  sim.reconcile();
  t.like(sim.volume('data'), {
    users: [{ serviceId: db, isBound: true }],
    labels: { a: 'b' },
    data: { state: 'new', nodeId: 'a', stamp: { generation: 1 } },
  });
  sim.settle();
  t.is(sim.volume('data').data?.state, 'ready');
});

test('records: volumes of global services, of several replicas, of a job alone and of caches are not followed', (t) => {
  const sim = new ReportingCluster();
  sim.deploy('agent', [mount('logs')], { mode: { kind: 'global' } });
  sim.deploy('web', [mount('uploads')], replicas(2));
  sim.deploy('job', [mount('work')], {
    mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
  });
  sim.deploy('cache', [mount('cache', { 'shoal.volume.follow': 'false' })]);
  t.is(sim.view.volumes.size, 4);
  for (const volume of sim.view.volumes.all())
    t.like(volume, { data: undefined, users: [{ isBound: false }] });
});

test('records: after follow=false, or when a node has the name from a driver, tasks go to any node', (t) => {
  const sim = new ReportingCluster();
  sim.deploy('db', DATA, { on: 'a' });
  const db = sim.deploy('db', [mount('data', { 'shoal.volume.follow': 'false' })], { on: 'b' });
  t.is(sim.volume('data').data, undefined);
  t.is(sim.describeTasks(db), '1:db:1@b');
  sim.deploy('db', [mount('data', { 'shoal.volume.follow': 'true' })], { on: 'b' });
  t.like(sim.volume('data').data, { nodeId: 'b', state: 'ready' });

  sim.folder('nfs', 'a', { hasDriver: true });
  t.is(sim.describeTasks(sim.deploy('files', [mount('nfs')], { on: 'b' })), '1:files:1@b');
  t.is(sim.volume('nfs').data, undefined);
});

test('records: if only one of several folders opts out, the volume is not followed', (t) => {
  const sim = new ReportingCluster();
  sim.folder('data', 'a');
  sim.folder('data', 'b', { labels: { 'shoal.volume.follow': 'false' } });
  t.is(sim.describeTasks(sim.deploy('db', DATA, { on: 'b' })), '1:db:1@b');
  t.is(sim.volume('data').data, undefined);
});

test('records: data outlasts scaling to 0 and the removal of its service, and the next service gets it', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA, { on: 'b' });
  const { data } = sim.volume('data');
  sim.deploy('db', DATA, replicas(0));
  t.like(sim.volume('data'), { data, users: [{ isBound: true }] });
  sim.removeService(db);
  sim.settle();
  t.deepEqual(sim.volume('data').users, []);
  t.is(sim.describeTasks(sim.deploy('again', DATA)), '1:again:1@b');
  t.deepEqual(sim.volume('data').data, data);
});

test('records: a service that is scaled from 1 to 3 and back keeps the slot with the data', (t) => {
  const sim = new ReportingCluster();
  sim.deploy('db', DATA, { on: 'c' });
  const db = sim.deploy('db', DATA, replicas(3));
  t.deepEqual(sim.volume('data').users, [{ serviceId: db, isBound: true, slot: 1 }]);
  t.is(sim.describeTasks(db), '1:db:1@c 2:db:1@a 3:db:1@b');
  // Without a running task, the slot would be the first to go.
  sim.nodeState('c', 'down');
  sim.deploy('db', DATA, replicas(1));
  t.is(sim.describeTasks(db), '1:db:1@c');
  t.deepEqual(sim.volume('data').users, [{ serviceId: db, isBound: true }]);
});

test('records: several replicas scaled to 0 and back stay unbound; scaled to 1, the last task has the data', (t) => {
  const sim = new ReportingCluster();
  for (const node of ['a', 'b', 'c']) sim.folder('data', node);
  for (const count of [3, 0]) sim.deploy('web', DATA, replicas(count));
  t.is(sim.running(sim.deploy('web', DATA, replicas(3))).length, 3);
  const [last] = sim.running(sim.deploy('web', DATA, replicas(1)));
  t.like(sim.volume('data').data, { nodeId: last?.nodeId, state: 'ready' });
});

test('records: with the slot in the name, each slot finds its data after scaling down and up', (t) => {
  const sim = new ReportingCluster();
  const mounts = [mount('db-{{.Task.Slot}}')];
  const db = sim.deploy('db', mounts, replicas(3));
  sim.deploy('db', mounts, replicas(1));
  t.is(sim.describeTasks(db), '1:db:1@a');
  t.deepEqual(sim.volume('db-3').users, [{ serviceId: db, isBound: true }]);
  sim.deploy('other', [], { on: 'b', ...replicas(3) });
  sim.deploy('db', mounts, replicas(3));
  t.is(sim.describeTasks(db), '1:db:1@a 2:db:1@b 3:db:1@c');
});

test('records: a service is a user until its old task has ended, and a rollback returns to the data', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA, { on: 'b' });
  sim.deploy('db', DATA);
  sim.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  sim.deploy('db', [], { on: 'c' });
  t.deepEqual(sim.volume('data').users, [{ serviceId: db, isBound: true }]);
  sim.outcome = () => 'works';
  sim.advance(60_000);
  t.deepEqual(sim.volume('data').users, []);
  sim.commit([{ kind: 'rollBackService', serviceId: db }]);
  sim.advance(60_000);
  t.is(sim.describeTasks(db), '1:db:1@b');
});

test('records: a row goes with its last copy, also when the node is removed, but not within a minute of an outcome', (t) => {
  const sim = new ReportingCluster();
  sim.folder('stray', 'c');
  const outcome = { id: 1, kind: 'remove', nodeId: sim.node('a'), startedAtMs: 0, failures: 0 } as const;
  sim.changeVolume('removed', () => ({ outcomes: [{ ...outcome, endedAtMs: sim.nowMs }] }));
  sim.settle();
  t.is(sim.view.volumes.size, 2);
  sim.removeNode('c');
  sim.advance(59_000);
  t.deepEqual(
    [...sim.view.volumes.all()].map(({ id }) => id),
    ['removed'],
  );
  sim.advance(1_000);
  t.is(sim.view.volumes.size, 0);
});

test('records: after its data was removed, a volume starts afresh and adopts neither history nor copies', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const { data, ...row } = sim.volume('data');
  sim.report(sim.running(db)[0] as Task, { state: TaskState.Failed });
  sim.commit([{ kind: 'putVolume', volume: { ...row, copies: [] } }]);
  sim.folder('data', 'c');
  sim.reconcile();
  t.like(sim.volume('data'), { data: { state: 'new', nodeId: 'a' }, wasRemoved: undefined });
  t.not(sim.volume('data').data?.stamp.uid, data?.stamp.uid);
});

test('records: when a node reports a newer generation, the row and the task follow it', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const uid = sim.volume('data').data?.stamp.uid ?? '';
  sim.folder('data', 'b', { stamp: { uid: 'another volume', generation: 9 } });
  sim.folder('data', 'c', { stamp: { uid, generation: 2 } });
  sim.settle();
  t.like(sim.volume('data').data, { nodeId: 'c', stamp: { uid, generation: 2 } });
  t.is(sim.describeTasks(db), '1:db:1@c');
});

test('records: data on a machine that has joined again is used once its former node is removed', (t) => {
  const sim = new ReportingCluster();
  const db = sim.deploy('db', DATA);
  const stamp = sim.volume('data').data?.stamp ?? { uid: '', generation: 1 };
  sim.nodeState('a', 'down');
  sim.folder('data', 'b', { stamp, sizeBytes: 0 });
  sim.folder('data', 'c', { stamp, sizeBytes: 100 });
  sim.advance(60_000);
  t.regex(sim.reason(db), /joined again as node c, "docker node rm --force a"/);
  sim.removeNode('a');
  sim.advance(60_000);
  t.like(sim.volume('data').data, { nodeId: 'c', stamp, state: 'ready' });
  t.is(sim.describeTasks(db), '1:db:1@c');
});

test('records: with more volumes than a pass may write, no task is placed before its row', (t) => {
  const sim = new ReportingCluster();
  const names = Array.from({ length: 510 }, (_, at) => mount(`v${at}`));
  const db = sim.service('db', { task: { container: { image: 'db:1', mounts: names } } });
  sim.invariant = (view) => {
    const isPlaced = view.tasks.byService(db).some(({ nodeId }) => nodeId !== undefined);
    t.is([...view.volumes.all()].filter(({ data }) => data?.nodeId).length, isPlaced ? names.length : 0);
  };
  sim.reconcile();
  t.is(sim.tasks(db)[0]?.nodeId, 'a' as Task['nodeId']);
});

test('adoption: in a state without rows of volumes, the running task wins and runs on', (t) => {
  const sim = new ReportingCluster();
  const db = sim.withoutRecords('data', () => {
    sim.deploy('db', DATA, { on: 'a' });
    return sim.deploy('db', DATA, { on: 'b' });
  });
  const before = sim.running(db);
  sim.folder('data', 'a');
  sim.settle();
  t.like(sim.volume('data').data, { nodeId: 'b', state: 'ready' });
  t.deepEqual(sim.running(db), before);
  sim.removeService(db);
  sim.deploy('again', DATA);
  t.like(sim.volume('data').data, { nodeId: 'b' });
});

test('adoption: without a running task, the node of the task that started last has the data', (t) => {
  const sim = new ReportingCluster();
  const db = sim.withoutRecords('data', () => {
    sim.deploy('db', DATA, { on: 'a' });
    sim.advance(60_000);
    const id = sim.deploy('db', DATA, { on: 'b' });
    sim.deploy('db', DATA);
    sim.report(sim.running(id)[0] as Task, { state: TaskState.Failed });
    sim.settle();
    return id;
  });
  sim.advance(60_000);
  t.is(sim.describeTasks(db), '1:db:1@b');
});

test('adoption: a stack is not the creator of a volume that its task has used before the first row', (t) => {
  const sim = new ReportingCluster();
  const labels = { [STACK_LABEL]: 'shop' };
  sim.deploy('db', [mount('old', labels), mount('other', labels)], { labels });
  sim.commit([{ kind: 'delete', table: 'volume', id: 'old' }]);
  sim.settle();
  t.deepEqual([sim.volume('old').createdBy, sim.volume('other').createdBy], [undefined, 'shop']);
});

test('adoption: two services with one name on different nodes both keep their folders', (t) => {
  const sim = new ReportingCluster();
  const [one, two] = sim.withoutRecords(
    'data',
    () => [sim.deploy('one', DATA, { on: 'a' }), sim.deploy('two', DATA, { on: 'b' })] as const,
  );
  const before = [one, two].map((id) => sim.running(id));
  sim.settle();
  t.deepEqual(
    [one, two].map((id) => sim.running(id)),
    before,
  );
  t.is(sim.volume('data').users.filter(({ isBound }) => isBound).length, 1);
});

test('adoption: a single folder is used; among several the task waits until a constraint or a removal decides', (t) => {
  const sim = new ReportingCluster();
  sim.folder('single', 'c');
  t.is(sim.describeTasks(sim.deploy('one', [mount('single')])), '1:one:1@c');
  for (const name of ['xx', 'yy']) for (const node of ['b', 'c']) sim.folder(name, node);
  const [x, y] = [sim.deploy('x', [mount('xx')]), sim.deploy('y', [mount('yy')])];
  t.regex(
    sim.reason(x),
    /^volume xx exists on several nodes: b, c, .*node.hostname==NODE.*"docker volume rm xx"/,
  );
  sim.deploy('x', [mount('xx')], { on: 'c' });
  t.is(sim.describeTasks(x), '1:x:1@c');
  sim.folder('yy', 'c', null);
  sim.settle();
  t.is(sim.describeTasks(y), '1:y:1@b');
});
