import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { checkTestable } from '#manager/restore-tests/plan/requests.ts';
import { DAY_MS, HOUR_MS } from '#proto/base/duration.ts';
import { clusterRow } from '../leader/rows.ts';
import type { TestedCluster } from './tested-cluster.ts';
import { GB, saved, shop } from './tested-cluster.ts';

function errorOf(cluster: TestedCluster): string {
  cluster.begin({ Check: 'true', Service: 'db' });
  return cluster.until()?.error ?? '';
}

test('restore test: succeeds for a good backup, changes no other row, and leaves none', (t) => {
  const cluster = shop();
  const rows = () => [
    ...cluster.view.tasks.all(),
    ...cluster.view.volumes.all(),
    ...cluster.view.services.all(),
  ];
  const before = rows();
  cluster.begin({ Check: 'true' });
  t.like(cluster.until(), { error: undefined, hasCheck: true, volumes: ['shop_data'] });
  t.deepEqual([rows(), cluster.leftovers], [before, []]);
});

test('restore test: a failed check is the only problem, until a test succeeds', (t) => {
  const cluster = shop();
  const seen = new Set<string>();
  cluster.invariant = () => cluster.problems.map((problem) => seen.add(problem));
  cluster.begin({ Check: 'false' });
  t.regex(cluster.until()?.error ?? '', /^the check has failed/);
  t.deepEqual([...seen], ['stack shop: its restore test has failed']);
  t.deepEqual([cluster.row?.lastSuccess, cluster.leftovers], [undefined, []]);
  t.deepEqual([errorOf(cluster), cluster.problems], ['', []]);
});

test('restore test: without a check it does not pass, and is a problem', (t) => {
  const cluster = shop();
  cluster.begin();
  t.like(cluster.until(), { error: undefined, hasCheck: false });
  t.is(cluster.row?.lastSuccess, undefined);
  t.deepEqual(cluster.problems, ['stack shop: its restored copy was started, not checked']);
  t.is(
    findProblems({ view: cluster.view, nowMs: cluster.nowMs })[0]?.next,
    'shoal backup test shop --check COMMAND',
  );
});

test('restore test: fails if the service crashes with the restored data', (t) => {
  const cluster = shop();
  cluster.outcome = ({ serviceId }, _spec, step) =>
    step === 'start' && serviceId !== 'service-shop_db' ? 'fails' : 'works';
  t.regex(errorOf(cluster), /^a service does not start/);
  t.deepEqual(cluster.leftovers, []);
});

test('restore test: does not succeed before one leader has watched the tasks', (t) => {
  const cluster = shop();
  cluster.begin();
  cluster.until('starting');
  for (let step = 0; step < 30; step++) cluster.tick(cluster.nowMs);
  t.is(cluster.row?.run?.stage, 'starting');
  t.like(cluster.until(), { error: undefined, volumes: ['shop_data'] });
});

test('restore test: waits for the dump, and fails with its restore command', (t) => {
  const cluster = shop({}, { 'shoal.backup.restore-command': 'load' });
  cluster.stall('copy', 'load');
  cluster.begin();
  cluster.until('restoring');
  const name = `${cluster.copy}_shop_data`;
  cluster.answer(name, { backup: { id: 'abcd0000', atMs: 1, sizeBytes: 1 } });
  for (let step = 0; step < 15; step++) cluster.tick();
  t.is(cluster.row?.run?.stage, 'starting');
  cluster.answer(name, { error: 'the dump is incomplete' });
  t.is(cluster.until()?.error, 'volume shop_data was not restored: the dump is incomplete');
  t.deepEqual(cluster.leftovers, []);
});

test('restore test: a download that hangs ends at the timeout', (t) => {
  const cluster = shop();
  cluster.stall('copy');
  cluster.begin({ Timeout: '30s' });
  t.is(cluster.until()?.error, 'it was still downloading the backups at its timeout of 30s');
  t.deepEqual(cluster.leftovers, []);
});

test('restore test: fails for a volume without a backup, unless that is meant', (t) => {
  const cluster = shop();
  cluster.member('shop_web', { mounts: [saved('shop_files')] });
  t.regex(errorOf(cluster), /^volume shop_files has no backup/);
  cluster.member('shop_web', { mounts: [saved('shop_files', { 'shoal.backup.schedule': 'never' })] });
  t.is(errorOf(cluster), '');
  t.deepEqual(cluster.row?.last?.warnings, ['volume shop_files gets no backups, so its data is not tested']);
});

test('restore test: fails for a dump without a restore command, and for the backup of an earlier volume', (t) => {
  const cluster = shop();
  cluster.backups = cluster.backups.map((backup) => ({ ...backup, contents: 'dump' as const }));
  t.regex(errorOf(cluster), /has a dump that nothing would load/);
  const volume = { name: 'shop_data', uid: 'earlier', generation: 1 };
  cluster.backups = cluster.backups.map((backup) => ({ ...backup, volume }));
  t.regex(errorOf(cluster), /has no complete backup/);
});

test('restore test: fails for a dump that only a service which has ended could load', (t) => {
  const cluster = shop();
  const mounts = [saved('shop_dump', { 'shoal.backup.restore-command': 'load' })];
  cluster.member('shop_once', { mounts, command: ['true'] }, { task: { restart: { condition: 'none' } } });
  cluster.backUp('shop_dump');
  t.regex(errorOf(cluster), /^no service could load the dump of volume shop_dump/);
});

