import test from 'ava';
import { hasDataTrouble } from '#manager/observe/status/problems/data-trouble.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { coldStartUpdate } from '#manager/orchestrator/volumes/cold-start.ts';
import { withListedBackups } from '#manager/orchestrator/volumes/copy-check.ts';
import { volumeDifferences } from '#manager/orchestrator/volumes/difference.ts';
import { keepOlderData } from '#manager/orchestrator/volumes/operations/keep.ts';
import { beginBackup, beginFailover, beginMove } from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { planReport } from '#manager/volumes/reports.ts';
import { planFromAside } from '#manager/volumes/restores/asides.ts';
import { itemOf } from '#manager/volumes/restores/plan.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { awaitsWitnesses } from '#proto/types/volumes/rules.ts';
import type { StoredBackup } from '#proto/types/volumes/stored-backup.ts';
import type { VolumeStamp, WriteMark } from '#proto/types/volumes/volume.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const AUTOMATIC = { 'shoal.volume.on-node-loss': 'standby', 'shoal.volume.standby': '1h' };
const ACCEPTED = { accepted: ['old-data:data'] };

/** The data is on a. Its standby copy has the mark 5. */
class Lab extends OperatedCluster {
  readonly db;
  readonly other: NodeId;

  constructor(labels: LabelMap = AUTOMATIC, volumes = ['data']) {
    super();
    this.db = this.database(volumes, labels);
    this.advance(MINUTE_MS);
    this.other = this.volume('data').standby?.nodeId as NodeId;
    this.changeVolume('data', ({ standby }) =>
      standby ? { standby: { ...standby, mark: this.markOf(5) } } : {},
    );
  }

  markOf(count: number): WriteMark {
    return { ...(this.volume('data').data?.stamp as VolumeStamp), count, atMs: count * 1_000 };
  }

  reportOf(node: string, report: Partial<ReportedVolume>): void {
    const others = this.view.volumes
      .byNode(node as NodeId)
      .filter(({ id }) => id !== 'data')
      .map(({ id, copies }) => ({ name: id, asides: [], ...copies.find(({ nodeId }) => nodeId === node) }));
    const volumes = [{ name: 'data', asides: [], ...report }, ...others];
    this.commit(planReport(this.view, { nodeId: node as NodeId, volumes }, this.nowMs).changes);
    this.settle();
  }

  reportMark(count: number, isOutdated = false): void {
    const { uid, generation } = this.markOf(count);
    this.reportOf('a', {
      folder: { stamp: { uid, generation }, mark: this.markOf(count), ...(isOutdated && { isOutdated }) },
    });
  }

  /** The data has reached the mark 9, and returns with this one. */
  returnWith(count: number): this {
    this.reportMark(9);
    this.reportMark(count, true);
    return this;
  }

  startCold(): void {
    this.commit(coldStartUpdate(this.view, this.nowMs).changes);
    this.settle();
  }

  get problem() {
    return findProblems({ view: this.view, nowMs: this.nowMs }).find(
      ({ kind }) => kind === 'volume-outdated',
    );
  }
}

test('snapshot: status advises the newer standby copy, nothing copies the old data, and the failover reports its loss', (t) => {
  const lab = new Lab({ ...AUTOMATIC, ...REPOSITORY }, ['data', 'wal']).returnWith(3);
  t.is(lab.volume('data').mark?.count, 9);
  t.like(lab.problem, { level: 'error', next: 'shoal volume failover data' });
  t.regex(
    lab.problem?.cause ?? '',
    /loses nothing.*volume failover data.*volume keep data --accept old-data:data/,
  );
  const before = lab.volume('wal').standby;
  lab.advance(120 * MINUTE_MS);
  t.deepEqual(lab.volume('wal').standby, before);
  t.throws(() => beginBackup(lab.view, 'data', lab.context), { message: /returned with older data/ });
  t.throws(() => beginMove(lab.view, 'wal', {}, lab.context), { message: /returned with older data/ });
});

test('snapshot: a failover takes all volumes of the task, although only one is known to be older', (t) => {
  const lab = new Lab(AUTOMATIC, ['data', 'wal']).returnWith(3);
  lab.request((view, context) => beginFailover(view, 'data', {}, context));
  for (const name of ['data', 'wal'])
    t.like(lab.volume(name), { data: { nodeId: lab.other }, losses: [{ kind: 'failover' }] });
  t.is(lab.problem, undefined);
});

test('snapshot: if it is newer than the standby copy, status advises to keep it, and a failover is a danger', (t) => {
  const lab = new Lab().returnWith(7);
  t.is(lab.problem?.next, 'shoal volume keep data --accept old-data:data');
  t.throws(() => beginFailover(lab.view, 'data', { force: true }, lab.context), {
    message: /--accept old-data:data/,
  });
  t.notThrows(() => beginFailover(lab.view, 'data', ACCEPTED, lab.context));
});

