import test from 'ava';
import { initRequest, type NamedSettings } from '#manager/api/convert/swarm-requests.ts';
import {
  checkForcedClusterSettings,
  forceNewClusterChanges,
  forceNewClusterWithSettings,
  nextEpoch,
} from '#manager/leader/force-new-cluster.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { clusterRow, testCa } from '#test/support/certificates.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';

const NOW_MS = 1_800_000_000_000;
const SELF = 'm1' as NodeId;

function node(id: string, role: 'manager' | 'worker', isMember: boolean) {
  const manager = { raftId: 1, addr: 'a:1', raftAddr: 'a:2', reachability: 'reachable' } as const;
  return {
    kind: 'putNode',
    node: {
      id: id as NodeId,
      spec: { role, availability: 'active', labels: { kept: 'yes' } },
      role,
      status: { state: 'ready' },
      ...(isMember && { manager }),
    },
  } as const;
}

test('force new cluster: when there are other managers, the leader turns them into workers and raises the epoch', async (t) => {
  const cluster = { kind: 'putCluster', cluster: clusterRow(await testCa()) } as const;
  const rows = [node('m1', 'manager', true), node('m2', 'manager', true), node('w1', 'worker', false)];
  // One that was being demoted when the others were lost.
  const demoted = node('m3', 'worker', true);
  await using at = await openTestStoreWith([cluster, ...rows, demoted]);
  const before = at.store.view();
  await at.store.update({
    changes: forceNewClusterChanges(before, { self: SELF, nowMs: NOW_MS }, seededRandom(1)),
  });
  const { cluster: after, nodes } = at.store.view();
  t.is(after?.epoch, NOW_MS / 1_000);
  t.is(after?.id, before.cluster?.id);
  t.deepEqual(after?.joinSecrets, before.cluster?.joinSecrets);
  t.deepEqual(nodes.get(SELF), before.nodes.get(SELF));
  for (const id of ['m2', 'm3'] as NodeId[]) {
    t.is(nodes.get(id)?.spec.role, 'worker');
    t.is(nodes.get(id)?.manager, undefined);
    t.deepEqual(nodes.get(id)?.spec.labels, { kept: 'yes' });
  }
  t.deepEqual(nodes.get('w1' as NodeId)?.spec, before.nodes.get('w1' as NodeId)?.spec);
  for (const id of ['m2', 'm3', 'w1'] as NodeId[]) t.is(nodes.get(id)?.status.state, 'unknown');
});

test('force new cluster: when the clock is wrong, the next epoch is still higher', (t) => {
  t.is(nextEpoch(1, NOW_MS), NOW_MS / 1_000);
  t.is(nextEpoch(NOW_MS / 1_000, NOW_MS), NOW_MS / 1_000 + 1);
  t.is(nextEpoch(7, 0), 8);
  t.is(nextEpoch(2 ** 32 - 1, NOW_MS), 2 ** 32 - 1);
});

/** Returns the settings of a request with the fields that Docker's client always sends. */
function named(body: object): NamedSettings {
  const always = {
    SubnetSize: 24,
    AutoLockManagers: false,
    Spec: { EncryptionConfig: { AutoLockManagers: false } },
  };
  return initRequest({ ...always, ForceNewCluster: true, ...body }).named as NamedSettings;
}

test('force new cluster: named settings are applied, and all others keep their values', async (t) => {
  const cluster = { kind: 'putCluster', cluster: clusterRow(await testCa()) } as const;
  await using at = await openTestStoreWith([cluster, node('m1', 'manager', true)]);
  const continueWith = async (body: object) => {
    const how = { self: SELF, nowMs: NOW_MS, settings: named(body) };
    await at.store.update({ changes: forceNewClusterWithSettings(at.store.view(), how, seededRandom(1)) });
    const { cluster: now, nodes } = at.store.view();
    return { ...now?.spec, unlockKey: now?.unlockKey, availability: nodes.get(SELF)?.spec.availability };
  };
  const Spec = { Orchestration: { TaskHistoryRetentionLimit: 2 } };
  const changed = await continueWith({ AutoLockManagers: true, Availability: 'drain', Spec });
  t.like(changed, { autoLockManagers: true, taskHistoryPerSlot: 2, availability: 'drain' });
  t.is(typeof changed.unlockKey, 'string');
  t.deepEqual(await continueWith({}), changed);
});

test('force new cluster: invalid settings are refused, and those that never change are named', async (t) => {
  await using at = await openTestStoreWith([{ kind: 'putCluster', cluster: clusterRow(await testCa()) }]);
  const { cluster } = at.store.view();
  const kept = (body: object): string[] => checkForcedClusterSettings(cluster, named(body));
  t.deepEqual(kept({ DefaultAddrPool: cluster?.addressPools, DataPathPort: cluster?.dataPathPort }), []);
  t.deepEqual(kept({ DataPathPort: 5000, DefaultAddrPool: ['172.28.0.0/16'] }), [
    '--default-addr-pool',
    '--data-path-port',
  ]);
  t.deepEqual(kept({ SubnetSize: 26, MeshAddrPool: '248.0.0.0/10' }), [
    '--default-addr-pool-mask-length',
    '--mesh-addr-pool',
  ]);
  t.throws(() => kept({ Spec: { CAConfig: { NodeCertExpiry: 1e9 } } }), {
    message: /minimum certificate expiry/,
  });
});
