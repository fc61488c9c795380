import test from 'ava';
import { beginRemove, type RemoveRequest } from '#manager/orchestrator/volumes/operations/remove.ts';
import { beginReset } from '#manager/orchestrator/volumes/operations/requests.ts';
import type { RestoreItem } from '#manager/orchestrator/volumes/operations/restores.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const [a, b, c] = ['a', 'b', 'c'] as NodeId[] as [NodeId, NodeId, NodeId];
const RESTORES = { ...REPOSITORY, 'shoal.volume.on-node-loss': 'restore' };

function restore(
  cluster: OperatedCluster,
  name: string,
  { nodeId, ...item }: Partial<RestoreItem> & { nodeId?: NodeId } = {},
): void {
  cluster.request((view, context) =>
    beginRestore(view, { nodeId, items: [{ ...item, volume: name }] }, context),
  );
}

function remove(cluster: OperatedCluster, name: string, request: RemoveRequest = {}): void {
  cluster.request((view, context) => beginRemove(view, name, request, context));
}

function backedUp(cluster: OperatedCluster, labels: LabelMap): ServiceId {
  const db = cluster.database(['data'], labels);
  cluster.changeVolume('data', () => ({ lastBackup: { id: 'abc', atMs: 1, sizeBytes: 1 } }));
  return db;
}

test('restore: the task runs until the backup is read, then continues with the next generation', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], REPOSITORY);
  cluster.stall('copy');
  restore(cluster, 'data', { backupId: 'abc' });
  t.deepEqual(cluster.volume('data').operation?.restoreFrom, { volume: 'data', backupId: 'abc' });
  t.is(cluster.tasks(db).length, 1);
  cluster.answer('data');
  t.is(cluster.describe('data'), 'a 2 ready');
  t.is(cluster.tasks(db).length, 2);
  t.is(cluster.describeTasks(db), '1:db:1@a');
});

test('restore under another name: creates a volume with the repository, but without the schedule', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], { ...REPOSITORY, 'shoal.backup.schedule': '@daily' });
  restore(cluster, 'data', { as: 'trial', nodeId: c });
  t.is(cluster.describe('trial'), 'c 1 ready');
  t.deepEqual(cluster.volume('trial').labels, REPOSITORY);
  t.is(cluster.tasks(db).length, 1);
  t.throws(() => restore(cluster, 'data', { as: 'trial' }), { code: 'CONFLICT' });
  t.throws(() => restore(cluster, 'data', { as: 'data' }), { message: /a new volume needs another name/ });
  t.throws(() => restore(cluster, 'data', { as: '../x' }), { code: 'INVALID_ARGUMENT' });
  t.throws(() => restore(cluster, 'other'), { message: /no repository for backups is set/ });
});

test('lost node: the task waits for the operator, whose restore and reset keep its volumes together', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal'], REPOSITORY);
  const reset = (nodeId?: NodeId): unknown =>
    cluster.request((view, context) => beginReset(view, 'wal', { nodeId }, context));
  t.throws(() => reset(b), { message: /shares a task with volume data on node a/ });
  cluster.lose('a');
  cluster.advance(60 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready');
  restore(cluster, 'data', { nodeId: c });
  t.is(cluster.describe('wal'), 'a 1 ready');
  reset();
  t.is(cluster.describe('wal'), 'c 2 ready');
  t.is(cluster.describeTasks(db), '1:db:1@c');
  t.true(
    cluster
      .tasks(db)
      .filter(({ nodeId }) => nodeId === a)
      .every(isAskedToStop),
  );
});

test('on-node-loss=restore: restores after the delay, and retries on another node', (t) => {
  const cluster = new OperatedCluster();
  const db = backedUp(cluster, RESTORES);
  cluster.stall('copy');
  cluster.lose('a');
  cluster.advance(10 * MINUTE_MS - 1);
  t.is(cluster.describe('data'), 'a 1 ready');
  cluster.advance(1);
  cluster.answer('data', { error: 'no room' });
  cluster.advance(MINUTE_MS);
  cluster.answer('data');
  t.is(cluster.describeTasks(db), '1:db:1@c');
});

test('on-node-loss=restore: a node that returns before the commit keeps its data and its task', (t) => {
  const cluster = new OperatedCluster();
  const db = backedUp(cluster, { ...RESTORES, 'shoal.volume.on-node-loss.after': '0s' });
  const before = cluster.running(db);
  cluster.stall('copy');
  cluster.lose('a');
  t.is(cluster.describe('data'), 'a 1 ready, restore copy b');
  cluster.nodeState('a', 'ready');
  cluster.settle();
  t.is(cluster.outcomeOf('data', 'restore')?.error, 'cancelled, because node a has returned');
  t.deepEqual(cluster.running(db), before);
});

test('on-node-loss=restore: without a backup nothing is replaced', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], RESTORES);
  cluster.lose('a');
  cluster.advance(60 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready');
  t.regex(cluster.obstacle('data'), /has no backup: run "shoal volume reset data"/);
});