test('snapshot: keeping it needs the danger, and makes it a new generation that counts as a restore', (t) => {
  const lab = new Lab();
  t.throws(() => keepOlderData(lab.view, 'data', ACCEPTED, lab.nowMs), { message: /nothing to decide/ });
  lab.returnWith(3);
  t.throws(() => keepOlderData(lab.view, 'data', { accepted: ['old-data:other'] }, lab.nowMs), {
    message: /DANGER \(old-data:data\)/,
  });
  lab.commit(keepOlderData(lab.view, 'data', ACCEPTED, lab.nowMs));
  t.like(lab.volume('data'), {
    standby: undefined,
    data: { replacement: { kind: 'restore', asOfMs: 3_000 } },
  });
  lab.settle();
  t.is(lab.describe('data'), 'a 2 ready');
  t.is(lab.problem, undefined);
});

/** The only manager has started with the mark 5. `third` is the node of which its row knows no copy. */
function restarted(labels?: LabelMap): { lab: Lab; third: NodeId; waits: () => boolean } {
  const lab = new Lab(labels);
  lab.stall('copy');
  lab.release('a', '0.7.0', true);
  lab.startCold();
  lab.reportMark(5);
  return {
    lab,
    third: (lab.other === 'c' ? 'b' : 'c') as NodeId,
    waits: () => awaitsWitnesses(lab.volume('data').data),
  };
}

test('start of the only manager: tasks wait until each node has reported or is down, at most 2 minutes', (t) => {
  const { lab, third, waits } = restarted();
  lab.reportOf(lab.other, { hasStandby: true, standbyMark: lab.markOf(5) });
  t.true(waits());
  lab.lose(third);
  t.false(waits());
  lab.nodeState(third, 'ready');
  lab.reportOf(third, { hasStandby: true, standbyMark: lab.markOf(4) });
  t.like(lab.volume('data'), { data: { copyCheck: undefined, newerCopy: undefined }, mark: { count: 5 } });
  lab.startCold();
  lab.reportMark(5);
  lab.advance(2 * MINUTE_MS);
  t.false(waits());
});

for (const [when, labels] of [
  ['had another standby node', AUTOMATIC],
  ['had no standby copy', {}],
] as const)
  test(`snapshot of the only manager from when the volume ${when}: the newer copy is found and offered`, (t) => {
    const { lab, third } = restarted(labels);
    lab.reportOf(third, { hasStandby: true, standbyMark: lab.markOf(20) });
    t.like(lab.volume('data'), { mark: { count: 20 }, standby: { nodeId: third, isFenced: undefined } });
    lab.reportMark(5, true);
    lab.advance(10 * MINUTE_MS);
    t.is(lab.problem?.next, 'shoal volume failover data');
    t.notThrows(() => beginFailover(lab.view, 'data', {}, lab.context));
  });

test('snapshot of the only manager: a node that was down stops the tasks, also after their marks have caught up', (t) => {
  const { lab, third } = restarted();
  lab.lose(third);
  lab.reportOf(lab.other, { hasStandby: true, standbyMark: lab.markOf(5) });
  lab.reportMark(50);
  lab.nodeState(third, 'ready');
  lab.reportOf(third, { hasStandby: true, standbyMark: lab.markOf(20) });
  t.regex(lab.problem?.cause ?? '', new RegExp(`${third} has a copy with writes that it lacks`));
  t.is(lab.volume('data').standby?.nodeId, third);
  t.throws(() => beginFailover(lab.view, 'data', {}, lab.context), { message: /--accept old-data:data/ });
});

test('snapshot of the only manager from before a move: nothing follows the claim, and kept data outranks it', (t) => {
  const { lab, third } = restarted();
  lab.reportOf(third, { folder: { stamp: { uid: lab.markOf(1).uid, generation: 3 } } });
  t.is(lab.describe('data'), 'a 1 ready');
  t.is(lab.problem?.next, 'docker swarm init --force-new-cluster');
  lab.commit(keepOlderData(lab.view, 'data', ACCEPTED, lab.nowMs));
  t.like(lab.volume('data').data, { stamp: { generation: 4 }, newerCopy: undefined });
});

test('a node that has reported since the start cannot stop a volume with a later claim', (t) => {
  const { lab, third } = restarted();
  lab.reportOf(third, {});
  lab.reportOf(third, { hasStandby: true, standbyMark: lab.markOf(99) });
  t.like(lab.volume('data'), { mark: { count: 5 }, standby: { nodeId: lab.other } });
});

const WRITER = { clusterId: 'cluster', epoch: 1, repository: '/backups' };