test('restore test: takes a node with room, and ends before its disk is full', (t) => {
  const cluster = shop({ task: { resources: { reservations: { memoryBytes: GB } } } });
  cluster.machines = { a: { diskBytes: 75 * GB }, b: { memoryBytes: 7 * GB }, c: { diskBytes: 75 * GB } };
  const error = errorOf(cluster);
  t.regex(error, /node a has 25 ?GB of free disk, the test needs 20 ?GB/);
  t.regex(error, /node b has 1 ?GB of free memory, the test needs 1 ?GB/);
  cluster.machines['c'] = {};
  cluster.begin();
  cluster.until('starting');
  t.is<unknown, string>(cluster.volume(`${cluster.copy}_shop_data`).data?.nodeId, 'c');
  cluster.machines['c'] = { diskBytes: 97 * GB };
  t.regex(cluster.until()?.error ?? '', /node c has only 3 ?GB of free disk/);
});

test('restore test: ends although the node of its copy is down, which deletes the copy when it returns', (t) => {
  const cluster = shop();
  cluster.begin();
  cluster.until('removing');
  const name = `${cluster.copy}_shop_data`;
  const node = cluster.volume(name).data?.nodeId ?? '';
  cluster.lose(node);
  cluster.tick();
  cluster.advance(HOUR_MS);
  t.regex(cluster.until()?.warnings.join() ?? '', /is not removed yet/);
  cluster.nodeState(node, 'ready');
  cluster.advance(HOUR_MS);
  t.is(cluster.view.volumes.get(name)?.data, undefined);
});

test('restore test: a second stack waits for the end of the first', (t) => {
  const cluster = shop();
  cluster.member('blog_db', { mounts: [saved('blog_data')] });
  cluster.backUp('blog_data');
  cluster.begin({}, undefined, 'blog');
  cluster.advance(1);
  cluster.begin();
  cluster.until('planning');
  t.like(cluster.view.restoreTests.get('blog'), {
    run: undefined,
    last: { error: undefined, volumes: ['blog_data'] },
  });
});

test('schedule: missed times cause one test with the labelled check, and the row goes with the stack', (t) => {
  const cluster = shop({
    labels: { 'shoal.restore-test.schedule': '@daily', 'shoal.restore-test.check': 'true' },
  });
  cluster.tick();
  t.is(cluster.row?.run, undefined);
  cluster.advance(3 * DAY_MS);
  cluster.tick();
  t.like(cluster.until(), { error: undefined, hasCheck: true });
  cluster.tick();
  t.is(cluster.row?.run, undefined);
  cluster.removeService(cluster.member('shop_db'));
  cluster.tick();
  t.is(cluster.row, undefined);
});

test('schedule: a trial cluster runs no test', (t) => {
  const cluster = shop({ labels: { 'shoal.restore-test.schedule': '@daily' } });
  cluster.tick();
  cluster.commit([{ kind: 'putCluster', cluster: { ...clusterRow(), isTrial: true } }]);
  cluster.advance(3 * DAY_MS);
  cluster.tick();
  t.like(cluster.row, { id: 'shop', run: undefined, schedule: undefined });
});

test('restore test: wrong requests and labels are refused', (t) => {
  const cluster = shop();
  const { spec } = cluster.get(cluster.member('shop_web', { mounts: [saved('shop_files')] }));
  t.throws(() => cluster.begin({ Check: 'true' }), { message: /give --service one of db, web/ });
  t.throws(() => cluster.begin({ Check: 'true', Service: 'api' }), { message: /has no service api/ });
  t.throws(() => cluster.begin({ Service: 'db' }), { message: /needs --check/ });
  t.throws(() => cluster.begin({ Check: ' ' }), { message: /invalid check/ });
  t.throws(() => cluster.begin({ Timeout: '25h' }), { message: /invalid timeout/ });
  cluster.begin();
  t.throws(() => checkTestable({ view: cluster.view, stack: 'shop' }), { message: /is in progress/ });
  t.throws(() => checkTestable({ view: cluster.view, stack: 'shpo' }), { message: /not found/ });
  const scheduled = (rule: string) => ({ ...spec, labels: { 'shoal.restore-test.schedule': rule } });
  t.throws(() => checkServiceLabels(scheduled('often')), {
    message: /invalid label shoal.restore-test.schedule/,
  });
  t.throws(() => checkServiceLabels(scheduled('@daily')), { message: /needs a service of a stack/ });
});

test('restored copy: keeps running, counts as no test, and takes its name', (t) => {
  const cluster = shop();
  cluster.begin({ As: 'shop-1402' });
  t.is(cluster.until(), undefined);
  t.like(cluster.row?.lastCopy, { error: undefined, volumes: ['shop_data'] });
  cluster.tick();
  t.deepEqual(
    cluster.copies.map(({ id }) => cluster.running(id).length),
    [1],
  );
  for (const As of ['shop-1402', 'shop', 'shop_old'])
    t.throws(() => cluster.begin({ As }), { message: /is not available for a copy/ });
});

test('restored copy: a stack that takes the name first is neither changed nor removed', (t) => {
  const cluster = shop();
  cluster.begin({ As: 'blog' });
  const id = cluster.member('blog_db', { mounts: [saved('blog_data')] });
  cluster.until();
  t.regex(cluster.row?.lastCopy?.error ?? '', /is not available for a copy/);
  t.deepEqual([cluster.running(id).length, cluster.describe('blog_data').endsWith('1 ready')], [1, true]);
});
