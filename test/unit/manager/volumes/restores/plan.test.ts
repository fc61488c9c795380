import test from 'ava';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { planRestore, planUndo, replacedOf } from '#manager/volumes/restores/plan.ts';
import type { RestoreWish } from '#proto/api/restores.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { subjectOf, tagsOf } from '#proto/types/volumes/backups.ts';
import { writerOf } from '#proto/types/volumes/lines.ts';
import { repositoryAccessOf, repositoryOfVolume } from '#proto/types/volumes/repository.ts';
import type { BackupSubject } from '#proto/types/volumes/stored-backup.ts';
import { OperatedCluster, REPOSITORY } from '../../orchestrator/volumes/operations/operated-cluster.ts';
import { mount } from '../../orchestrator/volumes/reporting-cluster.ts';

const OF_SHOP = { labels: { 'com.docker.stack.namespace': 'shop' } };
const HOUR_MS = 3_600_000;

function shop(ofWal = {}): OperatedCluster {
  const cluster = new OperatedCluster();
  cluster.deploy('db', [mount('data', REPOSITORY), mount('wal', { ...REPOSITORY, ...ofWal })], {
    ...OF_SHOP,
    on: 'a',
  });
  cluster.deploy('web', [mount('files', REPOSITORY)], OF_SHOP);
  return cluster;
}

/** Plans with one pause in each hour. A name with `!` has lost its backup. Ids are the name and the hour. */
function plan(
  { view }: OperatedCluster,
  wish: RestoreWish,
  ...pauses: string[]
): { ids: string; warnings: string } {
  const access = repositoryAccessOf(view, REPOSITORY);
  const backups = pauses.flatMap((pause, hour) => {
    const moment = { beganAtMs: hour * HOUR_MS, volumes: pause.replace('!', '').split(' ') };
    const common = { ...access, moment, stack: 'shop', atMs: moment.beganAtMs };
    const saved = pause.split(' ').filter((name) => !name.endsWith('!'));
    return saved.map((name) => ({
      ...common,
      id: `${name}${hour}`,
      volume: { name, uid: '', generation: 1 },
    }));
  });
  const { Volumes, Warnings } = planRestore(view, wish, { access, backups });
  return { ids: Volumes.map(({ BackupID }) => BackupID).join(' '), warnings: Warnings.join('\n') };
}

test('restore plan: a volume takes those of its pause along, unless it is to go alone', (t) => {
  const pauses = ['data wal', 'files', 'data wal'];
  t.deepEqual(plan(shop(), { Volumes: ['wal'] }, ...pauses), { ids: 'data2 wal2', warnings: '' });
  t.is(plan(shop(), { Volumes: ['wal'], BackupID: 'wal0' }, ...pauses).ids, 'data0 wal0');
  const alone = plan(shop(), { Volumes: ['wal'], Alone: true }, ...pauses);
  t.deepEqual(alone, {
    ids: 'wal2',
    warnings: 'Volume data shares a task with a restored one, and stays as it is.',
  });
});

test('restore plan: names excluded files, unless a dump makes up for them', (t) => {
  const excluding = { 'shoal.backup.exclude': '/media,*.tmp' };
  const warningsOf = (labels: object) => plan(shop(labels), { Volumes: ['wal'] }, 'data wal').warnings;
  t.regex(warningsOf(excluding), /^Volume wal excludes \/media, \*\.tmp from/);
  t.is(warningsOf({ ...excluding, 'shoal.backup.restore-command': 'load' }), '');
});

test('restore plan: a stack gets what it had at a time, also after its removal', (t) => {
  const pauses = ['data wal', 'files', 'data wal'];
  for (const cluster of [shop(), new OperatedCluster()]) {
    t.is(plan(cluster, { Stack: 'shop' }, ...pauses).ids, 'data2 files1 wal2');
    const { ids, warnings } = plan(cluster, { Stack: 'shop', At: '1970-01-01T00:30:00Z' }, ...pauses);
    t.is(ids, 'data0 wal0');
    t.regex(warnings, /^Volume files has no backup of that time/);
  }
  t.throws(() => plan(shop(), { Stack: 'blog' }, ...pauses), {
    message: /stack blog has no complete backup/,
  });
});

test('restore plan: half of a pause is passed over with a warning, and refused by its id', (t) => {
  const pauses = ['data wal', 'data wal!'];
  const { ids, warnings } = plan(shop(), { Volumes: ['data'] }, ...pauses);
  t.is(ids, 'data0 wal0');
  t.regex(warnings, /data has a newer backup/);
  t.throws(() => plan(shop(), { Volumes: ['data'], BackupID: 'data1' }, ...pauses), {
    message: /wal has no backup from the same moment/,
  });
});

