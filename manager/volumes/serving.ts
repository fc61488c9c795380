import type { NodeId } from '#proto/types/ids.ts';
import type { ContainerAddress } from '#proto/types/volumes/serving.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { revisionsByNetwork, tasksOn } from '../orchestrator/network-tasks.ts';
import { boundTasksOf } from '../orchestrator/volumes/bindings.ts';
import { put } from '../orchestrator/volumes/operations/operation.ts';
import type { Update } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/* Answers the lease keeper of a node whose daemon is away. Pure. */

/** The volumes whose tasks run on a node, and can write. */
export interface ServingReport {
  readonly nodeId: NodeId;
  readonly names: readonly string[];
}

/** A keeper reports more often than the decisions need. */
const WRITE_EVERY_MS = 3_000;

/** Returns the transaction that records a report. It has no changes if the last report is recent. */
export function planServing(view: StoreView, report: ServingReport, nowMs: number): Update {
  const due = ownVolumesOf(view, report).filter(
    ({ servedAtMs = 0 }) => Math.abs(nowMs - servedAtMs) >= WRITE_EVERY_MS,
  );
  return {
    expects: due.map(({ id, version }) => ({ table: 'volume', id, version })),
    changes: due.map((volume) => put({ ...withoutStoredFields(volume), servedAtMs: Math.floor(nowMs) })),
  };
}

/** Returns the addresses of the other nodes' containers on the networks of the tasks that serve. */
export function clientAddressesOf(view: StoreView, report: ServingReport): ContainerAddress[] {
  const serving = ownVolumesOf(view, report)
    .flatMap((volume) => boundTasksOf(view, volume))
    .filter(({ nodeId }) => nodeId === report.nodeId);
  const networks = new Set(serving.flatMap(({ task }) => task.networks.map(({ networkId }) => networkId)));
  if (networks.size === 0) return [];
  const revisions = revisionsByNetwork(view);
  const tasks = new Set([...networks].flatMap((id) => tasksOn(view, id, revisions).map(({ task }) => task)));
  const ofTasks = [...tasks].flatMap(({ nodeId, networks: attachments }) =>
    attachments.flatMap(({ networkId, addresses }) =>
      addresses.map((address) => ({ networkId, address, nodeId })),
    ),
  );
  return [...ofTasks, ...view.attachments.all()].flatMap(({ networkId, address, nodeId }) =>
    address && nodeId && nodeId !== report.nodeId && networks.has(networkId)
      ? { networkId, address, nodeId }
      : [],
  );
}

function ownVolumesOf({ volumes }: StoreView, { nodeId, names }: ServingReport): Volume[] {
  return volumes.byNode(nodeId).filter(({ id, data }) => data?.nodeId === nodeId && names.includes(id));
}
