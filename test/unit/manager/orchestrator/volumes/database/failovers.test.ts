import test from 'ava';
import { assignedLogOf } from '#manager/dispatcher/plan/volumes/database-log.ts';
import { beginFailover } from '#manager/orchestrator/volumes/operations/requests.ts';
import { waysOnOf } from '#manager/orchestrator/volumes/outdated.ts';
import { recoveryText, waysOutOf } from '#manager/orchestrator/volumes/recovery.ts';
import type { VolumeStamp } from '#proto/types/volumes/volume.ts';
import { MINUTE_MS } from '../operations/operated-cluster.ts';
import { mount } from '../reporting-cluster.ts';
import { AUTOMATIC, LoggedCluster } from './logged-cluster.ts';

function failOver(cluster: LoggedCluster, ...accepted: string[]): void {
  cluster.request((view, context) => beginFailover(view, 'data', { accepted }, context));
}

test('logged failover: from sync, it replays, records no loss, and repeats no migration', (t) => {
  const cluster = new LoggedCluster();
  const { follower, log } = cluster;
  cluster.advance(10 * MINUTE_MS);
  t.is(
    recoveryText(cluster.view, cluster.volume('data'), cluster.nowMs),
    `standby copy on ${follower}, no loss`,
  );
  cluster.stall('replay');
  cluster.lose('a');
  t.like(cluster.volume('data'), {
    operation: { step: 'replay', replay: { chainId: log.chain?.id, isComplete: true, mayHurry: true } },
    log: { chain: { isClosed: true }, claim: log.claim },
  });
  cluster.answer('data');
  t.like(cluster.volume('data'), {
    data: { nodeId: follower, replacement: { asOfMs: cluster.nowMs } },
    losses: undefined,
  });
  cluster.folder('data', follower, { stamp: cluster.volume('data').data?.stamp as VolumeStamp });
  cluster.advance(MINUTE_MS);
  t.not(cluster.log.chain?.id, log.chain?.id);
  t.is(cluster.log.claim.state, 'sync');
});

test('logged failover: if the standby node goes down during it, the first advice is to start that node', (t) => {
  const cluster = new LoggedCluster();
  const { follower } = cluster;
  cluster.stall('replay');
  cluster.lose('a');
  cluster.lose(follower);
  t.regex(waysOutOf(cluster.view, cluster.volume('data')), new RegExp(`^start ${follower}, whose standby`));
});

test('logged failover: from async, it waits for a command, and the loss begins where the claim ended', (t) => {
  const cluster = new LoggedCluster({ ...AUTOMATIC, 'shoal.volume.standby': '1h' });
  cluster.advance(10 * MINUTE_MS);
  const fromMs = cluster.nowMs;
  cluster.reportSource({ leave: { term: cluster.log.claim.term, cause: 'stalled' } });
  cluster.advance(5_000);
  cluster.lose('a');
  cluster.advance(10 * MINUTE_MS);
  t.is(cluster.describe('data'), 'a 1 ready');
  t.regex(cluster.obstacle('data'), /has not confirmed the log of data since .*"shoal volume failover data"/);
  failOver(cluster);
  t.like(cluster.volume('data').losses, [{ fromMs }]);
});

test('logged failover: a request to leave changes nothing once it has begun', (t) => {
  const cluster = new LoggedCluster();
  const { claim, source } = cluster.log;
  cluster.stall('copy');
  cluster.lose('a');
  const late = { ...source, term: claim.term, leave: { term: claim.term, cause: 'stalled' } } as const;
  cluster.changeVolume('data', () => ({ log: { ...cluster.log, source: late } }));
  cluster.settle();
  t.deepEqual(cluster.log.claim, claim);
});

test('logged failover: if the node returns during the replay, its commits are released, and a new chain begins', (t) => {
  const cluster = new LoggedCluster();
  const { chain } = cluster.log;
  cluster.stall('replay', 'upload');
  cluster.lose('a');
  cluster.nodeState('a', 'ready');
  cluster.advance(1_000);
  t.like(cluster.volume('data'), { data: { nodeId: 'a' }, log: { claim: { state: 'async' } } });
  t.not(cluster.log.chain?.id, chain?.id);
  t.is(cluster.volume('data').standby?.chainId, chain?.id, 'the replayed copy is not part of it');
});

