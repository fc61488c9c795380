import { MemoryEstimator } from '#manager/leader/memory-estimator.ts';
import { serviceStates } from '#manager/orchestrator/in-scope.ts';
import { joinPlans } from '#manager/orchestrator/plans.ts';
import { activeOf, newestOf } from '#manager/orchestrator/slots.ts';
import { successorTask } from '#manager/orchestrator/succession.ts';
import { NodeLoad } from '#scheduler/node-load.ts';
import { withPlan } from './cluster-bugs.ts';

/* Planted bugs in placement by memory. Each lasts until its result is disposed of. */

function replacing<T, Name extends keyof T>(object: T, name: Name, wrong: T[Name]): Disposable {
  const correct = object[name];
  object[name] = wrong;
  return {
    [Symbol.dispose]() {
      object[name] = correct;
    },
  };
}

export function withRoomEverywhere(): Disposable {
  return replacing(NodeLoad.prototype, 'hasRoomFor', () => true);
}

/** Tasks that are placed together do not see each other's estimates. */
export function withoutCountingPlacedTasks(): Disposable {
  const { reserve } = NodeLoad.prototype;
  return replacing(NodeLoad.prototype, 'reserve', function (this: NodeLoad, demand) {
    reserve.call(this, { ...demand, estimateBytes: 0 });
  });
}

export function withoutEstimator(): Disposable {
  return replacing(MemoryEstimator.prototype, 'iterate', async () => Number.POSITIVE_INFINITY);
}

/** Services that move together do not see each other's tasks. */
export function withoutClaims(): Disposable {
  return withPlan('rolling', (view, context, correct) =>
    joinPlans(
      [...context.scope.services].map((id) =>
        correct(view, { ...context, scope: { ...context.scope, services: new Set([id]) } }),
      ),
    ),
  );
}

/** A task is placed again whenever the estimate of its service has changed. */
export function withMovesByEstimates(): Disposable {
  return withPlan('rolling', (view, context, correct) => {
    const plan = correct(view, context);
    const changes = serviceStates(view, context.scope).flatMap((state) => {
      const [slot] = state.slots;
      const changedAtMs = view.memoryEstimates.get(state.service.id)?.updatedAtMs ?? 0;
      const isDue = slot && activeOf(slot).length === 1 && newestOf(slot).createdAtMs < changedAtMs;
      return isDue ? [successorTask(state, slot, { startFirst: true })] : [];
    });
    return plan.changes.length > 0 ? plan : { ...plan, changes };
  });
}
