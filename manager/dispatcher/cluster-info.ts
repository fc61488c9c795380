import { LIMITS } from '#proto/base/limits.ts';
import type { ManagerMessage } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { certificateRole } from '../ca/role.ts';
import { signingRoot, trustedRoots } from '../ca/roots.ts';
import type { EventBatch, StoreView } from '../store/view.ts';

/** Certificates that the leader issues per second at most when all nodes change to another root. */
const RENEWALS_PER_S = 100;

/** Standby connections that all agents together open per second. */
const STANDBYS_PER_S = 200;

/** Sessions that the remaining managers begin per second after one was lost. */
const RETURNS_PER_S = 2_000;

type ClusterInfo = NonNullable<EncodableMessage<ManagerMessage>['cluster']>;

/** Returns the managers' addresses, the node's role and the root certificates, to be sent to the node. `periodMs`: of heartbeats. */
export function clusterInfoFor(view: StoreView, nodeId: NodeId, periodMs: number): ClusterInfo {
  const node = view.nodes.get(nodeId);
  const { size } = view.nodes;
  return {
    managers: [...view.nodes.managers.all()].flatMap(({ id, manager }) =>
      manager ? [{ nodeId: id, addr: manager.addr }] : [],
    ),
    role: node === undefined ? 'worker' : certificateRole(node),
    rootCertificates: view.cluster === undefined ? '' : trustedRoots(view.cluster),
    issuer: view.cluster === undefined ? null : signingRoot(view.cluster).digest,
    renewalSpreadMs: Math.ceil((size * 1_000) / RENEWALS_PER_S),
    // In a large cluster, TLS handshakes with the agents of a lost manager would take the others a second or more.
    standbySpreadMs: size < LIMITS.largeClusterNodesMin ? 0 : Math.ceil((size * 1_000) / STANDBYS_PER_S),
    // A new leader marks nodes as unknown after one period.
    returnSpreadMs: Math.ceil(Math.min((size * 1_000) / RETURNS_PER_S, periodMs / 2)),
    refusesWorkerImages: swarmSettingsOf(view.cluster?.spec).workerImages === 'refuse',
  };
}

/** Returns the part of the cluster's row that nodes are told, for comparisons. */
function toldOf(cluster: Cluster | undefined): string | undefined {
  return (
    cluster &&
    trustedRoots(cluster) + signingRoot(cluster).digest + swarmSettingsOf(cluster.spec).workerImages
  );
}

/** Returns the nodes whose cluster info is changed by a log entry. */
export function clusterInfoTouched(batch: EventBatch): 'all' | readonly NodeId[] {
  const touched: NodeId[] = [];
  for (const event of batch.events) {
    if (event.table === 'cluster' && toldOf(event.previous) !== toldOf(event.row)) return 'all';
    if (event.table !== 'node') continue;
    const { previous, row } = event;
    if (previous?.manager?.addr !== row?.manager?.addr) return 'all';
    if (previous && row && certificateRole(previous) !== certificateRole(row)) touched.push(row.id);
  }
  return touched;
}