test('logged failover: after another failure, it is tried again with the log', (t) => {
  const cluster = new LoggedCluster();
  cluster.stall('replay');
  cluster.lose('a');
  cluster.answer('data', { error: 'no space left' });
  cluster.advance(MINUTE_MS);
  t.like(cluster.volume('data').operation, { step: 'replay', replay: { isComplete: true } });
});

test('logged failover: with a damaged log, only an accepted danger takes the copy, and records the loss', (t) => {
  const cluster = new LoggedCluster();
  const fromMs = cluster.volume('data').standby?.atMs;
  cluster.stall('replay');
  cluster.lose('a');
  cluster.answer('data', { error: 'segment 7 is missing', isLogDamaged: true });
  cluster.advance(10 * MINUTE_MS);
  t.regex(cluster.obstacle('data'), /has a gap, or is damaged/);
  t.throws(() => failOver(cluster), { message: /--accept old-data:data/ });
  failOver(cluster, 'old-data:data');
  t.like(cluster.volume('data').losses, [{ fromMs }]);
});

test("logged failover: the database's second volume loses nothing; other files wait for the lease, and have a loss", (t) => {
  const cluster = new LoggedCluster();
  cluster.deploy('db', [mount('data', AUTOMATIC), mount('wal'), mount('exports')]);
  cluster.advance(2 * MINUTE_MS);
  cluster.stall('copy');
  cluster.lose('a');
  t.like(cluster.volume('exports').operation?.replay, { volume: 'data', mayHurry: undefined });
  cluster.stall();
  cluster.settle();
  const lossesOf = (name: string) => cluster.volume(name).losses?.length;
  t.deepEqual(['data', 'wal', 'exports'].map(lossesOf), [undefined, undefined, 1]);
  t.not(cluster.volume('wal').data?.nodeId, 'a' as never);
});

test('logged failover: data that is behind its log is outdated, and a failover records no loss', (t) => {
  const cluster = new LoggedCluster();
  const { follower, log } = cluster;
  cluster.reportSource({ question: 1, leave: { term: log.claim.term, cause: 'new-task' } });
  cluster.advance(MINUTE_MS);
  t.deepEqual(cluster.log.claim, log.claim);
  cluster.reportSource({ question: 1, isBehind: true });
  t.deepEqual(waysOnOf(cluster.view, cluster.volume('data'))[0], {
    command: 'shoal volume failover data',
    source: `the standby copy on ${follower}, which has every transaction`,
  });
  cluster.isSilent = true;
  failOver(cluster);
  t.like(cluster.volume('data'), { data: { nodeId: follower }, losses: undefined });
});

test('logged failover: a comparison that the follower cannot answer ends the chain', (t) => {
  const cluster = new LoggedCluster();
  const { chain, source } = cluster.log;
  cluster.reportSource({ question: 1, ...(source?.setup && { setup: source.setup }) });
  t.deepEqual(cluster.log.chain, chain);
  cluster.lose(cluster.follower);
  t.not(cluster.log.chain?.id, chain?.id);
});

test("logged failover: after the removal of the service, the follower's node still learns how to replay", (t) => {
  const cluster = new LoggedCluster();
  const serverOf = () => assignedLogOf(cluster.view, cluster.volume('data'), cluster.follower).logServer;
  const { image, mounts } = serverOf() ?? {};
  t.like(mounts, [{ volume: 'data' }]);
  cluster.removeService(cluster.db);
  cluster.advance(MINUTE_MS);
  cluster.lose('a');
  t.is(cluster.view.services.get(cluster.db), undefined);
  t.deepEqual(serverOf(), { image, mounts });
});

for (const how of ['down for 5 minutes', 'removed'])
  test(`standby node ${how}: another node takes over, also with a long interval`, (t) => {
    const cluster = new LoggedCluster({ ...AUTOMATIC, 'shoal.volume.standby': '1h' });
    const { follower } = cluster;
    cluster.lose(follower);
    cluster.advance(MINUTE_MS);
    t.is(cluster.volume('data').standby?.nodeId, follower);
    if (how === 'removed') cluster.commit([{ kind: 'delete', table: 'node', id: follower }]);
    cluster.advance((how === 'removed' ? 1 : 5) * MINUTE_MS);
    t.not(cluster.follower, follower);
    t.like(cluster.volume('data'), {
      standby: { nodeId: cluster.follower },
      log: { claim: { state: 'sync' } },
    });
  });
