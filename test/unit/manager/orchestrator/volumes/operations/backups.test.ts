import test from 'ava';
import {
  nextBackupAtMs,
  parseBackupSchedule,
} from '#manager/orchestrator/volumes/operations/backup-schedule.ts';
import { beginBackup } from '#manager/orchestrator/volumes/operations/requests.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const HOURLY = { ...REPOSITORY, 'shoal.backup.schedule': '@hourly' };

function untilDue(cluster: OperatedCluster, name = 'data'): void {
  cluster.advance((nextBackupAtMs(cluster.view, cluster.volume(name)) ?? 0) - cluster.nowMs);
}

test('backup: the task is stopped for the last copy only, and the upload is recorded', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], REPOSITORY);
  cluster.stall('finish', 'upload');
  cluster.request((view, context) => beginBackup(view, 'data', context));
  t.is(cluster.describeTasks(db), '');
  cluster.answer('data');
  t.is(cluster.describe('data'), 'a 1 ready, backup upload a');
  t.is(cluster.describeTasks(db), '1:db:1@a');
  const backup = { id: 'abc', atMs: 1, sizeBytes: 2, repository: '/backups' };
  cluster.answer('data', { backup });
  t.is(cluster.describe('data'), 'a 1 ready');
  t.deepEqual(cluster.volume('data').lastBackup, backup);
});

test('backup: with a command no task stops', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], { ...HOURLY, 'shoal.backup.command': 'dump' });
  untilDue(cluster);
  t.like(cluster.outcomeOf('data', 'backup'), { failures: 0, startedAtMs: cluster.nowMs });
  t.is(cluster.tasks(db).length, 1);
});

test('schedule: a service with two volumes stops once, and the failure of one spares the other', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data', 'wal'], HOURLY);
  t.is(cluster.outcomeOf('data', 'backup'), undefined);
  untilDue(cluster);
  t.is(cluster.nowMs % (60 * MINUTE_MS), 0);
  t.is(cluster.tasks(db).length, 2);
  t.is(cluster.outcomeOf('wal', 'backup')?.failures, 0);
  cluster.stall('copy');
  untilDue(cluster);
  cluster.answer('data');
  cluster.answer('wal', { error: 'wrong password' });
  t.like(cluster.outcomeOf('data', 'backup'), { failures: 0, startedAtMs: cluster.nowMs });
  t.is(cluster.outcomeOf('wal', 'backup')?.error, 'wrong password');
});

test('schedule: a failed backup is retried three times, then at its next time', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], HOURLY);
  cluster.stall('copy');
  const minutes = Array.from({ length: 5 }, () => {
    untilDue(cluster);
    cluster.answer('data', { error: 'unreachable' });
    return new Date(cluster.nowMs).getUTCMinutes();
  });
  t.deepEqual(minutes, [0, 1, 3, 7, 0]);
});

test('schedule: replicas with a volume each are stopped one after the other', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data-{{.Task.Slot}}'], HOURLY, { mode: { kind: 'replicated', replicas: 4 } });
  cluster.invariant = (view) => {
    t.true(cluster.running(db).length >= 3);
    t.true([...view.volumes.all()].filter(({ operation }) => operation).length <= 2);
  };
  untilDue(cluster, 'data-1');
  t.is(cluster.tasks(db).length, 8);
});

test('schedule: a backup that cannot begin is recorded as failed', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], { 'shoal.backup.schedule': '@hourly' });
  untilDue(cluster);
  t.regex(cluster.outcomeOf('data', 'backup')?.error ?? '', /no repository for backups is set/);
});

test('schedule: that of the swarm applies to volumes in use, unless their label says never', (t) => {
  const scheduled = (labels: Record<string, string>, isRemoved = false): boolean => {
    const cluster = new OperatedCluster();
    const db = cluster.database(['data'], labels);
    const row = cluster.view.cluster;
    if (row)
      cluster.commit([{ kind: 'putCluster', cluster: { ...row, spec: { ...row.spec, labels: HOURLY } } }]);
    if (isRemoved) cluster.removeService(db);
    cluster.advance(60 * MINUTE_MS);
    return cluster.outcomeOf('data', 'backup') !== undefined;
  };
  t.deepEqual(
    [scheduled({}), scheduled({ 'shoal.backup.schedule': 'never' }), scheduled({}, true)],
    [true, false, false],
  );
});

test('schedule: an expression that is invalid or never due is refused', (t) => {
  for (const text of ['often', '0 0 30 2 *'])
    t.throws(() => parseBackupSchedule({ 'shoal.backup.schedule': text }), {
      message: /^invalid label shoal.backup.schedule=/,
    });
});

test('backup: while an update is paused, the task that it stops returns with the spec that worked', (t) => {
  const cluster = new OperatedCluster();
  const db = cluster.database(['data'], HOURLY);
  cluster.outcome = (_task, { container }) => (container.image === 'missing' ? 'fails' : 'works');
  cluster.image(db, 'missing');
  cluster.settle();
  t.is(cluster.get(db).update?.state, 'paused');
  untilDue(cluster);
  t.is(cluster.outcomeOf('data', 'backup')?.failures, 0);
  t.is(cluster.describeTasks(db), '1:db:1@a');
});
