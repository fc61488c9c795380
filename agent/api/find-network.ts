import type { NetworkRecord } from '../core/networks/network-record.ts';
import type { LocalNetworks } from '../core/networks/networks.ts';
import { askCluster, type ClusterNetworks, NO_MANAGER_CODES } from './cluster-networks.ts';
import type { NetworkView } from './network-views.ts';

/** Getter for the cluster's networks; it returns undefined if this node has no access to them. */
export type KnownCluster = (() => ClusterNetworks | undefined) | undefined;

/**
 * Finds a local network by id, name or id prefix; returns undefined if there is none. A name such as `db` is also a valid
 * id prefix, so the prefix match is skipped if a cluster network has exactly that name.
 */
export async function findLocal(
  networks: Pick<LocalNetworks, 'find' | 'list'>,
  cluster: KnownCluster,
  ref: string,
): Promise<NetworkRecord | undefined> {
  const all = networks.list().filter(({ ofCluster }) => !ofCluster);
  const exact = all.find(({ id }) => id === ref) ?? all.find(({ name }) => name === ref);
  const beginsId = (): boolean => all.some(({ id }) => id.startsWith(ref));
  if (exact !== undefined || !beginsId() || (await findClusterNetworkByName(cluster, ref))) return exact;
  return networks.find(ref);
}

/** Finds a network of the cluster by id, name or start of the id; returns undefined if there is none. */
export async function findShared(cluster: KnownCluster, ref: string): Promise<NetworkView | undefined> {
  return await askCluster(() => cluster?.()?.find(ref), undefined);
}

/** Returns the cluster's network with this name; undefined if there is none, or no leader to ask. */
export async function findClusterNetworkByName(
  cluster: KnownCluster,
  name: string,
): Promise<NetworkView | undefined> {
  // INVALID_ARGUMENT means that no network has this name, but it is a prefix of several ids.
  const found = await askCluster(() => cluster?.()?.find(name), undefined, [
    ...NO_MANAGER_CODES,
    'INVALID_ARGUMENT',
  ]);
  return found?.Name === name ? found : undefined;
}