/** The only manager has started with the mark 5, and only the repository has not responded. */
function awaitingRepository() {
  const { lab, waits } = restarted(REPOSITORY);
  for (const node of ['b', 'c']) lab.reportOf(node, {});
  const [volume, startMs] = [{ name: 'data', ...lab.markOf(1) }, lab.nowMs];
  const list = (...backups: Partial<StoredBackup>[]): void => {
    const stored = backups.map((each, index) => ({
      ...WRITER,
      id: `b${index}`,
      atMs: startMs - 1,
      volume,
      ...each,
    }));
    lab.changeVolume('data', (row) => withListedBackups(row, stored, WRITER));
    lab.settle();
  };
  return { lab, waits, list, volume };
}

test('start of the only manager: tasks wait for the repository, and no backup of other data stops them', (t) => {
  const { lab, waits, list, volume } = awaitingRepository();
  t.true(waits());
  list(
    {},
    { markCount: 5 },
    { markCount: 9, volume: { ...volume, uid: 'removed' } },
    { markCount: 9, epoch: 2, line: { id: 'drill', ancestors: [] } },
  );
  t.like(lab.volume('data'), { data: { copyCheck: undefined, newerCopy: undefined }, mark: { count: 5 } });
});

test('snapshot of the only manager from before a backup: that backup is offered', (t) => {
  const { lab, list } = awaitingRepository();
  list({ markCount: 4 }, { markCount: 20 });
  t.like(lab.volume('data'), { mark: { count: 20 }, lastBackup: { id: 'b1' } });
  lab.reportMark(5, true);
  t.is(lab.problem?.next, 'shoal volume restore data');
});

test('snapshot of the only manager from before a restore: the next generation outranks that of the backup', (t) => {
  const { lab, list, volume } = awaitingRepository();
  list({ markCount: 1, volume: { ...volume, generation: 3 } });
  t.is(lab.problem?.next, 'shoal volume restore data');
  lab.request((view, context) => beginRestore(view, { items: [{ volume: 'data' }] }, context));
  t.is(lab.volume('data').operation?.stamp.generation, 4);
});

for (const [when, laterMs, cause] of [
  ['before', -1, /the repository has a backup with writes that it lacks/],
  ['after', 1, /^$/],
] as const)
  test(`start of the only manager: tasks wait 30 seconds for the repository, whose late listing has a backup from ${when} the start`, (t) => {
    const { lab, waits, list } = awaitingRepository();
    const atMs = (lab.volume('data').data?.copyCheck?.sinceMs ?? 0) + laterMs;
    lab.advance(30_000);
    t.false(waits());
    lab.reportMark(50);
    list({ markCount: 20, atMs });
    t.regex(lab.problem?.cause ?? '', cause);
  });

test('cold start: a node that has not reported since is never replaced by itself, but after its report it is', (t) => {
  const lab = new Lab();
  lab.startCold();
  lab.lose('a');
  lab.advance(600 * MINUTE_MS);
  t.is(lab.describe('data'), 'a 1 ready');
  t.regex(lab.obstacle('data'), /may still be off or booting.*"shoal volume failover data"/);
  t.notThrows(() => beginFailover(lab.view, 'data', {}, lab.context));
  lab.nodeState('a', 'ready');
  lab.reportMark(6);
  lab.advance(MINUTE_MS);
  lab.lose('a');
  t.is(lab.volume('data').data?.nodeId, lab.other);
});

test('cold start: an automatic failover that had begun before is withdrawn', (t) => {
  const lab = new Lab();
  lab.stall('copy');
  lab.lose('a');
  t.is(lab.volume('data').operation?.kind, 'failover');
  lab.startCold();
  t.is(lab.describe('data'), 'a 1 ready');
});

test('standby: the removal of a service refreshes the copies of its volumes once, and together', (t) => {
  const lab = new Lab(AUTOMATIC, ['data', 'wal']);
  const atMs = lab.nowMs;
  lab.removeService(lab.db);
  lab.settle();
  lab.advance(120 * MINUTE_MS);
  const [data, wal] = ['data', 'wal'].map((name) => lab.volume(name).standby);
  t.deepEqual(lab.volume('data').users, []);
  t.like(data, { id: wal?.id, writers: [] });
  t.true(data !== undefined && data.atMs >= atMs && data.atMs < atMs + MINUTE_MS);
});

test('standby: a container outside services that writes to a stopped volume refreshes the copy at once', (t) => {
  const lab = new Lab();
  lab.scale(lab.db, 0);
  lab.advance(MINUTE_MS);
  lab.changeVolume('data', ({ standby }) =>
    standby ? { standby: { ...standby, mark: lab.markOf(5) } } : {},
  );
  lab.stall('copy');
  lab.reportMark(5);
  t.is(lab.volume('data').operation, undefined);
  lab.reportMark(6);
  t.is(lab.volume('data').operation?.kind, 'standby');
});

