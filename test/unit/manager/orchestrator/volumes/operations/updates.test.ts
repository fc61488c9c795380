import test from 'ava';
import { newDeployment } from '#manager/deployments/control/deployments.ts';
import { beginMove } from '#manager/orchestrator/volumes/operations/requests.ts';
import { deriveId, type NodeId, type ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

/** Runs `db:1` on node a, then updates the service to `db:2` on another node. */
function updateTo(
  cluster: OperatedCluster,
  node: string,
  spec: Partial<ServiceSpec> = {},
  name = 'data',
): ServiceId {
  const labels = { 'shoal.update.deadline': '1m', ...spec.labels };
  const db = cluster.deploy('db', [mount(name)], { ...spec, labels, on: 'a' });
  cluster.advance(MINUTE_MS);
  const container = { ...cluster.get(db).spec.task.container, image: 'db:2' };
  cluster.template(db, { container, placement: { constraints: [`node.hostname==${node}`] } });
  cluster.settle();
  return db;
}

function statusOf(cluster: OperatedCluster, id: ServiceId): string {
  const { state, message } = cluster.get(id).update ?? {};
  return `${state}: ${message}`;
}

test('a new constraint and image: the old task runs during a move that outlasts the deadline', (t) => {
  const cluster = new OperatedCluster();
  cluster.stall('copy', 'finish');
  const db = updateTo(cluster, 'b');
  cluster.advance(5 * MINUTE_MS);
  t.is(cluster.describeTasks(db), '1:db:1@a');
  t.is(statusOf(cluster, db), 'updating: update in progress: volume data moves to node b');
  cluster.answer('data');
  cluster.advance(2 * MINUTE_MS);
  cluster.answer('data');
  t.is(cluster.describeTasks(db), '1:db:2@b');
  cluster.advance(MINUTE_MS);
  t.is(statusOf(cluster, db), 'completed: update completed');
  t.is(cluster.writersMax, 1);
});

test('a failed move pauses the update, and the old revision runs at the source', (t) => {
  const cluster = new OperatedCluster();
  cluster.stall('finish');
  const db = updateTo(cluster, 'b');
  cluster.answer('data', { error: 'no room' });
  cluster.advance(30 * MINUTE_MS);
  t.is(statusOf(cluster, db), 'paused: update paused because the move of volume data failed: no room');
  t.is(cluster.describe('data'), 'a 1 ready');
  cluster.crash(db);
  t.is(cluster.describeTasks(db), '1:db:1@a');
  cluster.stall();
  cluster.request((view, context) => beginMove(view, 'data', { nodeId: 'b' as NodeId }, context));
  t.is(cluster.describeTasks(db), '1:db:2@b');
});

test('a failed move rolls the update back, if that is its failure action', (t) => {
  const cluster = new OperatedCluster();
  cluster.stall('finish');
  const db = updateTo(cluster, 'b', { update: { failureAction: 'rollback' } });
  cluster.answer('data', { error: 'no room' });
  cluster.advance(MINUTE_MS);
  t.regex(statusOf(cluster, db), /^rollback_completed: .*the move of volume data failed: no room$/);
  t.is(cluster.describeTasks(db), '1:db:1@a');
});

test('with the failure action continue, the move is retried until the update completes', (t) => {
  const cluster = new OperatedCluster();
  cluster.stall('copy');
  const db = updateTo(cluster, 'b', { update: { failureAction: 'continue' } });
  cluster.answer('data', { error: 'no room' });
  t.regex(statusOf(cluster, db), /^updating: .*no room$/);
  cluster.stall();
  cluster.advance(MINUTE_MS);
  t.is(statusOf(cluster, db), 'completed: update completed');
  t.is(cluster.describeTasks(db), '1:db:2@b');
});

test('a failed move fails a deployment, also with the failure action continue', (t) => {
  const cluster = new OperatedCluster();
  const settings = { labels: { [STACK_LABEL]: 'shop' }, update: { failureAction: 'continue' } } as const;
  const db = cluster.deploy('shop_db', [mount('data')], { ...settings, on: 'a' });
  cluster.advance(MINUTE_MS);
  cluster.stall('copy');
  const { spec: present } = cluster.get(db);
  const task = { ...present.task, placement: { constraints: ['node.hostname==b'] } };
  const objects = { services: [{ ...present, task }], networks: [], secrets: [], configs: [] };
  const spec = { ...objects, keepsOthers: false, replaces: false, observeMs: 0 };
  cluster.commit([newDeployment(cluster.view, { stack: 'shop', spec }, deriveId('1'), cluster.nowMs)]);
  cluster.settle();
  cluster.answer('data', { error: 'no room' });
  cluster.advance(MINUTE_MS);
  const status = cluster.view.deployments.byStack('shop')[0]?.status;
  t.is(status?.result, 'rolled-back');
  t.regex(status?.failure?.message ?? '', /the move of volume data failed: no room/);
});

test('a constraint that no node meets pauses the update at its deadline, and stops no task', (t) => {
  const cluster = new OperatedCluster();
  const db = updateTo(cluster, 'typo');
  t.regex(statusOf(cluster, db), /^updating: .*volume data cannot move: no suitable node/);
  cluster.advance(MINUTE_MS);
  t.regex(statusOf(cluster, db), /^paused: .*volume data cannot move: no suitable node/);
  t.is(cluster.tasks(db).length, 1);
  t.is(cluster.describeTasks(db), '1:db:1@a');
});

test('a new image that fails on the target is rolled back, and the data returns', (t) => {
  const cluster = new OperatedCluster();
  cluster.outcome = (_task, { container }, step) =>
    container.image === 'db:2' && step === 'start' ? 'fails' : 'works';
  const db = updateTo(cluster, 'b', { update: { failureAction: 'rollback' } });
  cluster.advance(MINUTE_MS);
  t.regex(statusOf(cluster, db), /^rollback_completed/);
  t.is(cluster.describe('data'), 'a 3 ready');
  t.is(cluster.describeTasks(db), '1:db:1@a');
});

test('only the volumes of canaries move until these are promoted', (t) => {
  const cluster = new OperatedCluster();
  const labels = { 'shoal.update.canary': '1' };
  const db = updateTo(
    cluster,
    'b',
    { labels, mode: { kind: 'replicated', replicas: 3 } },
    'data-{{.Task.Slot}}',
  );
  t.is(cluster.describeTasks(db), '1:db:2@b 2:db:1@a 3:db:1@a');
  cluster.advance(30 * MINUTE_MS);
  t.is(cluster.describeTasks(db), '1:db:2@b 2:db:2@b 3:db:2@b');
});

test('a node that loses its label: the task runs there after a failed move, until a retry succeeds', (t) => {
  const cluster = new OperatedCluster();
  for (const name of ['a', 'b']) cluster.node(name, { labels: { disk: 'fast' } });
  const db = cluster.database();
  cluster.template(db, { placement: { constraints: ['node.labels.disk==fast'] }, forceUpdate: 1 });
  cluster.advance(MINUTE_MS);
  cluster.stall('finish');
  cluster.node('a', { labels: {} });
  cluster.settle();
  cluster.answer('data', { error: 'no room' });
  t.is(cluster.describeTasks(db), '1:db:1@a');
  cluster.stall();
  cluster.advance(MINUTE_MS);
  t.is(cluster.describeTasks(db), '1:db:1@b');
});

test('a new service whose constraint excludes the data starts after the move', (t) => {
  const cluster = new OperatedCluster();
  cluster.removeService(cluster.database());
  cluster.settle();
  cluster.stall('copy');
  const next = cluster.deploy('next', [mount('data')], { on: 'c' });
  t.is(cluster.describeTasks(next), '');
  cluster.answer('data');
  t.is(cluster.describeTasks(next), '1:next:1@c');
});

test('an update during the last copy does not miss its deadline for it', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], undefined, { labels: { 'shoal.update.deadline': '1m' } });
  cluster.stall('finish');
  cluster.drain('a');
  cluster.image(db, 'db:2');
  cluster.advance(3 * MINUTE_MS);
  cluster.answer('data');
  cluster.advance(MINUTE_MS);
  t.is(statusOf(cluster, db), 'completed: update completed');
  t.is(cluster.describeTasks(db), '1:db:2@b');
});

test('frequent backups do not put off the deadline of a task that never becomes healthy', (t) => {
  const cluster = new OperatedCluster();
  const labels = { ...REPOSITORY, 'shoal.backup.mode': 'live', 'shoal.backup.schedule': '*/5 * * * *' };
  const db = cluster.database(['data'], labels);
  cluster.outcome = (_task, _spec, step) => (step === 'start' ? 'hangs' : 'works');
  cluster.image(db, 'db:2');
  cluster.advance(11 * MINUTE_MS);
  t.is(cluster.outcomeOf('data', 'backup')?.failures, 0);
  t.regex(statusOf(cluster, db), /^paused: .*was not healthy within 600 s/);
});
