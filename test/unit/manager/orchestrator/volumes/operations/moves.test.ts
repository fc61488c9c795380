import test from 'ava';
import { rolloutView } from '#manager/api/revisions/revisions.ts';
import { whyNotBack } from '#manager/orchestrator/nodes/reboot-waits.ts';
import { oneOffOf } from '#manager/orchestrator/one-offs/spec.ts';
import { beginMove, cancelOperation } from '#manager/orchestrator/volumes/operations/requests.ts';
import { volumeViews } from '#manager/volumes/view.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Outcome } from '../../../leader/simulated-cluster.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster } from './operated-cluster.ts';

function move(cluster: OperatedCluster, name: string, node?: string): void {
  cluster.request((view, context) => beginMove(view, name, { nodeId: node as NodeId }, context));
}

test('drain: the task runs during the copy, and its successor is placed with the commit', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], { 'shoal.volume.move-rate': '1M' });
  const [first] = cluster.running(db);
  cluster.stall('copy', 'finish');
  cluster.drain('a');
  t.is(cluster.describe('data'), 'a 1 ready, move copy b');
  t.is(cluster.volume('data').operation?.bytesPerSecondMax, 1024 * 1024);
  t.deepEqual(cluster.tasks(db), [first]);
  cluster.answer('data');
  t.is(cluster.describe('data'), 'a 1 ready, move finish b');
  t.is(cluster.describeTasks(db), '');
  cluster.invariant = (view) => {
    const isPlaced = view.tasks
      .byService(db)
      .some((task) => task.nodeId === 'b' && task.desired === TaskState.Running);
    t.is(isPlaced, view.volumes.get('data')?.data?.nodeId === 'b');
  };
  cluster.answer('data');
  t.is(cluster.describe('data'), 'b 2 ready');
  t.is(cluster.volume('data').data?.movedFrom, 'a' as NodeId);
  t.is(cluster.describeTasks(db), '1:db:1@b');
});

test('move: the last copy waits until the task has stopped, and fails if it does not', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  move(cluster, 'data', 'b');
  cluster.advance(2 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready, move stop b');
  cluster.advance(2 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready');
  t.regex(cluster.outcomeOf('data', 'move')?.error ?? '', /has not stopped in time/);
});

test('move: volumes that share tasks, also through another service, are committed together', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data', 'wal']);
  const tool = cluster.deploy('tool', [mount('wal'), mount('cache')]);
  cluster.stall('finish');
  move(cluster, 'data', 'c');
  cluster.answer('data');
  cluster.answer('wal');
  t.is(cluster.describe('data'), 'a 1 ready, move finish c');
  cluster.answer('cache');
  t.deepEqual(
    ['data', 'wal', 'cache'].map((name) => cluster.describe(name)),
    Array(3).fill('c 2 ready'),
  );
  t.is(cluster.describeTasks(tool), '1:tool:1@c');
});

test('move: a failure of one volume ends the move of all, and the task runs on the drained source', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal']);
  cluster.stall('finish');
  cluster.drain('a');
  cluster.answer('data');
  cluster.answer('wal', { error: 'no room' });
  t.is(cluster.describe('data'), 'a 1 ready');
  t.is(cluster.outcomeOf('data', 'move')?.error, 'volume wal, which goes with it, failed: no room');
  t.is(cluster.describeTasks(db), '1:db:1@a');
  t.regex(cluster.obstacle('data'), /node a is draining, .* will be tried again: .*no room/);
});

test('drain: retries wait twice as long each time, and try the targets in turn', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.node('d');
  cluster.stall('copy');
  cluster.drain('a');
  const targets = [10_000, 20_000, 40_000, 80_000].map((delayMs) => {
    const target = cluster.volume('data').operation?.nodeId;
    cluster.answer('data', { error: 'no room' });
    cluster.advance(delayMs - 1);
    t.is(cluster.volume('data').operation, undefined);
    cluster.advance(1);
    return target;
  });
  t.is(targets.join(' '), 'b c d b');
});

for (const step of ['copy', 'finish'] as const)
  test(`move: the loss of either node in the step ${step} leaves the data at the source`, (t) => {
    for (const node of ['a', 'b']) {
      const cluster = new OperatedCluster();
      const db = cluster.database();
      cluster.stall(step);
      move(cluster, 'data', 'b');
      cluster.lose(node);
      t.is(cluster.outcomeOf('data', 'move')?.error, `node ${node} is down`);
      cluster.nodeState(node, 'ready');
      cluster.settle();
      t.is(cluster.describeTasks(db), '1:db:1@a');
    }
  });