/** Node a sets its directory aside with this mark, after the data had reached the mark 9 and was replaced. */
function setAsideWith(count: number, replace: (lab: Lab) => void, labels: LabelMap = AUTOMATIC): Lab {
  const lab = new Lab(labels);
  const mark = lab.markOf(count);
  lab.reportMark(9);
  replace(lab);
  lab.nodeState('a', 'ready');
  const { losses, data } = lab.volume('data');
  const lossId = losses?.[0]?.id;
  lab.reportOf('a', {
    ...(data?.nodeId === 'a' && { folder: { stamp: data.stamp } }),
    asides: [{ path: '/old', generation: 1, sinceMs: lab.nowMs, mark, ...(lossId && { lossId }) }],
  });
  return lab;
}

function failOverByItself(lab: Lab): void {
  lab.lose('a');
  lab.advance(2 * MINUTE_MS);
}

function switchBack(lab: Lab): void {
  const items = planFromAside(lab.view, { Volumes: ['data'] }).Volumes.map(itemOf);
  lab.request((view, context) => beginRestore(view, { items }, context));
}

test('snapshot: set aside after a failover, it does not pass for the data with the lost writes', (t) => {
  const lab = setAsideWith(3, failOverByItself);
  const causes = (): string[] =>
    findProblems({ view: lab.view, nowMs: lab.nowMs }).flatMap(({ kind, cause }) =>
      kind === 'writes-lost' ? cause : [],
    );
  t.regex(causes().join(), /Only a snapshot of 1970-01-01T00:00:03Z, without the later writes, is on a/);
  const { Volumes, Warnings } = planFromAside(lab.view, { Volumes: ['data'] });
  t.is(Date.parse(Volumes[0]?.At ?? ''), 3_000);
  t.regex(Warnings.join(), /from a snapshot/);
  switchBack(lab);
  t.like(lab.volume('data').data?.replacement, { kind: 'restore', asOfMs: 3_000 });
  t.is(causes().length, 1);
});

test('a directory with the last mark, or a later one, has the lost writes', (t) => {
  for (const count of [9, 10]) {
    const lab = setAsideWith(count, failOverByItself);
    t.deepEqual(planFromAside(lab.view, { Volumes: ['data'] }).Warnings, []);
    switchBack(lab);
    t.like(lab.volume('data').losses, [{ isAcknowledged: true }]);
  }
});

test('snapshot: the undo of a restore brings back data of its time', (t) => {
  const restore = (lab: Lab, item: object = { backupId: 'b1' }): void =>
    void lab.request((view, context) =>
      beginRestore(view, { items: [{ volume: 'data', ...item }] }, context),
    );
  const lab = setAsideWith(3, restore, { ...AUTOMATIC, ...REPOSITORY });
  restore(lab, { asidePath: '/old' });
  t.is(lab.volume('data').data?.replacement?.asOfMs, 3_000);
});

test('data that is unusable, or was replaced since a deployment, clears that deployment of blame', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], AUTOMATIC, { labels: { [STACK_LABEL]: 'shop' } });
  cluster.folder('data', 'a' as NodeId, { stamp: cluster.volume('data').data?.stamp as VolumeStamp });
  cluster.advance(MINUTE_MS);
  const deployedMs = cluster.nowMs;
  t.false(hasDataTrouble(cluster, 'shop', deployedMs));
  cluster.lose('a');
  cluster.advance(2 * MINUTE_MS);
  t.true(hasDataTrouble(cluster, 'shop', deployedMs - 1));
  t.false(hasDataTrouble(cluster, 'other', deployedMs - 1));
  const waiting = new OperatedCluster();
  waiting.database(['data'], {}, { labels: { [STACK_LABEL]: 'shop' } });
  waiting.lose('a');
  t.true(hasDataTrouble(waiting, 'shop', waiting.nowMs));
});

test('the plan of a failover gives the age of the standby copy, even if a backup is newer', (t) => {
  const [before, after] = [
    new Lab({ ...AUTOMATIC, ...REPOSITORY }),
    new Lab({ ...AUTOMATIC, ...REPOSITORY }),
  ];
  before.changeVolume('data', () => ({
    lastBackup: { id: 'b1', atMs: before.nowMs, sizeBytes: 1, mark: before.markOf(8) },
  }));
  after.returnWith(3).request((view, context) => beginFailover(view, 'data', {}, context));
  const [plan] = volumeDifferences(before.view, after.view, new Map(), before.nowMs);
  t.is(plan?.Action, 'failover');
  t.regex(plan?.Reason ?? '', /^standby copy on/);
});
