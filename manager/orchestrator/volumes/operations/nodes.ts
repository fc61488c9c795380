import { ConditionKind, conditionMessage } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { questionOf } from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { whyOutdated } from '../outdated.ts';
import { waysWithoutNodeOf } from '../recovery.ts';

/* Says why a node cannot take part in an operation on a volume. */

/** Returns a sentence such as `node a is down`; undefined if the node is neither down nor removed. */
export function lossOf(view: StoreView, id: NodeId): string | undefined {
  const node = view.nodes.get(id);
  if (node === undefined) return `node ${id} has left the swarm`;
  return node.status.state === 'down' ? `node ${nodeNameOf(view.nodes, id)} is down` : undefined;
}

/** Like `lossOf`, and also for a node whose daemon has outlived its disk. */
export function dataLossOf(view: StoreView, id: NodeId): string | undefined {
  const loss = lossOf(view, id);
  return loss === undefined && hasFailedDisk(view, id)
    ? `the disk of node ${nodeNameOf(view.nodes, id)} has failed`
    : loss;
}

/** Whether the node could not write to its data root when it last reported. */
export function hasFailedDisk({ nodes }: StoreView, id: NodeId | undefined): boolean {
  return conditionMessage(id && nodes.get(id), ConditionKind.DiskReadOnly) !== undefined;
}

/** Returns why the data of a volume cannot be read for a move or a backup; undefined if it can. */
export function whyUnreadable(view: StoreView, volume: Volume): string | undefined {
  const { id, data } = volume;
  if (data?.nodeId === undefined || data.state === 'new') return `no task has used volume ${id} yet`;
  const loss = lossOf(view, data.nodeId);
  if (loss !== undefined) return `${loss}: bring it back, or ${waysWithoutNodeOf(view, volume)}`;
  const unconfirmed = `node ${nodeNameOf(view.nodes, data.nodeId)} has not confirmed the directory of volume ${id} yet: try again in a few seconds`;
  if (data.state === 'found') return unconfirmed;
  return whyOutdated(view, volume) ?? (questionOf(volume) === undefined ? undefined : unconfirmed);
}

/** Returns why a node cannot receive the data of a volume, whatever its tasks need; undefined if it can. */
export function whyNoTarget(view: StoreView, id: NodeId): string | undefined {
  const loss = dataLossOf(view, id);
  if (loss !== undefined) return `${loss}: choose another node`;
  const name = nodeNameOf(view.nodes, id);
  if (isAwayForReboot(view.nodes.get(id)))
    return `node ${name} is being rebooted: choose another node, or wait`;
  const availability = view.nodes.get(id)?.spec.availability;
  if (availability === 'active') return undefined;
  return `node ${name} is ${availability === 'drain' ? 'drained' : 'paused'}: choose another node, or run "docker node update --availability active ${name}"`;
}