test('move: only a phase without progress misses its deadline, also across a step of the clock', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.stall('copy');
  move(cluster, 'data', 'b');
  for (let copiedBytes = 1; copiedBytes < 4; copiedBytes++) {
    cluster.advance(9 * MINUTE_MS);
    cluster.answer('data', { isDone: false, copiedBytes });
  }
  cluster.nowMs += 60 * MINUTE_MS;
  cluster.commit([{ kind: 'shiftTimes', byMs: 60 * MINUTE_MS, afterMs: 0 }]);
  cluster.advance(9 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready, move copy b');
  cluster.advance(MINUTE_MS);
  t.regex(cluster.outcomeOf('data', 'move')?.error ?? '', /no progress in the step copy for 10 minutes/);
});

test('drain: undoing it cancels the move during the copy, but not after the stop', (t) => {
  for (const [step, expected] of [
    ['copy', 'a 1 ready'],
    ['finish', 'a 1 ready, move finish b'],
  ] as const) {
    const cluster = new OperatedCluster();
    cluster.database();
    cluster.stall(step);
    cluster.drain('a');
    cluster.node('a', { availability: 'active' });
    cluster.settle();
    t.is(cluster.describe('data'), expected);
  }
});

test('drain: a target that is drained too is given up for another at once', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.stall('copy');
  cluster.drain('a');
  cluster.drain('b');
  t.is(cluster.describe('data'), 'a 1 ready, move copy c');
});

test('drain: without a target the task keeps running, and moves when memory is freed', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database();
  const resources = { reservations: { memoryBytes: 5e9 } };
  cluster.template(db, { resources });
  cluster.settle();
  const mode = { kind: 'replicated', replicas: 2 } as const;
  const big = cluster.service('big', { mode, task: { container: { image: 'big' }, resources } });
  cluster.settle();
  cluster.drain('a');
  t.is(cluster.describeTasks(db), '1:db:1@a');
  t.regex(
    cluster.obstacle('data'),
    /^node a is draining, but volume data cannot move: .*insufficient resources/,
  );
  cluster.scale(big, 1);
  cluster.settle();
  t.regex(cluster.describeTasks(db), /^1:db:1@[bc]$/);
});

test('drain: the volumes of a removed service move, and stay together', (t) => {
  const cluster = new OperatedCluster();
  cluster.removeService(cluster.database(['data', 'wal']));
  cluster.settle();
  cluster.drain('a');
  t.deepEqual([cluster.describe('data'), cluster.describe('wal')], ['b 2 ready', 'b 2 ready']);
});

test('drain: the volumes of running services move before unused ones', (t) => {
  const cluster = new OperatedCluster();
  for (const node of ['b', 'c']) cluster.node(node, { availability: 'pause' });
  const names = ['abandoned', 'data', 'uploads'];
  cluster.removeService(cluster.deploy('old', [mount('abandoned')]));
  for (const name of names.slice(1)) cluster.deploy(name, [mount(name)]);
  cluster.node('b', { availability: 'active' });
  cluster.stall('copy');
  cluster.drain('a');
  for (const next of ['data', 'uploads', 'abandoned']) {
    t.deepEqual(
      names.filter((name) => cluster.volume(name).operation),
      [next],
    );
    cluster.answer(next);
  }
});

test('drain: the volume of a service without replicas moves to a node that its constraints allow', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database();
  cluster.scale(db, 0);
  cluster.template(db, { placement: { constraints: ['node.hostname!=b'] } });
  cluster.drain('a');
  t.is(cluster.describe('data'), 'c 2 ready');
});

test('drain: two volumes leave a node at a time, and one replica of a service is down at a time', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data-{{.Task.Slot}}'], undefined, {
    mode: { kind: 'replicated', replicas: 4 },
  });
  cluster.node('d');
  cluster.stall('copy');
  cluster.drain('a');
  t.is([...cluster.view.volumes.all()].filter(({ operation }) => operation).length, 2);
  cluster.stall();
  cluster.invariant = () => t.true(cluster.running(db).length >= 3);
  cluster.settle();
  t.is(cluster.running(db).filter(({ nodeId }) => nodeId !== 'a').length, 4);
});

