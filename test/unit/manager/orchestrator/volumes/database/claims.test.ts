import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { losesNoCommit } from '#manager/orchestrator/volumes/database/coverage.ts';
import { mayDepart } from '#manager/orchestrator/volumes/operations/departure.ts';
import { beginMove } from '#manager/orchestrator/volumes/operations/requests.ts';
import { withLogReport } from '#manager/volumes/log-reports.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { MINUTE_MS, REPOSITORY } from '../operations/operated-cluster.ts';
import { mount } from '../reporting-cluster.ts';
import { DATABASE, LoggedCluster } from './logged-cluster.ts';

function problemsOf({ view, nowMs }: LoggedCluster): string[] {
  return findProblems({ view, nowMs }).map(({ kind, cause }) => `${kind}: ${cause}`);
}

function stall(cluster: LoggedCluster): void {
  cluster.reportSource({ leave: { term: cluster.log.claim.term, cause: 'stalled' } });
}

test('claim: sync follows the setup, a copy of the chain, and the confirmation of the term', (t) => {
  const cluster = new LoggedCluster();
  const { standby } = cluster.volume('data');
  t.like(cluster.log, {
    chain: { id: standby?.chainId, nodeId: standby?.nodeId },
    claim: { state: 'sync', taskId: cluster.running(cluster.db)[0]?.id },
  });
  t.deepEqual(problemsOf(cluster), []);
});

test('claim: the confirmation of an earlier term does not count', (t) => {
  const cluster = new LoggedCluster();
  const { term } = cluster.log.claim;
  cluster.reportSource({ leave: { term, cause: 'new-task' }, confirmedTerm: term });
  t.is(cluster.log.claim.state, 'joining');
  t.false(losesNoCommit(cluster.volume('data')));
  cluster.reportSource({ leave: { term, cause: 'stalled' } });
  t.is(cluster.log.claim.state, 'sync', 'nor does a late request to leave');
});

test('claim: after a stall, it is a problem, and commits wait again only after 30 seconds', (t) => {
  const cluster = new LoggedCluster();
  stall(cluster);
  t.like(cluster.log.claim, { state: 'async', cause: 'stalled', completeUntilMs: cluster.nowMs });
  t.regex(problemsOf(cluster).join('\n'), /^log-unconfirmed: . has not confirmed the log of data since /);
  cluster.advance(29_000);
  t.is(cluster.log.claim.state, 'async');
  cluster.advance(1_000);
  t.is(cluster.log.claim.state, 'sync');
});

test('claim: an obstacle keeps it async, and status names that', (t) => {
  const cluster = new LoggedCluster();
  cluster.reportSource({
    leave: { term: cluster.log.claim.term, cause: 'obstacle' },
    obstacle: 'fsync is off',
  });
  cluster.advance(10 * MINUTE_MS);
  t.is(cluster.log.claim.state, 'async');
  t.regex(problemsOf(cluster)[0] ?? '', /^log-unconfirmed: .*fsync is off$/);
});

test("claim: a follower's node that is down does not end it, because only the data's node can release the commits", (t) => {
  const cluster = new LoggedCluster();
  cluster.lose(cluster.follower);
  t.is(cluster.log.claim.state, 'sync');
});

for (const absence of ['ShuttingDown', 'DaemonStopped'])
  test(`claim: with ${absence}, the follower's node goes only after the commits are released`, (t) => {
    const cluster = new LoggedCluster();
    const mayGo = (): boolean => mayDepart(cluster.view, cluster.follower, cluster.context).isNoted;
    cluster.isSilent = true;
    cluster.announce(cluster.follower, absence);
    t.like(cluster.log.claim, { state: 'async', cause: 'absence' });
    t.false(mayGo());
    cluster.isSilent = false;
    cluster.settle();
    t.true(mayGo());
    cluster.announce(cluster.follower);
    t.is(cluster.log.claim.state, 'sync');
  });

test('claim: an update ends it with the old task, and the new task gets its own in the same chain', (t) => {
  const cluster = new LoggedCluster();
  const { chain } = cluster.log;
  cluster.template(cluster.db, { forceUpdate: 1 });
  cluster.advance(MINUTE_MS);
  t.like(cluster.log, { chain, claim: { state: 'sync', taskId: cluster.running(cluster.db)[0]?.id } });
});

