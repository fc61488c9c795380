import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { isRebalanced } from '#scheduler/placement-labels.ts';
import { stateOf } from '../orchestrator/in-scope.ts';
import type { ServiceState } from '../orchestrator/service-state.ts';
import { activeOf } from '../orchestrator/slots.ts';
import { isUnfinished } from '../orchestrator/update.ts';
import type { StoreView } from '../store/view.ts';

/** To check the node of a steady slot takes about this part of the time for a task that controllers read. */
const CHECK_WORK = 1 / 8;
/** With this weight, the new tasks of all services in a pass fit into one log entry. */
const CREATION_WORK = 4;

/**
 * Estimates the work of reconciling a service, as the number of tasks that controllers will read. Most passes skip
 * the steady slots. Pass the draft of the pass, so that the controllers reuse what is read here.
 */
export function workOf(draft: StoreView, id: ServiceId): number {
  const service = draft.services.get(id);
  const all = draft.tasks.serviceTaskCount(id);
  if (service?.spec.mode.kind !== 'replicated' || needsAllSlots(service)) return all;
  const state = stateOf(draft, service);
  const checks = state.uncheckedSlots * CHECK_WORK;
  const missing = service.spec.mode.replicas - state.slotCount;
  const creation = Math.max(0, missing) * CREATION_WORK;
  const isMostlySteady = state.restless.length < state.slotCount * CHECK_WORK;
  if (missing < 0 || !isMostlySteady || hasTasksToMove(state)) return all + creation;
  return checks + creation + Math.max(state.survey.others.length, state.restless.length);
}

function needsAllSlots(service: Service): boolean {
  const { pendingDelete, update } = service;
  return pendingDelete === true || isRebalanced(service) || (update !== undefined && isUnfinished(update));
}

/** Such tasks are replaced a few at a time, for which the state of every slot counts. */
function hasTasksToMove(state: ServiceState): boolean {
  return state.restless.some((slot) =>
    activeOf(slot).some((task) => (state.misfitOf(task) ?? 'lost') !== 'lost'),
  );
}
