import type { Membership } from '#manager/consensus/consensus.ts';
import type { Store } from '#manager/store/view.ts';
import { LIMITS } from '#proto/base/limits.ts';

/**
 * With 10,000 nodes, the Raft thread of a busy manager pauses for longer than the election timeout, and a new leader needs
 * seconds before it plans (docs/design/performance.md).
 */
const LARGE_CLUSTER_GRACE_MS = 1_000;

export interface LeaderGraceModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly membership: Pick<Membership, 'setLeaderGrace'>;
}

/** Makes this manager wait longer for a silent leader while the cluster is large, until disposed of. */
export function followLeaderGrace({ store, membership }: LeaderGraceModules): Disposable {
  let wasLarge = false;
  const follow = (): void => {
    const isLarge = store.view().nodes.size >= LIMITS.largeClusterNodesMin;
    if (isLarge !== wasLarge) membership.setLeaderGrace(isLarge ? LARGE_CLUSTER_GRACE_MS : 0);
    wasLarge = isLarge;
  };
  const unfollow = store.subscribe(({ events }) => {
    if (events.some(({ table }) => table === 'node')) follow();
  });
  follow();
  return { [Symbol.dispose]: unfollow };
}