test('adopted data: its task waits for the lost node, also before the mark is removed', (t) => {
  const cluster = new OperatedCluster();
  cluster.database();
  cluster.changeVolume('data', ({ data }) => (data ? { data: { ...data, isAdopted: true } } : {}));
  cluster.lose('a');
  t.is(cluster.describe('data'), 'a 1 ready');
});

test('remove: is refused while a service names the volume, and waits for the task of a removed one', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database();
  cluster.scale(db, 0);
  cluster.settle();
  t.throws(() => remove(cluster, 'data'), { message: /volume is in use by service db/ });
  cluster.scale(db, 1);
  cluster.settle();
  cluster.outcome = (_task, _spec, step) => (step === 'stop' ? 'hangs' : 'works');
  cluster.removeService(db);
  remove(cluster, 'data');
  t.is(cluster.describe('data'), 'a 1 ready, remove stop a');
  cluster.outcome = () => 'works';
  cluster.advance(2 * MINUTE_MS);
  t.is(cluster.view.volumes.get('data'), undefined);
});

test('remove: takes the volume of a slot that was scaled away', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data-{{.Task.Slot}}'], undefined, {
    mode: { kind: 'replicated', replicas: 2 },
  });
  t.throws(() => remove(cluster, 'data-2'), { message: /in use by service db/ });
  cluster.scale(db, 1);
  cluster.settle();
  remove(cluster, 'data-2');
  t.is(cluster.view.volumes.get('data-2')?.data, undefined);
});

test('remove: deletes what a move has left, keeps a stray copy, and the next service does not adopt it', (t) => {
  const cluster = new OperatedCluster();
  cluster.removeService(cluster.database());
  const left = { nodeId: b, asides: [{ path: '/aside', generation: 1, sinceMs: 1, untilMs: 2 }] };
  cluster.changeVolume('data', ({ copies }) => ({ copies: [...copies, left] }));
  cluster.folder('data', 'c');
  remove(cluster, 'data');
  t.deepEqual(
    cluster.volume('data').copies.map(({ nodeId }) => nodeId),
    [c],
  );
  t.throws(() => remove(cluster, 'data'), { message: /only copies, on c: .*--node NODE/ });
  const db = cluster.deploy('db', [mount('data')]);
  t.is(cluster.describeTasks(db), '1:db:1@a');
  remove(cluster, 'data', { nodeId: c });
  t.like(cluster.outcomeOf('data', 'remove'), { nodeId: c, failures: 0 });
  t.is(cluster.tasks(db).length, 1);
  t.throws(() => remove(cluster, 'data', { nodeId: a }), { message: /has its data, and no other copy/ });
});

test('remove: data on a node that is down is forgotten only with force', (t) => {
  const cluster = new OperatedCluster();
  cluster.removeService(cluster.database());
  cluster.settle();
  cluster.lose('a');
  t.throws(() => remove(cluster, 'data'), { message: /node a is down. With --force/ });
  remove(cluster, 'data', { force: true });
  t.is(cluster.describeTasks(cluster.deploy('db', [mount('data')])), '1:db:1@b');
});

test('restore: an update that began while the node was lost starts no task of the old spec', (t) => {
  for (const state of ['down', 'unknown'] as const)
    for (const constraints of [['node.hostname==c'], ['node.hostname!=a', 'node.hostname!=b']]) {
      const cluster = new OperatedCluster();
      const db = cluster.database(['data'], REPOSITORY);
      cluster.nodeState('a', state);
      cluster.settle();
      const container = { ...cluster.get(db).spec.task.container, image: 'db:2' };
      cluster.template(db, { container, placement: { constraints } });
      cluster.settle();
      restore(cluster, 'data');
      cluster.lose('a');
      const started = cluster.tasks(db).filter(({ nodeId }) => nodeId === c);
      t.deepEqual(
        started.map((task) => cluster.imageOf(task)),
        ['db:2'],
        `${state} ${constraints.join()}`,
      );
    }
});

test('restore: a volume on a node that returns does not move to the restored one by itself', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal'], REPOSITORY);
  cluster.lose('a');
  restore(cluster, 'data', { nodeId: c });
  cluster.nodeState('a', 'ready');
  cluster.advance(MINUTE_MS);
  t.regex(cluster.reason(db), /^volume data is on c and volume wal on a/);
});

test('remove: a new service waits until the copies that moves have left are deleted', (t) => {
  const cluster = new OperatedCluster();
  cluster.removeService(cluster.database());
  cluster.settle();
  const left = { nodeId: b, asides: [{ path: '/aside', generation: 1, sinceMs: 1, untilMs: 2 }] };
  cluster.changeVolume('data', ({ copies }) => ({ copies: [...copies, left] }));
  cluster.isStalled = ({ nodeId }) => nodeId === b;
  remove(cluster, 'data');
  const next = cluster.deploy('next', [mount('data')]);
  t.regex(cluster.reason(next), /^volume data is being removed/);
  cluster.answer('data');
  t.is(cluster.describeTasks(next), '1:next:1@a');
});