test('move: a volume that the service mounts in the meantime ends the move', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.stall('copy');
  move(cluster, 'data', 'b');
  cluster.deploy('db', [mount('data'), mount('wal')]);
  t.regex(cluster.outcomeOf('data', 'move')?.error ?? '', /now also mount volume wal/);
});

test('cancel: a stopped task starts again at the source, and the next operation has another id', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal']);
  cluster.stall('finish');
  move(cluster, 'data');
  const { operationId, changes } = cluster.request((view, context) => cancelOperation(view, 'wal', context));
  t.is(changes.length, 2);
  t.is(cluster.describeTasks(db), '1:db:1@a');
  move(cluster, 'data');
  t.true((cluster.volume('data').operation?.id ?? 0) > operationId);
});

test('move: a refusal names the cause and the remedy', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database();
  cluster.deploy('web', [mount('cache')], { mode: { kind: 'replicated', replicas: 2 } });
  const refuses = (node: string | undefined, message: RegExp, name = 'data'): unknown =>
    t.throws(() => move(cluster, name, node), { message });
  refuses('b', /^volume other not found$/, 'other');
  refuses('b', /each node has its own directory/, 'cache');
  refuses('a', /its data is on node a already/);
  cluster.template(db, { placement: { constraints: ['node.hostname!=b'] } });
  refuses('b', /node b cannot run db: .*constraints/);
  cluster.drain('c');
  refuses('c', /node c is drained: .*--availability active c/);
  cluster.lose('b');
  refuses('b', /node b is down/);
  cluster.node('d');
  cluster.stall('copy');
  move(cluster, 'data', 'd');
  refuses('d', /a move of volume data to node d is in progress: .*shoal volume cancel data/);
  cluster.lose('a');
  refuses('d', /node a is down: .*shoal volume reset data/);
});

test('drain: a task that waits for its new folder starts first, and then moves', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.service('db', { task: { container: { image: 'db:1', mounts: [mount('data')] } } });
  cluster.reconcile();
  t.is(cluster.describe('data'), 'a 1 new');
  cluster.drain('a');
  t.is(cluster.describeTasks(db), '1:db:1@b');
  t.is(cluster.tasks(db).length, 2);
});

test('drain: the move waits for a running job of the volume', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database();
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  const job = cluster.deploy('job', [mount('data')], { mode });
  cluster.drain('a');
  t.is(cluster.describe('data'), 'a 1 ready, move copy b');
  cluster.outcome = (task, _spec, step) => (task.serviceId === job && step === 'run' ? 'completes' : 'works');
  cluster.settle();
  t.is(cluster.describeTasks(db), '1:db:1@b');
  t.is(cluster.tasks(job).length, 1);
});

test('drain: a replica that has crashed earlier counts as down while it starts on the target', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data-{{.Task.Slot}}'], undefined, {
    mode: { kind: 'replicated', replicas: 2 },
  });
  for (const task of cluster.running(db)) cluster.report(task, { state: TaskState.Failed });
  cluster.advance(MINUTE_MS);
  t.true(cluster.running(db).every(({ attempt }) => attempt === 1));
  cluster.invariant = () => t.true(cluster.running(db).length >= 1);
  cluster.drain('a');
  cluster.advance(MINUTE_MS);
  t.is(cluster.describeTasks(db), '1:db:1@b 2:db:1@c');
});

test('drain: the data does not replace the folder that another service has had since before the upgrade', async (t) => {
  const cluster = new OperatedCluster();
  cluster.withoutRecords('data', () => {
    cluster.database();
    cluster.advance(MINUTE_MS);
    cluster.deploy('other', [mount('data')], { on: 'b' });
  });
  cluster.deploy('busy', [], { on: 'c', mode: { kind: 'replicated', replicas: 3 } });
  const [shown] = await volumeViews(cluster.view, [cluster.volume('data')], cluster.nowMs);
  t.like(shown?.Users, [{ Service: 'db', Warning: undefined }, { Service: 'other' }]);
  t.regex(shown?.Users[1]?.Warning ?? '', /^service other has other data under the name data on b/);
  t.throws(() => move(cluster, 'data', 'b'), { message: /service other has other data/ });
  cluster.drain('a');
  t.is(cluster.describe('data'), 'c 2 ready');
});

