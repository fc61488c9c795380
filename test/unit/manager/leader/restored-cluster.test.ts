import test from 'ava';
import { restoreRequest } from '#manager/api/convert/swarm-requests.ts';
import { requireCluster } from '#manager/control/cluster.ts';
import { resumption, suspendedView } from '#manager/control/suspensions.ts';
import { pendingVolumesOf } from '#manager/deployments/removal/volumes.ts';
import { clusterInfoFor } from '#manager/dispatcher/cluster-info.ts';
import { forceNewClusterChanges } from '#manager/leader/force-new-cluster.ts';
import { coldStartUpdate } from '#manager/orchestrator/volumes/cold-start.ts';
import { acknowledged } from '#manager/orchestrator/volumes/operations/losses.ts';
import { beginBackup, beginFailover } from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import type { Change } from '#manager/store/changes.ts';
import { whyUnreadable } from '#manager/store/releases.ts';
import { planReport } from '#manager/volumes/reports.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { Stack } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { PREVIOUS_VERSION } from '#proto/types/version.ts';
import { clusterRow, testCa } from '#test/support/certificates.ts';
import {
  MINUTE_MS,
  OperatedCluster,
  REPOSITORY,
} from '../orchestrator/volumes/operations/operated-cluster.ts';

const A = 'a' as NodeId;
const SETTINGS = {
  keepsRevisions: true,
  export: { url: 'http://collector', headers: {}, sendsMetrics: true },
};
const REMOVAL: Change = { kind: 'putStack', stack: { id: 'shop', removal: { volumes: ['data'] } } };
const backup = { id: 'abcd1234', atMs: 5_000, sizeBytes: 1 };

async function open(): Promise<OperatedCluster> {
  const cluster = new OperatedCluster();
  cluster.commit([{ kind: 'putCluster', cluster: { ...clusterRow(await testCa()), ...SETTINGS } }]);
  return cluster;
}

function restoring({ view, nowMs }: OperatedCluster, self: string, isTrial = false): Change[] {
  return forceNewClusterChanges(
    view,
    { self: self as NodeId, nowMs, source: { stateAtMs: 0, isTrial } },
    seededRandom(1),
  );
}

for (const policy of ['empty', 'restore', 'standby'])
  test(`restored managers: on-node-loss=${policy} waits for the operator while the node has not reported`, async (t) => {
    const cluster = await open();
    cluster.database(['data'], { ...REPOSITORY, 'shoal.volume.on-node-loss': policy });
    cluster.changeVolume('data', () => ({ lastBackup: backup }));
    cluster.advance(MINUTE_MS);
    cluster.commit(restoring(cluster, 'b'));
    cluster.nodeState('c', 'ready');
    cluster.lose('a');
    cluster.advance(60 * MINUTE_MS);
    t.is(cluster.describe('data'), 'a 1 ready');
    t.regex(suspendedView(cluster.view).Suspended.join(), /on-node-loss=\w+ of volume data/);
    cluster.commit(coldStartUpdate(cluster.view, cluster.nowMs).changes);
    cluster.commit(resumption(cluster.view, cluster.nowMs).changes);
    cluster.advance(MINUTE_MS);
    t.regex(cluster.describe('data'), /^[bc] 2 ready/);
  });

test('restored managers: on-node-loss applies again once the node has reported the data', async (t) => {
  const cluster = await open();
  cluster.database(['data'], { 'shoal.volume.on-node-loss': 'empty' });
  cluster.commit(restoring(cluster, 'b'));
  const volumes = cluster.volume('data').copies.map((copy) => ({ ...copy, name: 'data' }));
  cluster.commit(planReport(cluster.view, { nodeId: A, volumes }, cluster.nowMs).changes);
  cluster.lose('a');
  cluster.advance(60 * MINUTE_MS);
  t.is(cluster.describe('data'), 'b 2 ready');
});

test('restored managers: a dump that has been loaded since is not restored again', async (t) => {
  const cluster = await open();
  cluster.database(['data'], { ...REPOSITORY, 'shoal.backup.restore-command': 'load' });
  cluster.stall('copy', 'load');
  cluster.request((view, context) => beginRestore(view, { items: [{ volume: 'data' }] }, context));
  cluster.answer('data', { backup });
  cluster.commit(restoring(cluster, 'a'));
  t.deepEqual(suspendedView(cluster.view).Cancelled, ['the restore of volume data']);
  cluster.settle();
  t.is(cluster.describe('data'), 'a 2 ready, restore load a');
  cluster.answer('data');
  t.is(cluster.describe('data'), 'a 2 ready');
});

