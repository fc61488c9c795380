import { absenceOf } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Departure } from '#proto/types/volumes/assigned.ts';
import type { StoreView } from '../../../store/view.ts';
import { holdsDeparture } from '../database/claims.ts';
import { reasonToHandOver, withHeldRestore } from './absences.ts';
import { hasData, type Placed, whyBusy } from './begin.ts';
import { Transfers } from './decision.ts';
import { decideMove } from './displaced.ts';
import { groupOf } from './group.ts';
import type { OperationContext } from './operation.ts';
import { withoutUnwantedFence } from './standby.ts';

/** Returns how far the leader has prepared the absence of a node. */
export function mayDepart(view: StoreView, nodeId: NodeId, context: OperationContext): Departure {
  const isAnnounced = absenceOf(view.nodes.get(nodeId)) !== undefined;
  const own = view.volumes
    .byNode(nodeId)
    .filter(hasData)
    .filter(({ data }) => data.nodeId === nodeId);
  return {
    isNoted:
      isAnnounced &&
      Iterator.from(view.volumes.all()).every(
        (volume) =>
          !withoutUnwantedFence(view, volume) &&
          !withHeldRestore(view, volume) &&
          !holdsDeparture(view, volume),
      ),
    isMoving: own.some((volume) => isHandedOver(view, volume, context)),
  };
}

/** The node waits for its turn among moves, and for the leader to end a backup; but neither for a restore, which may take hours, nor for a second attempt. */
function isHandedOver(view: StoreView, volume: Placed, context: OperationContext): boolean {
  if (reasonToHandOver(view, volume) === undefined) return false;
  const group = groupOf(view, volume);
  if (group.some(({ operation }) => operation?.kind === 'move' || operation?.kind === 'backup')) return true;
  if (whyBusy(view, group) !== undefined) return false;
  const decision = decideMove(view, volume, { ...context, transfers: new Transfers(view) });
  return decision?.kind === 'begin' || (decision?.kind === 'wait' && decision.untilMs === undefined);
}
