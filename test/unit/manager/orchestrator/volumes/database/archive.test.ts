import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { withLogReport } from '#manager/volumes/log-reports.ts';
import { lostNamesOf } from '#manager/volumes/restores/logs.ts';
import { itemOf, planRestore } from '#manager/volumes/restores/plan.ts';
import type { RestorePlan, RestoreWish } from '#proto/api/restores.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import type { LogArchive } from '#proto/types/volumes/database-log.ts';
import { withLogs } from '#proto/types/volumes/log-archive.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { MINUTE_MS, REPOSITORY } from '../operations/operated-cluster.ts';
import { DATABASE, LoggedCluster } from './logged-cluster.ts';

const VOLUMES = ['data', 'wal'];

/** A database in two volumes, with a repository and no schedule. */
class ArchivedCluster extends LoggedCluster {
  constructor(labels = {}) {
    super({ ...REPOSITORY, ...labels }, VOLUMES);
    const { mounts = [] } = this.view.services.get(this.db)?.spec.task.container ?? {};
    const volume = { labels: { ...REPOSITORY, ...labels, ...DATABASE } };
    this.deploy(
      'db',
      mounts.map((mount) => (mount.source === 'data' ? { ...mount, volume } : mount)),
    );
    this.advance(MINUTE_MS);
    this.stall('upload');
  }

  reportArchive(archive: Partial<LogArchive> = {}): void {
    const { id: chainId = '', sinceMs = 0 } = this.log.chain ?? {};
    const logCopies = [
      { chainId, archive: { sinceMs, untilMs: this.nowMs, uploadedUntilMs: this.nowMs, ...archive } },
    ];
    this.changeVolume('data', (row) =>
      withLogReport(row, { name: 'data', asides: [], nodeId: this.follower, logCopies }),
    );
    this.settle();
  }

  finishBackup(): void {
    const backup = { id: 'abcd0001', atMs: this.nowMs, sizeBytes: 1, repository: '/backups' };
    for (const name of VOLUMES) this.answer(name, { backup });
  }

  get problems(): string[] {
    const problems = findProblems({ view: this.view, nowMs: this.nowMs });
    return problems.flatMap(({ kind, cause }) => (kind === 'archive-stalled' ? cause : []));
  }

  /** Plans with pauses at 10.4 s and 50.4 s, and a log until 100 s. */
  planFor(wish: RestoreWish): RestorePlan {
    const access = repositoryAccessOf(this.view, REPOSITORY);
    const mounts = VOLUMES.map((volume) => ({ volume, target: `/${volume}` }));
    const base = { kind: 'postgres', chainId: 'a', image: 'db:1', dataPath: '/data', mounts } as const;
    const backups = [10_400, 50_400].flatMap((atMs) =>
      VOLUMES.map((name) => ({
        ...{ ...access, id: `${name}@${atMs}`, atMs, volume: { name, uid: '', generation: 1 } },
        moment: { beganAtMs: atMs - 1_000, volumes: VOLUMES },
        ...(name === 'data' && { base }),
      })),
    );
    const batch = { ...access, id: 'log', atMs: 0, volume: 'data', chainId: 'a', number: 1, lastFile: '' };
    const catalog = { access, backups: withLogs(backups, [{ ...batch, fromMs: 0, untilMs: 100_000 }]) };
    const whole = { Volumes: ['data'], ...wish };
    return planRestore(this.view, whole, catalog, lostNamesOf(this.view, whole, this.nowMs));
  }

  restore(wish: RestoreWish): void {
    this.request((view, context) =>
      beginRestore(view, { items: this.planFor(wish).Volumes.map(itemOf) }, context),
    );
  }
}

function at(seconds: number): RestoreWish {
  return { At: new Date(seconds * 1_000).toISOString() };
}

