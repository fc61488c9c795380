import type { NodeId } from '#proto/types/ids.ts';
import { isJob } from '#proto/types/specs.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { NodeChoice } from '#scheduler/choose-node.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../../store/view.ts';
import { stateOf } from '../../in-scope.ts';
import { serviceCheckOf } from '../../placement.ts';
import { isPaused, type ServiceState } from '../../service-state.ts';
import { lastToLeave, nodeNameOf } from '../../slots.ts';
import { outdatedSlots, replaceableSlots } from '../../update-progress.ts';
import { boundVolumesOf } from '../bindings.ts';
import { reasonToHandOver } from './absences.ts';
import { hasLiveData, type Placed } from './begin.ts';
import { groupOf, nextTasksOf } from './group.ts';
import { replacesData } from './operation.ts';
import { whyUnsuitable } from './target.ts';

/* Decides whether the data of a volume has to leave its node. */

/** Returns why one of these volumes has to leave its node; undefined if all may stay. */
export function reasonToMove(view: StoreView, volumes: readonly Volume[]): string | undefined {
  return volumes
    .filter((volume): volume is Placed => hasLiveData(view, volume))
    .flatMap((volume) => reasonToLeave(view, volume) ?? reasonToJoin(view, volume) ?? [])
    .at(0);
}

/** Returns why the node of a volume does not suit it any more. */
export function reasonToLeave(view: StoreView, volume: Placed): string | undefined {
  const { nodeId } = volume.data;
  const node = view.nodes.get(nodeId);
  if (node === undefined) return undefined;
  if (node.spec.availability === 'drain') return `node ${nodeNameOf(view.nodes, nodeId)} is draining`;
  for (const { serviceId, specVersion, slot } of nextTasksOf(view, [volume])) {
    const service = view.services.get(serviceId);
    const revision = view.revision(serviceId, specVersion);
    if (service === undefined || serviceCheckOf(view, service, revision?.task)(node)) continue;
    if (!isHeldBack(stateOf(view, service), slot, volume))
      return `node ${nodeNameOf(view.nodes, nodeId)} does not meet the placement of service ${service.spec.name}`;
  }
  return reasonToHandOver(view, volume);
}

/** Whether the slot can keep its old spec where it is, and the update may not replace it: it is paused, or has its canaries. */
function isHeldBack(state: ServiceState, key: number, { data }: Placed): boolean {
  if (isJob(state.service.spec.mode)) return false;
  const replaceable = isPaused(state.service) ? 0 : replaceableSlots(state);
  if (!Number.isFinite(replaceable)) return false;
  const slot = outdatedSlots(state)
    .slice(replaceable)
    .find((each) => each.key === key);
  const node = state.view.nodes.get(data.nodeId);
  return slot !== undefined && node !== undefined && state.suits(node, lastToLeave(slot)?.specVersion);
}

/* Brings the volumes of a task together, as when a new service mounts those of two others. */

/**
 * Returns why a volume has to be on one node with another; undefined if there is none elsewhere. Jobs do not count: two of
 * them could pull a volume back and forth with every run.
 */
function reasonToJoin(view: StoreView, volume: Placed): string | undefined {
  for (const task of nextTasksOf(view, [volume])) {
    const spec = view.services.get(task.serviceId)?.spec;
    const other = boundVolumesOf(view, task).find(
      (each): each is Placed => hasLiveData(view, each) && each.data?.nodeId !== volume.data.nodeId,
    );
    if (other === undefined || spec === undefined || isJob(spec.mode)) continue;
    if (groupOf(view, volume).some(wasReplaced)) return undefined;
    return `service ${spec.name} also needs volume ${other.id}, which is on node ${nodeNameOf(view.nodes, other.data.nodeId)}`;
  }
  return undefined;
}

/** Restored or emptied data may not match the other volumes of its task. Only the operator can tell. */
function wasReplaced({ data, outcomes }: Volume): boolean {
  return data?.movedFrom === undefined && outcomes.some(({ kind }) => replacesData(kind));
}

/** Among the nodes of these volumes that suit all their tasks, returns the one with most of the data. */
export function meetingNodeOf(
  view: StoreView,
  usage: CountedNodes,
  group: readonly Volume[],
  live: readonly Placed[],
): NodeChoice {
  const bytes = new Map<NodeId, number>();
  for (const volume of live) {
    const { nodeId } = volume.data;
    bytes.set(nodeId, (bytes.get(nodeId) ?? 0) + (dataFolderOf(volume)?.sizeBytes ?? 0));
  }
  const reasons: string[] = [];
  for (const [nodeId] of [...bytes].sort(([, a], [, b]) => b - a)) {
    const reason = whyUnsuitable(view, usage, group, nodeId);
    if (reason === undefined) return { nodeId };
    reasons.push(reason);
  }
  return { reason: reasons.join('; ') };
}
