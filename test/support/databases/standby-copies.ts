import { globSync } from 'node:fs';
import { join } from 'node:path';
import type { StandbyView, VolumeView } from '#proto/api/volumes.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';

export function volumeOf(cluster: E2eCluster, name: string): Promise<VolumeView> {
  return cluster.get('m1', `/shoal/volumes/${name}`);
}

/** Resolves with the first standby copy that has all writes from before this call. */
export function nextCopy(
  cluster: E2eCluster,
  name: string,
): Promise<Required<Pick<StandbyView, 'Node' | 'At' | 'PauseMs' | 'Automatic'>>> {
  const sinceMs = Date.now();
  return waitFor(`${name} has a new standby copy`, async () => {
    const { Standby } = await volumeOf(cluster, name);
    const { Node = '', At = '', PauseMs = 0, Automatic = false } = Standby ?? {};
    if (Date.parse(At) >= sinceMs) return { Node, At, PauseMs, Automatic };
    throw new Error(JSON.stringify(Standby));
  });
}

/** Returns the folders with the files of a node's standby copies. */
export function standbyFoldersOf(cluster: E2eCluster, node: string): string[] {
  return globSync(join(cluster.node(node).dataRoot, 'volumes/.standby-*/_data'));
}