test('archive: a new chain, a gap and a week each make one backup due, which pauses all parts of the database', (t) => {
  const cluster = new ArchivedCluster();
  const causes = [
    () => cluster.reportArchive(),
    () => cluster.reportArchive({ sinceMs: cluster.nowMs }),
    () => cluster.advance(7 * DAY_MS),
  ];
  for (const cause of causes) {
    cluster.advance(MINUTE_MS);
    t.is(cluster.volume('data').operation, undefined);
    cause();
    const base = { chainId: cluster.log.chain?.id, image: 'db:1', dataPath: '/data' };
    t.like(cluster.volume('data').operation, { kind: 'backup', pausesWith: VOLUMES, base });
    cluster.finishBackup();
  }
});

test('archive: a failing upload is a problem, and so is a silent node', (t) => {
  const cluster = new ArchivedCluster();
  cluster.reportArchive();
  cluster.finishBackup();
  t.deepEqual(cluster.problems, []);
  cluster.reportArchive({ error: 'no route', hasDropped: true });
  t.regex(cluster.problems.join(), /cannot upload the database's log: no route. To spare its disk/);
  cluster.reportArchive();
  cluster.advance(15 * MINUTE_MS);
  t.regex(cluster.problems.join(), /has not archived the database's log since/);
});

test('archive: a restore takes the last backup whose pause had ended by its second', (t) => {
  const cluster = new ArchivedCluster();
  const planned = (wish: RestoreWish): string =>
    cluster
      .planFor(wish)
      .Volumes.map(
        ({ BackupID, ReplayedAt }) => `${BackupID} ${ReplayedAt ? Date.parse(ReplayedAt) : 'alone'}`,
      )
      .join();
  t.is(planned(at(50)), 'data@10400 50000,wal@10400 50000');
  t.is(planned(at(51)), 'data@50400 51000,wal@50400 51000');
  t.is(planned(at(10)), 'data@10400 alone,wal@10400 alone');
  t.is(planned({}), 'data@50400 alone,wal@50400 alone');
  t.is(planned({ WholeLog: true }), 'data@50400 100000,wal@50400 100000');
  t.throws(() => planned(at(101)), {
    message: /any second from 1970-01-01T00:00:11Z to 1970-01-01T00:01:40Z/,
  });
  t.throws(() => planned({ ...at(60), Alone: true }), { message: /also has files in volume wal/ });
});

test('archive: a restore ends the automatic backup, replays while the tasks run, and dates all parts by the replay', (t) => {
  const cluster = new ArchivedCluster();
  cluster.reportArchive();
  cluster.stall('replay');
  const [task] = cluster.running(cluster.db);
  cluster.restore(at(60));
  t.like(cluster.volume('wal').operation, {
    step: 'roll-forward',
    logTarget: { database: 'data', untilMs: 60_000 },
  });
  cluster.answer('data', { error: 'segment 7 is missing' });
  t.deepEqual([cluster.describe('wal'), cluster.running(cluster.db)], ['a 1 ready', [task]]);
  cluster.restore(at(60));
  cluster.answer('wal', { asOfMs: 49_400 });
  cluster.answer('data', { asOfMs: 60_000 });
  t.deepEqual(
    VOLUMES.map((name) => cluster.volume(name).data?.replacement?.asOfMs),
    [60_000, 60_000],
  );
});

test('archive: a lost database gets all of its log, unless the restore names a time or a backup', (t) => {
  const cluster = new ArchivedCluster();
  cluster.lose('a');
  const replayed = (wish: RestoreWish) =>
    cluster.planFor(wish).Volumes.map(({ ReplayedAt }) => Date.parse(ReplayedAt ?? ''));
  t.deepEqual(replayed({}), [100_000, 100_000]);
  t.deepEqual(replayed(at(60)), [60_000, 60_000]);
  t.deepEqual(replayed({ BackupID: 'data@50400' }), [Number.NaN, Number.NaN]);
});

test('archive: the automatic restore of a lost database replays all log', (t) => {
  const cluster = new ArchivedCluster({ 'shoal.volume.on-node-loss': 'restore' });
  cluster.reportArchive();
  cluster.finishBackup();
  cluster.stall('replay');
  cluster.lose('a');
  cluster.advance(20 * MINUTE_MS);
  t.deepEqual(
    VOLUMES.map((name) => cluster.volume(name).operation?.logTarget),
    [{ database: 'data' }, { database: 'data' }],
  );
});
