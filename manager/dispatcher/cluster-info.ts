import { exportSettings } from '#proto/convert/export.ts';
import type { ManagerMessage } from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import { certificateRole } from '../ca/role.ts';
import { signingRoot, trustedRoots } from '../ca/roots.ts';
import type { EventBatch, StoreView } from '../store/view.ts';
import { pacingFor } from './plan/pacing.ts';

type ClusterInfo = NonNullable<EncodableMessage<ManagerMessage>['cluster']>;

/** Returns the managers' addresses, the node's role and the root certificates, to be sent to the node. */
export function clusterInfoFor(view: StoreView, nodeId: NodeId): ClusterInfo {
  const node = view.nodes.get(nodeId);
  return {
    managers: [...view.nodes.managers.all()].flatMap(({ id, manager }) =>
      manager ? [{ nodeId: id, addr: manager.addr }] : [],
    ),
    role: node === undefined ? 'worker' : certificateRole(node),
    wasIssuedOtherRole: node !== undefined && node.role !== certificateRole(node),
    rootCertificates: view.cluster === undefined ? '' : trustedRoots(view.cluster),
    issuer: view.cluster === undefined ? null : signingRoot(view.cluster).digest,
    renewalSpreadMs: pacingFor(view.nodes.size).renewalSpreadMs,
    refusesWorkerImages: swarmSettingsOf(view.cluster?.spec).workerImages === 'refuse',
    export:
      view.cluster?.export && !isTrial(view.cluster) ? exportSettings.toWire(view.cluster.export) : null,
  };
}

/** Joins the cluster fields that are sent to nodes into one string, so that a change can be detected. */
function sentFieldsOf(cluster: Cluster | undefined): string | undefined {
  return (
    cluster &&
    trustedRoots(cluster) +
      signingRoot(cluster).digest +
      swarmSettingsOf(cluster.spec).workerImages +
      JSON.stringify([cluster.export, cluster.isTrial])
  );
}

/** Returns the nodes whose cluster info is changed by a log entry. */
export function clusterInfoTouched(batch: EventBatch): 'all' | readonly NodeId[] {
  const touched: NodeId[] = [];
  for (const event of batch.events) {
    if (event.table === 'cluster' && sentFieldsOf(event.previous) !== sentFieldsOf(event.row)) return 'all';
    if (event.table !== 'node') continue;
    const { previous, row } = event;
    if (previous?.manager?.addr !== row?.manager?.addr) return 'all';
    if (previous && row && certificateRole(previous) !== certificateRole(row)) touched.push(row.id);
  }
  return touched;
}
