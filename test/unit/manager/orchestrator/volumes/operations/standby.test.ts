import test from 'ava';
import {
  beginBackup,
  beginFailover,
  beginMove,
  beginReset,
} from '#manager/orchestrator/volumes/operations/requests.ts';
import { isOlderThanStop } from '#manager/orchestrator/volumes/operations/standby-writers.ts';
import { lossesOfStart } from '#manager/orchestrator/volumes/stopped-users.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { leaseHolderOf } from '#proto/types/volumes/rules.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const STANDBY = { 'shoal.volume.standby': '1m' };
const AUTOMATIC = { 'shoal.volume.on-node-loss': 'standby' };

/** The data is on a, and its copies are on `other`. */
function withCopy(labels: LabelMap, volumes = ['data']) {
  const cluster = new OperatedCluster();
  const db = cluster.database(volumes, labels);
  cluster.advance(MINUTE_MS);
  return { cluster, db, other: cluster.volume('data').standby?.nodeId as NodeId };
}

function failOver(cluster: OperatedCluster, force = false): void {
  cluster.request((view, context) => beginFailover(view, 'data', { force }, context));
}

test('standby: a round stops no task, and its copy counts from the start of the pause, once the other node has it', (t) => {
  const { cluster, db, other } = withCopy(STANDBY);
  const before = cluster.volume('data').standby;
  cluster.stall('copy', 'finish', 'upload');
  cluster.advance(MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready, standby copy a');
  cluster.answer('data');
  const atMs = cluster.nowMs;
  cluster.advance(1_000);
  cluster.answer('data', { pauseMs: 40 });
  t.is(cluster.describe('data'), `a 1 ready, standby upload ${other}`);
  t.deepEqual(cluster.volume('data').standby, before);
  cluster.answer('data');
  t.like(cluster.volume('data').standby, { nodeId: other, atMs, pauseMs: 40 });
  t.is(cluster.tasks(db).length, 1);
});

test('standby: a failed round keeps the copy, and after three another node is tried', (t) => {
  const { cluster, other } = withCopy(STANDBY);
  const before = cluster.volume('data').standby;
  cluster.stall('upload');
  for (let failures = 0; failures < 3; failures++) {
    cluster.advance(MINUTE_MS);
    cluster.answer('data', { error: 'no space left' });
  }
  t.deepEqual(cluster.volume('data').standby, before);
  cluster.stall();
  cluster.advance(MINUTE_MS);
  t.not(cluster.volume('data').standby?.nodeId, other);
});

test('standby: after failures, a round begins as soon as the node of the copy is back', (t) => {
  const { cluster, other } = withCopy(STANDBY);
  cluster.lose(other);
  for (const ms of [MINUTE_MS, MINUTE_MS, 1_000]) cluster.advance(ms);
  t.truthy(cluster.outcomeOf('data', 'standby')?.failures);
  cluster.nodeState(other, 'ready');
  cluster.settle();
  t.like(cluster.volume('data').standby, { nodeId: other, atMs: cluster.nowMs });
});

test('standby: a move takes the place of a round, and goes to the copy', (t) => {
  const { cluster, other } = withCopy(STANDBY);
  cluster.stall('upload');
  cluster.advance(MINUTE_MS);
  cluster.stall();
  cluster.request((view, context) => beginMove(view, 'data', {}, context));
  t.is(cluster.describe('data'), `${other} 2 ready`);
  t.not(cluster.volume('data').standby?.nodeId, other);
});

test('standby: the copy is given up with its label, and with the data that a reset replaces', (t) => {
  const { cluster, db } = withCopy(STANDBY);
  cluster.stall('copy');
  cluster.request((view, context) => beginReset(view, 'data', {}, context));
  t.is(cluster.volume('data').standby, undefined);
  cluster.stall();
  cluster.advance(MINUTE_MS);
  t.not(cluster.volume('data').standby, undefined);
  const tasks = cluster.running(db);
  cluster.database(['data'], { 'shoal.volume.standby': 'never' });
  t.is(cluster.volume('data').standby, undefined);
  t.deepEqual(cluster.running(db), tasks);
});

test('failover: without the label for it the task waits, and the command takes all volumes of the task', (t) => {
  const { cluster, db, other } = withCopy(STANDBY, ['data', 'wal']);
  t.throws(() => failOver(cluster), { message: /its node is up and has newer data/ });
  cluster.lose('a');
  cluster.advance(60 * MINUTE_MS);
  t.regex(cluster.reason(db), /shoal volume failover data/);
  failOver(cluster);
  t.deepEqual(
    ['data', 'wal'].map((name) => cluster.describe(name)),
    [`${other} 2 ready`, `${other} 2 ready`],
  );
  t.is(cluster.describeTasks(db), `1:db:1@${other}`);
});

test('failover: no lease is granted from its start on, and the new task waits for the node of the copy', (t) => {
  const { cluster, db, other } = withCopy(AUTOMATIC);
  t.is(leaseHolderOf(cluster.volume('data')), 'a' as NodeId);
  cluster.stall('copy');
  cluster.lose('a');
  t.is(cluster.describe('data'), `a 1 ready, failover copy ${other}`);
  t.is(leaseHolderOf(cluster.volume('data')), undefined);
  t.is(cluster.describeTasks(db), '1:db:1@a');
  cluster.answer('data');
  t.is(cluster.describeTasks(db), `1:db:1@${other}`);
});

test('failover: a node that returns in time keeps its data, its task and its lease', (t) => {
  const { cluster, db } = withCopy(AUTOMATIC);
  const tasks = cluster.running(db).map(({ id }) => id);
  cluster.stall('copy');
  cluster.lose('a');
  cluster.nodeState('a', 'ready');
  cluster.settle();
  t.is(cluster.describe('data'), 'a 1 ready');
  t.is(leaseHolderOf(cluster.volume('data')), 'a' as NodeId);
  t.deepEqual(
    cluster.running(db).map(({ id }) => id),
    tasks,
  );
});

test('failover: a copy that was not renewed for long is a danger', (t) => {
  const { cluster, other } = withCopy(AUTOMATIC);
  cluster.stall('upload');
  cluster.advance(60 * MINUTE_MS);
  cluster.lose('a');
  t.regex(cluster.obstacle('data'), /long before the loss.*failover data --accept old-data:data/);
  t.throws(() => failOver(cluster, true), { message: /--accept/ });
  cluster.request((view, context) => beginFailover(view, 'data', { accepted: ['old-data:data'] }, context));
  t.regex(cluster.describe('data'), new RegExp(`^${other} 2 ready`));
});

test("failover: a task in the host's network cannot be silenced, so the operator decides", (t) => {
  const { cluster, db } = withCopy(AUTOMATIC);
  cluster.template(db, { networks: [{ target: 'net-host' }] });
  cluster.advance(MINUTE_MS);
  cluster.lose('a');
  t.regex(cluster.obstacle('data'), /may still run, because service db is in the host's network/);
});

test('a backup in the mode pause stops no task', (t) => {
  const { cluster, db } = withCopy({ ...REPOSITORY, 'shoal.backup.mode': 'pause' }, ['data', 'wal']);
  cluster.stall('finish');
  cluster.request((view, context) => beginBackup(view, 'data', context));
  t.like(cluster.volume('wal').operation, { step: 'pause', pausesWith: ['data', 'wal'] });
  cluster.stall();
  cluster.settle();
  t.is(cluster.outcomeOf('wal', 'backup')?.failures, 0);
  t.is(cluster.tasks(db).length, 1);
});

test('standby: a stop refreshes the copy at once, and a start without the node warns of a loss', (t) => {
  for (const isCopied of [true, false]) {
    const { cluster, db } = withCopy({ ...AUTOMATIC, 'shoal.volume.standby': '1h' });
    const losses = () =>
      [...cluster.view.services.all()].flatMap((each) => lossesOfStart(cluster.view, each));
    cluster.advance(MINUTE_MS);
    if (!isCopied) cluster.stall('upload');
    const stopMs = cluster.nowMs;
    cluster.commit([{ kind: 'setStopped', serviceId: db, on: true }]);
    cluster.settle();
    cluster.advance(MINUTE_MS);
    t.is((cluster.volume('data').standby?.atMs ?? 0) >= stopMs, isCopied);
    t.deepEqual(losses(), []);
    cluster.lose('a');
    t.regex(losses().join(), /by its standby copy, which can lose writes/);
  }
});

function scale(cluster: OperatedCluster, id: ServiceId, replicas: number): void {
  cluster.scale(id, replicas);
  cluster.settle();
  cluster.advance(MINUTE_MS);
}

test('standby: scaling to 0 refreshes the copy once, and a failover reports what a program on the server may have written since', (t) => {
  const { cluster, db, other } = withCopy({ ...AUTOMATIC, 'shoal.volume.standby': '1h' });
  const atMs = cluster.nowMs;
  scale(cluster, db, 0);
  t.like(cluster.volume('data').standby, { atMs, writers: [] });
  t.false(isOlderThanStop(cluster.view, cluster.volume('data')));
  cluster.lose('a');
  scale(cluster, db, 1);
  t.like(cluster.volume('data'), { data: { nodeId: other }, losses: [{ fromMs: atMs }] });
});

test('standby: a task that ran during or after the last refresh counts as a loss, although it is deleted', (t) => {
  for (const isDuring of [true, false]) {
    const { cluster, db } = withCopy({ ...AUTOMATIC, 'shoal.volume.standby': '1h' });
    if (isDuring) cluster.stall('upload');
    scale(cluster, db, 0);
    cluster.stall('upload');
    scale(cluster, db, 1);
    scale(cluster, db, 0);
    if (isDuring) cluster.answer('data');
    t.is(cluster.tasks(db).length, 0);
    t.true(isOlderThanStop(cluster.view, cluster.volume('data')));
    cluster.lose('a');
    scale(cluster, db, 1);
    t.is(cluster.volume('data').losses?.length, 1);
  }
});
