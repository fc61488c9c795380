import { isJob } from '#proto/types/specs.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { stateOf } from '../../in-scope.ts';
import { serviceCheckOf } from '../../placement.ts';
import { isPaused, type ServiceState } from '../../service-state.ts';
import { lastToLeave, nodeNameOf } from '../../slots.ts';
import { outdatedSlots, replaceableSlots } from '../../update-progress.ts';
import { reasonToJoin } from './apart.ts';
import { hasLiveData, type Placed } from './begin.ts';
import { nextTasksOf } from './group.ts';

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
  if (node.spec.availability === 'drain') return `node ${nodeNameOf(view.nodes, nodeId)} is drained`;
  for (const { serviceId, specVersion, slot } of nextTasksOf(view, [volume])) {
    const service = view.services.get(serviceId);
    const revision = view.revision(serviceId, specVersion);
    if (service === undefined || serviceCheckOf(view, service, revision?.task)(node)) continue;
    if (!isHeldBack(stateOf(view, service), slot, volume))
      return `node ${nodeNameOf(view.nodes, nodeId)} does not meet the placement of service ${service.spec.name}`;
  }
  return undefined;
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
