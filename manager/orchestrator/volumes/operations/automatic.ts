import { majorOperationOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { indivisible, joinPlans, waitUntil } from '../../plans.ts';
import { boundTasksOf } from '../bindings.ts';
import { hasData, hasLiveData } from './begin.ts';
import { reasonToMove } from './causes.ts';
import { type Decision, type DecisionContext, Transfers } from './decision.ts';
import { decideMove } from './displaced.ts';
import { decideLoss, nodeLossPolicyOf } from './lost-nodes.ts';
import type { OperationContext } from './operation.ts';

/** Begins the operations that drains, changed placements and lost nodes call for. */
export const volumeRelocationController: Controller = {
  name: 'volume-relocation',
  plan(view, { nowMs, scope, usage }) {
    const transfers = new Transfers(view);
    const planned = new Set<string>();
    const plans: Plan[] = [];
    for (const volume of usedFirst(view, volumesInScope(view, scope))) {
      const decision = planned.has(volume.id) ? undefined : decide(view, volume, { nowMs, usage, transfers });
      if (decision?.kind === 'wait') plans.push(waitUntil(decision.untilMs ?? Number.POSITIVE_INFINITY));
      if (decision?.kind !== 'begin' || decision.changes.some(({ volume: { id } }) => planned.has(id)))
        continue;
      for (const { volume: row } of decision.changes) {
        planned.add(row.id);
        transfers.add(row);
      }
      plans.push(indivisible(decision.changes));
    }
    return joinPlans(plans);
  },
};

/** Few moves run at a time, and services should not wait behind data that no task uses. */
function usedFirst(view: StoreView, volumes: readonly Volume[]): Set<Volume> {
  return new Set([...volumes.filter((volume) => boundTasksOf(view, volume).length > 0), ...volumes]);
}

function decide(view: StoreView, volume: Volume, context: DecisionContext): Decision | undefined {
  if (!hasData(volume) || majorOperationOf(volume) !== undefined) return undefined;
  return decideLoss(view, volume, context) ?? decideMove(view, volume, context);
}

interface Obstacle {
  /** A sentence for users, with the cause and the remedy. */
  readonly reason: string;
  /** Nothing will happen until a user changes something. */
  readonly isLasting: boolean;
  /** The end of a delay. For a move, this is the time of the next attempt after a failure. */
  readonly untilMs: number | undefined;
}

/**
 * Returns why a volume that has to leave a drained, unsuitable or lost node is not on its way. Returns undefined if it may
 * stay, has an operation, or waits for the operator as its label says.
 */
export function obstacleOf(view: StoreView, volume: Volume, context: OperationContext): Obstacle | undefined {
  const decision = decide(view, volume, { ...context, transfers: new Transfers(view) });
  if (decision === undefined || decision.kind === 'begin') return undefined;
  const untilMs = decision.kind === 'wait' ? decision.untilMs : undefined;
  return { reason: decision.reason, isLasting: decision.kind === 'blocked', untilMs };
}

/** Whether a change anywhere in the cluster, such as freed memory, may let an operation on this volume begin. */
export function awaitsRelocation(view: StoreView, volume: Volume): boolean {
  if (!hasData(volume) || majorOperationOf(volume) !== undefined) return false;
  if (hasLiveData(view, volume)) return reasonToMove(view, [volume]) !== undefined;
  return nodeLossPolicyOf(view, volume).action !== 'wait';
}
