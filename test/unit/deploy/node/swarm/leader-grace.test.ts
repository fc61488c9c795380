import test from 'ava';
import { followLeaderGrace } from '#deploy/node/swarm/manager.ts';
import type { Change } from '#manager/store/changes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { openTestStore } from '#test/support/local-log.ts';
import { CLUSTER } from '#test/support/sim/cluster/first-rows.ts';

function putNode(number: number): Change {
  const spec = { role: 'worker', availability: 'active' } as const;
  return {
    kind: 'putNode',
    node: { id: `n${number}` as NodeId, spec, role: 'worker', status: { state: 'ready' } },
  };
}

test('a silent leader gets a second more while the cluster has 200 nodes, also from a manager that starts then', async (t) => {
  const { store } = openTestStore();
  const follow = (set: number[]) =>
    followLeaderGrace({ store, membership: { setLeaderGrace: (graceMs) => void set.push(graceMs) } });
  const [early, late]: [number[], number[]] = [[], []];
  using _early = follow(early);
  await store.update({ changes: Array.from({ length: 199 }, (_, number) => putNode(number)) });
  t.deepEqual(early, []);
  await store.update({ changes: [putNode(199)] });
  using _late = follow(late);
  await store.update({ changes: [{ kind: 'delete', table: 'node', id: 'n0' }] });
  t.deepEqual(early, [1_000, 0]);
  t.deepEqual(late, [1_000, 0]);
});

test("the swarm's ElectionTick and HeartbeatTick apply while they differ from the defaults", async (t) => {
  const { store } = openTestStore();
  const set: unknown[] = [];
  using _ = followLeaderGrace({ store, membership: { setLeaderGrace: (...times) => void set.push(times) } });
  for (const ticks of [{}, { electionTicks: 20, heartbeatTicks: 2 }, {}]) {
    const cluster = { ...CLUSTER, spec: { ...CLUSTER.spec, ...ticks } };
    await store.update({ changes: [{ kind: 'putCluster', cluster }] });
  }
  t.deepEqual(set, [
    [20_000, 2_000],
    [0, 0],
  ]);
});