test('claim: it outlasts a task that fails with its disk, and the failover is automatic', (t) => {
  const cluster = new LoggedCluster();
  const { follower } = cluster;
  cluster.isSilent = true;
  cluster.report(cluster.running(cluster.db)[0] as Task, { state: TaskState.Failed });
  cluster.advance(10_000);
  cluster.announce('a', 'DiskReadOnly');
  t.like(cluster.volume('data'), { data: { nodeId: follower }, losses: undefined });
});

test('claim: a term that the managers have forgotten ends the chain, with a higher term', (t) => {
  const cluster = new LoggedCluster();
  const { chain, claim, source } = cluster.log;
  const logSource = { ...source, term: claim.term + 1e9 };
  cluster.isSilent = true;
  cluster.changeVolume('data', (row) =>
    withLogReport(row, { name: 'data', asides: [], nodeId: 'a' as NodeId, logSource }),
  );
  cluster.settle();
  t.like(cluster.log.claim, { state: 'async', term: logSource.term + 1, completeUntilMs: undefined });
  cluster.isSilent = false;
  cluster.settle();
  t.not(cluster.log.chain?.id, chain?.id);
  t.is(cluster.log.claim.state, 'sync');
});

test("reports: only the data's node speaks for the server", (t) => {
  const cluster = new LoggedCluster();
  const { log, follower: nodeId } = cluster;
  const report = { name: 'data', asides: [], nodeId, logSource: { term: 1 }, logCopies: [{ chainId: 'x' }] };
  t.deepEqual(withLogReport(cluster.volume('data'), report).log, {
    ...log,
    copies: [{ chainId: 'x', nodeId }],
  });
});

test('chain: a lost slot begins a new one, but the follower stays until the commits are released', (t) => {
  const cluster = new LoggedCluster();
  const { chain, source } = cluster.log as Required<typeof cluster.log>;
  cluster.reportSource({ ...source, isBroken: true });
  t.like(cluster.log, { chain, claim: { state: 'async' } });
  cluster.reportSource({ setup: source.setup as never, isBroken: true });
  t.not(cluster.log.chain?.id, chain.id);
  cluster.reportSource({});
  t.is(cluster.volume('data').standby?.chainId, cluster.log.chain?.id);
  t.true(losesNoCommit(cluster.volume('data')));
});

test('chain: a move to a third node keeps it', (t) => {
  const cluster = new LoggedCluster();
  const { id } = cluster.log.chain ?? {};
  const nodeId = (cluster.follower === 'b' ? 'c' : 'b') as NodeId;
  cluster.request((view, context) => beginMove(view, 'data', { nodeId }, context));
  cluster.advance(MINUTE_MS);
  t.like(cluster.volume('data'), { data: { nodeId }, log: { chain: { id }, claim: { state: 'sync' } } });
});

test("chain: for backups alone, the follower runs on the data's node, and no commit waits", (t) => {
  const cluster = new LoggedCluster({ ...DATABASE, ...REPOSITORY });
  t.like(cluster.log, { chain: { nodeId: 'a' }, claim: { state: 'async' } });
  t.is(new LoggedCluster(DATABASE).log.chain, undefined);
});

test('chain: without the label, the field goes when the node has cleaned the database', (t) => {
  const cluster = new LoggedCluster();
  cluster.source = { isClean: false };
  cluster.deploy('db', [mount('data', { 'shoal.volume.on-node-loss': 'standby' })]);
  cluster.advance(MINUTE_MS);
  t.like(cluster.log, { chain: undefined, claim: { state: 'async' } });
  cluster.reportSource({});
  t.is(cluster.volume('data').log, undefined);
});

test('copy: with the claim, it is renewed every 15 minutes, or when the node asks', (t) => {
  const cluster = new LoggedCluster();
  const idOf = () => cluster.volume('data').standby?.id as number;
  const first = idOf();
  cluster.advance(10 * MINUTE_MS);
  t.is(idOf(), first);
  cluster.reportSource({ outgrownCopyId: first });
  const second = idOf();
  t.not(second, first);
  cluster.advance(15 * MINUTE_MS);
  t.not(idOf(), second);
});
