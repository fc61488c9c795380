import type { SnapshotPolicy, StorageControl } from '#manager/consensus/consensus.ts';
import { DEFAULT_LIMITS } from '#manager/consensus/opts.ts';
import { withinLimits } from '#manager/control/cluster-numbers.ts';
import type { Store } from '#manager/store/view.ts';
import type { ClusterSpec } from '#proto/types/specs.ts';

export interface SnapshotPolicyModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly storage: Pick<StorageControl, 'setSnapshotPolicy'>;
}

/** Applies the cluster's snapshot settings to this manager, now and after each change, until disposed of. */
export function followSnapshotPolicy({ store, storage }: SnapshotPolicyModules): Disposable {
  const follow = (): void => {
    const { cluster } = store.view();
    if (cluster !== undefined) storage.setSnapshotPolicy(policyOf(cluster.spec));
  };
  const unfollow = store.subscribe(({ events }) => {
    if (events.some(({ table }) => table === 'cluster')) follow();
  });
  follow();
  return { [Symbol.dispose]: unfollow };
}

/** One older snapshot is always kept, for analysis if the newest is damaged. */
function policyOf(spec: ClusterSpec): SnapshotPolicy {
  const { snapshotEveryEntries, logEntriesForSlowFollowers, keepOldSnapshots } = withinLimits(spec);
  return {
    everyEntries: snapshotEveryEntries,
    entriesForSlowFollowers: logEntriesForSlowFollowers,
    filesKept: Math.max(DEFAULT_LIMITS.snapshotsKept, 1 + keepOldSnapshots),
  };
}
