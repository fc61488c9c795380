import test from 'ava';
import { judgeRollout } from '#manager/orchestrator/rollout/judge.ts';
import { volumeStartPolicy } from '#manager/orchestrator/rollout/policies.ts';
import { ServiceState } from '#manager/orchestrator/service-state.ts';
import { whyNotLoaded } from '#manager/orchestrator/volumes/operations/begin.ts';
import { beginBackup, beginMove } from '#manager/orchestrator/volumes/operations/requests.ts';
import type { RestoreItem } from '#manager/orchestrator/volumes/operations/restores.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { mount } from '../reporting-cluster.ts';
import { OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const DUMP = { ...REPOSITORY, 'shoal.backup.restore-command': 'load', 'shoal.backup.mode': 'live' };
const backup = { id: 'abcd1234', atMs: 5_000, sizeBytes: 1 };

function restore(cluster: OperatedCluster, ...items: RestoreItem[]): number {
  cluster.stall('copy', 'load');
  return cluster.request((view, context) => beginRestore(view, { items }, context)).operationId;
}

/** Returns a cluster whose volume `data` waits for its node in the phase `load`. */
function loading(): { cluster: OperatedCluster; db: ServiceId; id: number } {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], DUMP);
  const id = restore(cluster, { volume: 'data' });
  cluster.answer('data', { backup });
  return { cluster, db, id };
}

function twoServices(): OperatedCluster {
  const cluster = new OperatedCluster();
  cluster.deploy('db', [mount('data', REPOSITORY), mount('wal', REPOSITORY)], { on: 'a' });
  cluster.deploy('web', [mount('uploads', REPOSITORY)], { on: 'b' });
  restore(cluster, { volume: 'data' }, { volume: 'wal' }, { volume: 'uploads' });
  return cluster;
}

test('restore: volumes on several nodes get their new data in one transaction', (t) => {
  const cluster = twoServices();
  cluster.invariant = ({ volumes }) =>
    t.is(new Set([...volumes.all()].map(({ data }) => data?.stamp.generation)).size, 1);
  for (const name of ['wal', 'uploads', 'data']) cluster.answer(name, { backup, asOfMs: 4_000 });
  t.deepEqual(
    ['data', 'wal', 'uploads'].map((name) => cluster.describe(name)),
    ['a 2 ready', 'a 2 ready', 'b 2 ready'],
  );
  t.like(cluster.volume('wal').data?.replacement, { asOfMs: 4_000, former: { nodeId: 'a', generation: 1 } });
});

test('restore: if one download fails, no volume changes', (t) => {
  const cluster = twoServices();
  for (const name of ['wal', 'data']) cluster.answer(name, { backup });
  cluster.answer('uploads', { error: 'no room' });
  t.is(cluster.describe('data'), 'a 1 ready');
  t.regex(cluster.outcomeOf('data', 'restore')?.error ?? '', /uploads, which goes with it, failed: no room/);
});

test('load: the restore ends, and backups begin, only when the dump is loaded', (t) => {
  const { cluster, db, id } = loading();
  t.is(cluster.volume('data').operation?.load?.taskId, cluster.running(db)[0]?.id);
  t.throws(() => beginBackup(cluster.view, 'data', cluster.context), {
    message: /restore .* is in progress/,
  });
  cluster.answer('data');
  t.like(cluster.outcomeOf('data', 'restore'), { id, error: undefined });
  t.notThrows(() => beginBackup(cluster.view, 'data', cluster.context));
});

test('load: after an interruption the same backup is downloaded again, at most three times', (t) => {
  const { cluster, id } = loading();
  for (const generation of [3, 4]) {
    cluster.answer('data', { isInterrupted: true });
    t.like(cluster.volume('data').operation, { id, step: 'download', restoreFrom: { backupId: backup.id } });
    cluster.answer('data', { backup });
    t.is(cluster.describe('data'), `a ${generation} ready, restore load a`);
  }
  cluster.answer('data', { isInterrupted: true });
  t.regex(cluster.outcomeOf('data', 'restore')?.error ?? '', /each of 3 attempts/);
  t.is(cluster.volume('data').data?.replacement?.former?.generation, 1);
});

test('load: a failure blocks backups, and a corrected command gets clean files', (t) => {
  const { cluster } = loading();
  cluster.answer('data', { error: 'syntax error' });
  cluster.advance(3_600_000);
  t.is(cluster.describe('data'), 'a 2 ready');
  t.throws(() => beginBackup(cluster.view, 'data', cluster.context), { message: /is not loaded.*--undo/ });
  cluster.deploy('db', [mount('data', { ...DUMP, 'shoal.backup.restore-command': 'load better' })]);
  t.is(cluster.volume('data').operation?.step, 'download');
});

