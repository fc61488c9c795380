import type { NetworkRecord } from '../core/networks/network-record.ts';
import type { LocalNetworks } from '../core/networks/networks.ts';
import { askCluster, type ClusterNetworks, UNANSWERED } from './cluster-networks.ts';
import type { NetworkView } from './network-views.ts';

/** Returns the cluster's networks; undefined if this node does not know them. */
export type KnownCluster = (() => ClusterNetworks | undefined) | undefined;

/**
 * Finds a network of this machine by id, name or start of the id; returns undefined if there is none. Names such as `db`
 * can be the start of an id, too: a network of the cluster with this name comes first.
 */
export async function findLocal(
  networks: Pick<LocalNetworks, 'find' | 'list'>,
  cluster: KnownCluster,
  ref: string,
): Promise<NetworkRecord | undefined> {
  const exact = networks.list().find(({ id, name }) => id === ref || name === ref);
  const beginsId = (): boolean => networks.list().some(({ id }) => id.startsWith(ref));
  if (exact !== undefined || !beginsId() || (await sharedNamed(cluster, ref))) return exact;
  return networks.find(ref);
}

/** Finds a network of the cluster by id, name or start of the id; returns undefined if there is none. */
export async function findShared(cluster: KnownCluster, ref: string): Promise<NetworkView | undefined> {
  return await askCluster(() => cluster?.()?.find(ref), undefined);
}

/** Returns the cluster's network with this name; undefined if there is none, or no leader to ask. */
export async function sharedNamed(cluster: KnownCluster, name: string): Promise<NetworkView | undefined> {
  // INVALID_ARGUMENT: several ids begin with the name, and no network has it.
  const found = await askCluster(() => cluster?.()?.find(name), undefined, [
    ...UNANSWERED,
    'INVALID_ARGUMENT',
  ]);
  return found?.Name === name ? found : undefined;
}