test('restore plan: a volume that no longer gets backups holds no other back', (t) => {
  const cluster = shop({ 'shoal.backup.schedule': 'never' });
  t.is(plan(cluster, { Stack: 'shop' }, 'data wal', 'data', 'files').ids, 'data1 files2');
});

test('restore plan: an undo needs the replaced folders of all volumes of the last restore', (t) => {
  const cluster = shop();
  const undo = () => planUndo(cluster.view, { Volumes: ['wal'] }).Volumes.map(({ AsidePath }) => AsidePath);
  t.throws(undo, { message: /nothing to undo/ });
  cluster.request((view, context) =>
    beginRestore(view, { items: [{ volume: 'data' }, { volume: 'wal' }] }, context),
  );
  for (const name of ['wal', 'data']) {
    t.throws(undo, { message: /no node reports the replaced data/ });
    const asides = [{ path: `/${name}`, generation: 1, sinceMs: 0 }];
    cluster.changeVolume(name, ({ copies }) => ({ copies: copies.map((copy) => ({ ...copy, asides })) }));
  }
  t.deepEqual(undo().sort(), ['/data', '/wal']);
  const warnings = () => planUndo(cluster.view, { Volumes: ['wal'] }).Warnings.join();
  t.is(warnings(), '');
  cluster.stall('copy');
  cluster.request((view, context) => beginRestore(view, { items: [{ volume: 'wal' }] }, context));
  cluster.answer('wal', { isDone: false, error: 'no room' });
  t.regex(warnings(), /wal failed and changed nothing\. This undoes the earlier restore/);
  cluster.lose('a');
  t.throws(
    () => beginRestore(cluster.view, { items: [{ volume: 'wal', asidePath: '/wal' }] }, cluster.context),
    { message: /is on node a.*make it ready/ },
  );
});

test('restore plan: a service without tasks does not restart', (t) => {
  const cluster = shop();
  t.deepEqual(replacedOf(cluster.view, 'files').Services, ['web']);
  cluster.deploy('web', [mount('files', REPOSITORY)], {
    ...OF_SHOP,
    mode: { kind: 'replicated', replicas: 0 },
  });
  t.deepEqual(replacedOf(cluster.view, 'files').Services, []);
});

test('restore plan: a removed stack is refused if the repository may lack one of its volumes', (t) => {
  const cluster = new OperatedCluster();
  const labels = { ...REPOSITORY, ...OF_SHOP.labels };
  cluster.deploy('db', [mount('shop_data', labels)], OF_SHOP);
  cluster.deploy('web', [mount('shop_files', { ...labels, 'shoal.backup.repository': '/other' })], OF_SHOP);
  const access = repositoryOfVolume(cluster.view, 'shop_data');
  const volume = { name: 'shop_data', uid: 'u', generation: 1 };
  const planWith = ({ view }: OperatedCluster, subject: BackupSubject): unknown => {
    const backups = [{ ...(subjectOf(tagsOf(subject)) as BackupSubject), id: 'b', atMs: 1 }];
    return planRestore(view, { Stack: 'shop' }, { access, backups });
  };
  const tagged = { ...access, volume, stack: 'shop' };
  t.notThrows(() => planWith(cluster, tagged));
  t.throws(() => planWith(new OperatedCluster(), tagged), {
    message: /backups of shop_files are in a repository/,
  });
  t.throws(() => planWith(new OperatedCluster(), { ...writerOf(access), volume }), {
    message: /did not record all/,
  });
});

test('a stack owns a volume that a restore has created from its backup, but not a copy under another name', (t) => {
  const cluster = new OperatedCluster();
  const swarm = cluster.view.cluster as Cluster;
  cluster.commit([
    { kind: 'putCluster', cluster: { ...swarm, spec: { ...swarm.spec, labels: REPOSITORY } } },
  ]);
  cluster.stall('copy');
  for (const item of [{ volume: 'data' }, { volume: 'data', as: 'copy' }]) {
    cluster.request((view, context) => beginRestore(view, { items: [item] }, context));
    cluster.answer(item.as ?? item.volume, { backup: { id: 'b', atMs: 1, sizeBytes: 1 } });
  }
  for (const name of ['data', 'copy']) cluster.deploy(name, [mount(name, OF_SHOP.labels)], OF_SHOP);
  t.deepEqual(
    ['data', 'copy'].map((name) => cluster.view.volumes.get(name)?.createdBy),
    ['shop', undefined],
  );
});