test('a service that mounts the volumes of two others: the smaller volume moves to the larger', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  const web = cluster.deploy('web', [mount('uploads')]);
  cluster.folder('uploads', 'b', { ...cluster.volume('uploads').copies[0]?.folder, sizeBytes: 100 });
  const before = cluster.running(web);
  t.is(cluster.describeTasks(cluster.deploy('archive', [mount('data'), mount('uploads')])), '1:archive:1@b');
  t.is(cluster.describe('data'), 'b 2 ready');
  t.deepEqual(cluster.running(web), before);
});

test('a service that mounts the volumes of two others: waits if their constraints keep them apart', (t) => {
  const cluster = new OperatedCluster();
  cluster.deploy('db', [mount('data')], { on: 'a' });
  cluster.deploy('web', [mount('uploads')], { on: 'b' });
  const archive = cluster.deploy('archive', [mount('data'), mount('uploads')]);
  t.regex(cluster.reason(archive), /^volume data is on a and volume uploads on b/);
  t.regex(cluster.obstacle('data'), /also needs volume uploads.*node a cannot run .*node b cannot run/);
});

test('move: the start of the next task is a success after a second, and its failure names the cause', (t) => {
  const seenAfter = (ms: number, outcome: Outcome): string | undefined => {
    const cluster = new OperatedCluster();
    const db = cluster.database();
    cluster.advance(MINUTE_MS);
    const query = new URLSearchParams({ volume: 'data', since: new Date(cluster.nowMs).toISOString() });
    cluster.outcome = ({ nodeId }, _spec, step) => (nodeId === 'b' && step === 'run' ? outcome : 'works');
    move(cluster, 'data', 'b');
    cluster.advance(ms);
    const { Result, Cause } = rolloutView(cluster.view, cluster.get(db), query, cluster);
    return Cause?.Message ?? Result;
  };
  t.deepEqual(
    [seenAfter(999, 'works'), seenAfter(1_000, 'works'), seenAfter(0, 'fails')],
    [undefined, 'succeeded', 'task db.1 failed: exit code 1'],
  );
});

test('move: the wait for tasks leaves out finished steps and jobs', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data']);
  cluster.outcome = (_task, { container }, step) =>
    step === 'run' && container.image !== 'db:1' ? 'completes' : 'works';
  const ids = [
    cluster.deploy('step', [mount('data')], { labels: { 'shoal.run-once': 'true' } }),
    cluster.deploy('job', [mount('data')], {
      mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
    }),
  ];
  move(cluster, 'data', 'b');
  cluster.advance(MINUTE_MS);
  t.is(cluster.describe('data'), 'b 2 ready');
  const query = new URLSearchParams({ volume: 'data' });
  for (const id of ids)
    t.like(rolloutView(cluster.view, cluster.get(id), query, cluster), {
      Result: 'succeeded',
      Slots: 0,
    });
});

test('move: waits for a one-off task that writes beside the service, and stops it before the last copy', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.deploy('db', [mount('data')], { labels: { 'shoal.names': 'compose' } });
  const { spec } = oneOffOf(cluster.view, cluster.get(db), { args: ['dump'] }, 'x');
  const id = cluster.service(spec.name, spec);
  const stateOfCommand = (): unknown => cluster.tasks(id)[0]?.status.state;
  cluster.settle();
  cluster.stall('finish');
  move(cluster, 'data');
  cluster.advance(9 * MINUTE_MS);
  t.deepEqual([stateOfCommand(), cluster.running(db).length], [TaskState.Running, 1]);
  cluster.advance(MINUTE_MS);
  t.deepEqual(
    [stateOfCommand(), cluster.volume('data').operation?.step],
    [TaskState.Shutdown, 'receive-rest'],
  );
});

test('reboot: does not wait for a finished step that has a volume of its own', (t) => {
  const cluster = new OperatedCluster();
  const step = cluster.deploy('step', [mount('own-{{.Task.Slot}}')], {
    labels: { 'shoal.run-once': 'true' },
  });
  cluster.advance(MINUTE_MS);
  for (const task of cluster.running(step)) cluster.report(task, { state: TaskState.Complete });
  cluster.advance(MINUTE_MS);
  for (const node of cluster.view.nodes.all()) t.is(whyNotBack(cluster.view, node, cluster.nowMs), undefined);
});