for (const retried of [backup.id, 'ef567890'])
  test(`load: after a failure and a restore of ${retried}, all volumes keep their first data for an undo`, (t) => {
    const cluster = new OperatedCluster();
    cluster.database(['data'], DUMP);
    cluster.deploy('web', [mount('uploads', REPOSITORY)]);
    const names = ['data', 'uploads'];
    const attempt = (id: string, result: { error?: string }, generation: number): void => {
      const operationId = restore(cluster, ...names.map((volume) => ({ volume, backupId: id })));
      for (const name of names) cluster.answer(name, { backup: { ...backup, id } });
      cluster.answer('data', result);
      for (const name of names)
        t.like(cluster.volume(name).data?.replacement, { operationId, former: { generation } });
    };
    attempt(backup.id, { error: 'syntax error' }, 1);
    attempt(retried, {}, 1);
    attempt(retried, {}, 3);
  });

test('load: it begins again when a lost node returns', (t) => {
  const { cluster } = loading();
  cluster.lose('a');
  t.is(cluster.describe('data'), 'a 2 ready');
  t.regex(whyNotLoaded(cluster.view, cluster.volume('data')) ?? '', /starts again when its node is back/);
  cluster.nodeState('a', 'ready');
  cluster.settle();
  t.is(cluster.volume('data').operation?.step, 'download');
});

test('load: an unused volume keeps its dump for its first service, also through a move', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], DUMP);
  restore(cluster, { volume: 'data', as: 'trial' });
  cluster.answer('trial', { backup });
  t.like(cluster.outcomeOf('trial', 'restore'), { failures: 0, error: undefined });
  cluster.stall('load');
  cluster.request((view, context) => beginMove(view, 'trial', {}, context));
  const copy = cluster.deploy('copy', [mount('trial', DUMP)]);
  t.deepEqual(cluster.volume('trial').operation?.load?.admitted, [cluster.running(copy)[0]?.id]);
});

test('load: other tasks of the volume wait, unless the loading one depends on them', (t) => {
  const cluster = new OperatedCluster();
  const mounts = [mount('data', { ...DUMP, 'shoal.backup.service': 'loader' })];
  const db = cluster.deploy('db', mounts);
  const loader = cluster.deploy('loader', mounts, { labels: { 'shoal.depends-on': 'db' } });
  cluster.deploy('web', mounts);
  restore(cluster, { volume: 'data' });
  cluster.answer('data', { backup });
  const ids = [db, loader].map((id) => cluster.running(id)[0]?.id);
  t.deepEqual(cluster.volume('data').operation?.load, { taskId: ids[1], admitted: ids.toSorted() });
});

test('restore: the volumes of a task can go to another node together, and not alone', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data', 'wal'], REPOSITORY);
  const onB = (...names: string[]) =>
    cluster.request((view, context) =>
      beginRestore(view, { items: names.map((volume) => ({ volume })), nodeId: 'b' as NodeId }, context),
    );
  t.throws(() => onB('data'), { message: /shares a task with volume wal/ });
  onB('data', 'wal');
  t.deepEqual([cluster.describe('data'), cluster.describe('wal')], ['b 2 ready', 'b 2 ready']);
});

test('restore: a task that refuses its data after three seconds has failed', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], REPOSITORY);
  restore(cluster, { volume: 'data' });
  cluster.answer('data', { backup });
  const sinceMs = cluster.nowMs;
  const result = () => {
    const state = new ServiceState(cluster.view, cluster.view.services.get(db) as Service);
    return judgeRollout(state, volumeStartPolicy(state, 'data', sinceMs), cluster).verdict?.result;
  };
  cluster.advance(3_000);
  t.is(result(), undefined);
  cluster.report(cluster.running(db)[0] as Task, { state: TaskState.Failed });
  t.is(result(), 'failed');
});

test('load: files on a node that does not suit their first service move before it', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], DUMP);
  restore(cluster, { volume: 'data', as: 'trial' });
  cluster.answer('trial', { backup });
  cluster.stall('load');
  const on = cluster.volume('trial').data?.nodeId === 'a' ? 'b' : 'a';
  const copy = cluster.deploy('copy', [mount('trial', DUMP)], { on });
  t.like(cluster.running(copy), [{ nodeId: on }]);
  t.like(cluster.volume('trial').operation, { step: 'load', nodeId: on });
});
