import test from 'ava';
import { mayDepart } from '#manager/orchestrator/volumes/operations/departure.ts';
import { beginBackup, beginFailover } from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { planReport } from '#manager/volumes/reports.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const LOSS = 'shoal.volume.on-node-loss';
const AUTOMATIC = { [LOSS]: 'standby' };

/** The data is on a, and its copies are on `other`. */
function withCopy(labels: LabelMap = AUTOMATIC, volumes = ['data']) {
  const cluster = new OperatedCluster();
  const db = cluster.database(volumes, labels);
  cluster.advance(MINUTE_MS);
  return { cluster, db, other: cluster.volume('data').standby?.nodeId as NodeId };
}

/** The node is ready, and has exactly these conditions. */
function report(cluster: OperatedCluster, name: string, ...kinds: string[]): void {
  const {
    id: nodeId,
    status,
    description: before,
  } = cluster.view.nodes.get(name as NodeId) as Required<Node>;
  const plain = { ...before, engine: { ...before.engine, labels: {} } };
  const description = withConditions(
    plain,
    kinds.map((kind) => ({ kind, message: '' })),
  );
  cluster.commit([{ kind: 'setNodeStatus', nodeId, status: { ...status, state: 'ready' }, description }]);
  cluster.settle();
}

function departureOf({ view, context }: OperatedCluster, name = 'a') {
  return mayDepart(view, name as NodeId, context);
}

for (const absence of ['ShuttingDown', 'LeavingSwarm']) {
  test(`${absence}: the data moves to its copy before the node may go`, (t) => {
    const { cluster, other } = withCopy();
    t.false(departureOf(cluster).isNoted);
    cluster.stall('finish');
    report(cluster, 'a', absence);
    t.deepEqual(departureOf(cluster), { isNoted: true, isMoving: true });
    cluster.answer('data');
    t.deepEqual(departureOf(cluster), { isNoted: true, isMoving: false });
    t.like(cluster.volume('data').data, { nodeId: other, movedFrom: 'a', replacement: undefined });
  });

  test(`${absence}: if the move fails, only a command takes the older copy`, (t) => {
    const { cluster, other } = withCopy();
    cluster.stall('copy');
    report(cluster, 'a', absence);
    cluster.answer('data', { error: 'no space left' });
    t.false(departureOf(cluster).isMoving);
    cluster.stall();
    cluster.lose('a');
    cluster.advance(60 * MINUTE_MS);
    t.is(cluster.describe('data'), 'a 1 ready');
    t.regex(cluster.obstacle('data'), /in good order.*shoal volume failover data/);
    cluster.request((view, context) => beginFailover(view, 'data', {}, context));
    t.is(cluster.volume('data').data?.nodeId, other);
  });
}

test('a stopped daemon: its task needs no lease, and only a later round permits a failover again', (t) => {
  const { cluster, db, other } = withCopy();
  cluster.stall('upload');
  cluster.advance(MINUTE_MS);
  report(cluster, 'a', 'DaemonStopped');
  t.deepEqual(departureOf(cluster), { isNoted: true, isMoving: false });
  cluster.answer('data');
  t.falsy(cluster.volume('data').standby?.isFenced, 'a round from before brings no lease back');
  cluster.lose('a');
  cluster.advance(5 * MINUTE_MS);
  report(cluster, 'a');
  t.deepEqual(
    cluster.running(db).map(({ nodeId }) => nodeId),
    ['a'],
  );
  t.falsy(cluster.volume('data').standby?.isFenced);
  cluster.answer('data');
  cluster.lose('a');
  t.is(cluster.volume('data').data?.nodeId, other);
});

test('a backup yields to the move at a shutdown', (t) => {
  const { cluster, other } = withCopy({ ...AUTOMATIC, ...REPOSITORY });
  cluster.stall('upload');
  cluster.request((view, context) => beginBackup(view, 'data', context));
  report(cluster, 'a', 'ShuttingDown');
  t.deepEqual(departureOf(cluster), { isNoted: true, isMoving: false });
  t.like(cluster.volume('data').data, { nodeId: other, movedFrom: 'a' });
  t.is(cluster.outcomeOf('data', 'backup')?.error, 'node a shuts down');
});

for (const [kind, generation] of [
  ['ShuttingDown', 1],
  ['DiskReadOnly', 2],
] as const)
  test(`on-node-loss=restore: after ${kind}, the data has generation ${generation}`, (t) => {
    const { cluster } = withCopy({ [LOSS]: 'restore', ...REPOSITORY });
    cluster.changeVolume('data', () => ({ lastBackup: { id: 'b', atMs: 1, sizeBytes: 1 } }));
    report(cluster, 'a', kind);
    if (kind === 'ShuttingDown') cluster.lose('a');
    t.is(cluster.describe('data'), 'a 1 ready');
    cluster.advance(11 * MINUTE_MS);
    t.is(cluster.volume('data').data?.stamp.generation, generation);
  });

