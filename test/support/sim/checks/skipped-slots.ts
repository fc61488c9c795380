import { deepStrictEqual } from 'node:assert';
import { CONTROLLERS } from '#manager/deployments/controllers.ts';
import type { ReconcileContext } from '#manager/orchestrator/controller.ts';
import { servicesInScope, stateOf } from '#manager/orchestrator/in-scope.ts';
import type { Draft } from '#manager/store/view.ts';

/** Asserts that each controller plans the same when it skips slots as when it decodes and checks all of them. */
export function checkSkippedSlots(newDraft: () => Draft, context: ReconcileContext): void {
  const plain = newDraft();
  const services = [...servicesInScope(plain, context.scope)];
  if (services.length === 0) return;
  const usual = newDraft();
  for (const service of services) {
    const state = stateOf(plain, service);
    const { slots } = state;
    state.slotsWhere = () => [...slots];
  }
  for (const controller of CONTROLLERS)
    deepStrictEqual(controller.plan(usual, context), controller.plan(plain, context));
}