test('restored managers: older nodes in the backup do not prevent the first write', async (t) => {
  const cluster = await open();
  cluster.release('b', PREVIOUS_VERSION, true);
  const manager = { raftId: 1, addr: 'b:1', raftAddr: 'b:2', reachability: 'reachable' } as const;
  cluster.commit([REMOVAL, { kind: 'setManagerStatus', nodeId: 'b' as NodeId, manager }]);
  for (const isTrial of [false, true])
    t.is(
      whyUnreadable({ changes: restoring(cluster, 'a', isTrial), atMs: cluster.nowMs }, cluster.view),
      undefined,
    );
});

test('trial: a restore makes one unless its request says otherwise', (t) => {
  t.deepEqual(
    ['', 'Trial=true', 'Trial=false'].map(
      (query) => restoreRequest(new URLSearchParams(query)).source.isTrial,
    ),
    [true, true, false],
  );
});

test('trial: forgets the other nodes, and backs nothing up, also after a recovery', async (t) => {
  const cluster = await open();
  cluster.database(['data'], { ...REPOSITORY, 'shoal.backup.schedule': '* * * * *' });
  cluster.commit(restoring(cluster, 'a', true));
  cluster.commit(forceNewClusterChanges(cluster.view, { self: A, nowMs: cluster.nowMs }, seededRandom(2)));
  cluster.advance(10 * MINUTE_MS);
  t.is(cluster.view.nodes.size, 1);
  t.is(cluster.outcomeOf('data', 'backup'), undefined);
  t.throws(() => beginBackup(cluster.view, 'data', cluster.context), { message: /is a trial/ });
  t.is(clusterInfoFor(cluster.view, A).export, null);
});

test('trial: is closed although the original was once an open trial, and a recovery keeps it open', async (t) => {
  const cluster = new OperatedCluster();
  const row = { ...clusterRow(await testCa()), id: requireCluster(cluster.view).id };
  const labels = { 'shoal.trial.open': 'true', team: 'shop' };
  cluster.commit([{ kind: 'putCluster', cluster: { ...row, isTrial: true, spec: { ...row.spec, labels } } }]);
  cluster.commit(forceNewClusterChanges(cluster.view, { self: A, nowMs: cluster.nowMs }, seededRandom(2)));
  t.deepEqual(cluster.view.cluster?.spec.labels, labels);
  cluster.commit(restoring(cluster, 'a', true));
  t.deepEqual(cluster.view.cluster?.spec.labels, { team: 'shop' });
});

test('trial: a scheduled job neither continues its run nor begins one', async (t) => {
  const cluster = await open();
  cluster.outcome = () => 'works';
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  const job = cluster.deploy('mail', [], { mode, labels: { 'shoal.schedule': '* * * * *' } });
  cluster.advance(MINUTE_MS);
  t.like(cluster.get(job).schedule?.runs, [{ endedAtMs: undefined }]);
  cluster.node('spare');
  cluster.commit(restoring(cluster, 'spare', true));
  cluster.advance(10 * MINUTE_MS);
  t.deepEqual(cluster.view.tasks.byNode('spare' as NodeId), []);
});

test('stack rm after a failover: deletes the data once the loss is acknowledged, and names the node that has the rest', async (t) => {
  const cluster = await open();
  const labels = { 'shoal.volume.standby': '1m', 'com.docker.stack.namespace': 'shop' };
  const id = cluster.database(['data'], labels, { labels: { 'com.docker.stack.namespace': 'shop' } });
  cluster.advance(MINUTE_MS);
  cluster.lose('a');
  cluster.request((view, context) => beginFailover(view, 'data', {}, context));
  cluster.folder('data', 'a', { labels });
  cluster.commit([REMOVAL, { kind: 'delete', table: 'service', id }]);
  cluster.advance(5 * MINUTE_MS);
  t.regex(cluster.describe('data'), /2 ready$/);
  cluster.changeVolume('data', (volume) => acknowledged(volume, () => true));
  cluster.commit([REMOVAL]);
  cluster.advance(5 * MINUTE_MS);
  const pending = pendingVolumesOf(cluster.view, cluster.view.stacks.get('shop') as Stack, cluster.nowMs);
  t.is(cluster.describe('data'), 'no data');
  t.like(pending, [{ obstacle: 'node a is down' }]);
});
