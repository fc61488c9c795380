import type { Membership } from '#manager/consensus/consensus.ts';
import { CLUSTER_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import { requestedRaftTimes } from '#manager/control/cluster-numbers.ts';
import { pacingFor } from '#manager/dispatcher/plan/pacing.ts';
import type { Store } from '#manager/store/view.ts';

export interface LeaderGraceModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly membership: Pick<Membership, 'setLeaderGrace'>;
}

/** Until disposed of, adapts how long this manager waits for a silent leader to the cluster's size and Raft settings. */
export function followLeaderGrace({ store, membership }: LeaderGraceModules): Disposable {
  let set = { graceMs: 0, heartbeatMs: 0 };
  const follow = (): void => {
    const { nodes, cluster } = store.view();
    const { electionMs, heartbeatMs } = requestedRaftTimes(cluster?.spec ?? CLUSTER_DEFAULTS);
    const graceMs = Math.max(electionMs, pacingFor(nodes.size).leaderGraceMs);
    if (graceMs !== set.graceMs || heartbeatMs !== set.heartbeatMs)
      membership.setLeaderGrace(graceMs, heartbeatMs);
    set = { graceMs, heartbeatMs };
  };
  const unfollow = store.subscribe(({ events }) => {
    if (events.some(({ table }) => table === 'node' || table === 'cluster')) follow();
  });
  follow();
  return { [Symbol.dispose]: unfollow };
}