test('the only manager: the copy avoids it, and its shutdown holds back the failovers of those that follow', (t) => {
  const { cluster, other: manager } = withCopy();
  cluster.node(manager, { role: 'manager' });
  cluster.advance(2 * MINUTE_MS);
  t.not(cluster.volume('data').standby?.nodeId, manager);
  report(cluster, manager, 'ShuttingDown');
  cluster.lose('a');
  report(cluster, manager);
  cluster.advance(10 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready');
});

for (const kinds of [['DiskReadOnly'], ['DiskReadOnly', 'ShuttingDown']])
  test(`${kinds.join(' and ')}: the task continues from the copy`, (t) => {
    const { cluster, db, other } = withCopy();
    report(cluster, 'a', ...kinds);
    cluster.advance(MINUTE_MS);
    t.is(cluster.volume('data').data?.replacement?.kind, 'failover');
    t.deepEqual(
      cluster.running(db).map(({ nodeId }) => nodeId),
      [other],
    );
  });

test('a machine that joins again ends the failover, and gets its volumes back, also an empty one', (t) => {
  const { cluster } = withCopy(AUTOMATIC, ['data', 'empty']);
  cluster.stall('copy');
  cluster.lose('a');
  cluster.node('d');
  for (const [name, sizeBytes] of [
    ['data', 100],
    ['empty', 0],
  ] as const)
    cluster.folder(name, 'd', { ...cluster.volume(name).copies[0]?.folder, sizeBytes });
  cluster.settle();
  cluster.stall();
  cluster.advance(10 * MINUTE_MS);
  t.regex(cluster.obstacle('data'), /node rm --force a/);
  t.throws(() => beginFailover(cluster.view, 'data', {}, cluster.context), { message: /has joined again/ });
  cluster.commit([{ kind: 'delete', table: 'node', id: 'a' }]);
  cluster.settle();
  t.deepEqual(
    ['data', 'empty'].map((name) => cluster.describe(name)),
    ['d 1 ready', 'd 1 ready'],
  );
});

for (const [ofData, ofOther, expected] of [
  ['standby', undefined, 'failover'],
  ['standby', 'empty', 'reset'],
  ['standby', 'wait', undefined],
  ['empty', undefined, undefined],
] as const)
  test(`beside a volume with ${ofData}, one with ${ofOther ?? 'no label'} gets ${expected ?? 'no replacement'}`, (t) => {
    const { cluster } = withCopy({});
    cluster.deploy('db', [mount('data', { [LOSS]: ofData }), mount('other', ofOther && { [LOSS]: ofOther })]);
    cluster.advance(2 * MINUTE_MS);
    cluster.lose('a');
    cluster.advance(expected ? MINUTE_MS : 11 * MINUTE_MS);
    t.is(cluster.volume('other').data?.replacement?.kind, expected);
  });

test('a volume gives up its copy with the label that it has followed', (t) => {
  const { cluster } = withCopy({});
  for (const policy of ['standby', 'wait']) {
    cluster.deploy('db', [mount('data', { [LOSS]: policy }), mount('other')]);
    cluster.advance(2 * MINUTE_MS);
    t.is(cluster.volume('other').standby !== undefined, policy === 'standby');
  }
});

for (const reportsAgain of [false, true])
  test(`after the only manager's shutdown, a node that has ${reportsAgain ? 'reported again is' : 'not reported is not'} replaced by a backup`, (t) => {
    const { cluster } = withCopy({ [LOSS]: 'restore', ...REPOSITORY });
    cluster.changeVolume('data', () => ({ lastBackup: { id: 'b', atMs: 1, sizeBytes: 1 } }));
    const volumes = cluster.volume('data').copies.map((copy) => ({ ...copy, name: 'data' }));
    const reportVolumes = () =>
      cluster.commit(planReport(cluster.view, { nodeId: 'a' as NodeId, volumes }, cluster.nowMs).changes);
    cluster.node('c', { role: 'manager' });
    report(cluster, 'c', 'ShuttingDown');
    reportVolumes();
    report(cluster, 'c');
    if (reportsAgain) reportVolumes();
    cluster.lose('a');
    cluster.advance(11 * MINUTE_MS);
    t.is(cluster.volume('data').data?.stamp.generation, reportsAgain ? 2 : 1);
  });

test('a task that a shutdown has stopped counts as no restart', (t) => {
  const { cluster, db } = withCopy({});
  report(cluster, 'a', 'ShuttingDown');
  cluster.crash(db);
  report(cluster, 'a');
  t.deepEqual(
    cluster.running(db).map(({ attempt = 0 }) => attempt),
    [0],
  );
});

test('a shutdown also hands over data that has no copy yet, unless that would take long', (t) => {
  for (const sizeBytes of [1e6, 1e11]) {
    const cluster = new OperatedCluster();
    cluster.stall('upload');
    cluster.database(['data'], AUTOMATIC);
    cluster.folder('data', 'a', { ...cluster.volume('data').copies[0]?.folder, sizeBytes });
    report(cluster, 'a', 'ShuttingDown');
    t.is(cluster.volume('data').data?.nodeId === 'a', sizeBytes > 1e6);
  }
});

test('replaced data is found on its machine after that has joined again', (t) => {
  const { cluster } = withCopy();
  cluster.lose('a');
  const formerAfter = (node: string, sinceMs: number) => {
    const volumes = [{ name: 'data', asides: [{ path: '/data.aside-1/_data', generation: 1, sinceMs }] }];
    cluster.commit(planReport(cluster.view, { nodeId: node as NodeId, volumes }, cluster.nowMs).changes);
    return cluster.volume('data').data?.replacement?.former?.nodeId;
  };
  cluster.node('d');
  t.deepEqual([formerAfter('a', 1), formerAfter('d', 2), formerAfter('d', 1)], ['a', 'a', 'd']);
});

test("a user's restore of lost data fails as soon as a rejoined machine reports that, even unmeasured", (t) => {
  const { cluster } = withCopy(REPOSITORY);
  cluster.lose('a');
  cluster.stall('copy');
  cluster.request((view, context) => beginRestore(view, { items: [{ volume: 'data' }] }, context));
  cluster.node('d');
  cluster.folder('data', 'd', { ...cluster.volume('data').copies[0]?.folder });
  cluster.settle();
  t.is(cluster.describe('data'), 'a 1 ready');
  t.regex(cluster.outcomeOf('data', 'restore')?.error ?? '', /has joined again/);
});
