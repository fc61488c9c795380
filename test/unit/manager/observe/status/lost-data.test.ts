import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { statusView } from '#manager/observe/status/view.ts';
import { beginBackup } from '#manager/orchestrator/volumes/operations/requests.ts';
import {
  MINUTE_MS,
  OperatedCluster,
  REPOSITORY,
} from '../../orchestrator/volumes/operations/operated-cluster.ts';

function problemsOf({ view, nowMs }: OperatedCluster) {
  return findProblems({ view, nowMs });
}

test('status: a lost node names each volume, what is left of it, the way without loss, and then the one command that continues', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data', 'logs', 'wal'], REPOSITORY);
  const atMs = cluster.nowMs - 180 * MINUTE_MS;
  cluster.changeVolume('wal', () => ({ lastBackup: { id: 'abc', atMs, sizeBytes: 1 } }));
  cluster.lose('a');
  const lost = () => problemsOf(cluster).find(({ kind }) => kind === 'node-down');
  t.is(lost()?.next, 'ssh a systemctl restart shoal');
  t.regex(lost()?.cause ?? '', /daemon loses nothing. "shoal volume restore --lost" .* loses the writes/);
  cluster.changeVolume('data', () => ({
    standby: { id: 1, nodeId: 'b' as never, atMs: cluster.nowMs - 40_000 },
  }));
  t.regex(lost()?.cause ?? '', /loses nothing. "shoal volume failover --lost"/);
  t.regex(
    lost()?.cause ?? '',
    /data \(standby copy on b, 40 seconds old\).*logs \(no backup\).*wal \(backup, 3 hours old\)/,
  );
  cluster.node('anew', {}, { description: cluster.view.nodes.get('a' as never)?.description as never });
  t.is(lost()?.next, 'shoal volume failover --lost', 'a machine that was set up anew cannot be started');
});

test('status: data without a backup is named, and is no problem', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data']);
  cluster.deploy('cache', [
    {
      type: 'volume',
      source: 'cache',
      target: '/c',
      volume: { labels: { 'shoal.backup.schedule': 'never' } },
    },
  ]);
  cluster.advance(MINUTE_MS);
  t.like(statusView(cluster.view, problemsOf(cluster)), { Problems: [], WithoutBackup: ['volume data'] });
});

test('status: a standby copy is a problem from its second failed round on', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], { ...REPOSITORY, 'shoal.volume.standby': '1m' });
  cluster.advance(MINUTE_MS);
  cluster.stall('upload');
  const kinds = [1, 2].map(() => {
    cluster.advance(MINUTE_MS);
    cluster.answer('data', { error: 'no room' });
    return problemsOf(cluster).map(({ kind, cause }) => `${kind}: ${cause}`);
  });
  t.deepEqual(kinds, [[], ['standby-failing: no room']]);
  cluster.request((view, context) => beginBackup(view, 'data', context));
  t.regex(problemsOf(cluster)[0]?.cause ?? '', /^it waits for a backup\. .*: no room$/);
});

test('status: no failover is advised while one is under way, although another volume waits', (t) => {
  const cluster = new OperatedCluster();
  for (const name of ['b', 'c']) cluster.node(name, { availability: 'pause' });
  cluster.deploy('web', [{ type: 'volume', source: 'files', target: '/files' }]);
  cluster.database(['data'], { 'shoal.volume.on-node-loss': 'standby' });
  cluster.advance(MINUTE_MS);
  cluster.stall('copy', 'finish');
  cluster.lose('a');
  t.is(cluster.volume('data').operation?.kind, 'failover');
  const cause = () => problemsOf(cluster).find(({ kind }) => kind === 'node-down')?.cause ?? '';
  t.notRegex(cause(), /shoal volume failover/);
  cluster.changeVolume('files', () => ({ standby: { id: 1, nodeId: 'b' as never, atMs: cluster.nowMs } }));
  t.regex(cause(), /"shoal volume failover files"/);
});

test('status: the only age of a failed backup is that of the last good one', (t) => {
  const cluster = new OperatedCluster();
  cluster.database(['data'], REPOSITORY);
  const { nowMs } = cluster;
  cluster.changeVolume('data', () => ({
    lastBackup: { id: 'abc', atMs: nowMs - 180 * MINUTE_MS, sizeBytes: 1 },
    outcomes: [
      { id: 1, kind: 'backup', nodeId: 'a' as never, startedAtMs: nowMs, endedAtMs: nowMs, failures: 9 },
    ],
  }));
  const problem = problemsOf(cluster).find(({ kind }) => kind === 'backup-failed');
  t.regex(problem?.summary ?? '', /\(3 hours old\)$/);
  t.is(problem?.sinceMs, undefined);
});
