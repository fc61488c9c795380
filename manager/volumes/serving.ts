import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { ContainerAddress } from '#proto/types/volumes/serving.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { revisionsByNetwork, tasksOn } from '../orchestrator/network-tasks.ts';
import { boundTasksOf } from '../orchestrator/volumes/bindings.ts';
import { put, type VolumeRow } from '../orchestrator/volumes/operations/operation.ts';
import type { Update } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/* Answers the lease keeper of a node whose daemon is away. Pure. */

export interface ServingReport {
  readonly nodeId: NodeId;
  /** The volumes whose tasks run on the node, and can write. */
  readonly names: readonly string[];
  /** The running tasks that volumes or bind mounts bind to the node. */
  readonly taskIds: readonly TaskId[];
}

/** A keeper reports more often than the decisions need. */
const WRITE_EVERY_MS = 3_000;

/** Returns the transaction that records a report. It has no changes if the last report is recent. */
export function planServing(view: StoreView, report: ServingReport, nowMs: number): Update {
  const due = ownVolumesOf(view, report).filter(
    ({ servedAtMs = 0 }) => Math.abs(nowMs - servedAtMs) >= WRITE_EVERY_MS,
  );
  const served = (volume: Volume): VolumeRow => ({
    ...withoutStoredFields(volume),
    servedAtMs: Math.floor(nowMs),
    servedTaskIds: boundTasksOf(view, volume)
      .map(({ task }) => task.id)
      .filter((id) => report.taskIds.includes(id)),
  });
  return {
    expects: due.map(({ id, version }) => ({ table: 'volume', id, version })),
    changes: due.map(served).map(put),
  };
}

/** Returns the addresses of the other nodes' containers on the networks of the tasks that serve. */
export function clientAddressesOf(view: StoreView, report: ServingReport): ContainerAddress[] {
  const serving = report.taskIds
    .flatMap((id) => view.tasks.get(id) ?? [])
    .filter(({ nodeId }) => nodeId === report.nodeId);
  const networks = new Set(serving.flatMap((task) => task.networks.map(({ networkId }) => networkId)));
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
