import type { NetworkId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob, networkIdsOf } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isOver, slotKeyOf } from '#scheduler/slots.ts';
import { stateOf } from '../orchestrator/in-scope.ts';
import type { ServiceState } from '../orchestrator/service-state.ts';
import { activeOf, isAccepting, isVacant, type Slot } from '../orchestrator/slots.ts';
import { decideRestart } from '../orchestrator/succession.ts';
import type { StoreView } from '../store/view.ts';

/*
 * A replica keeps its address between two tasks. On a full network, a waiting replica would otherwise take it, and a restart or an
 * update would end the service. Reservations follow from the stored tasks, and are not stored themselves.
 */

/** Identifies a task's replica among those of all services. */
export function replicaOf(task: Task): string {
  return `${task.serviceId} ${slotKeyOf(task)}`;
}

/** Returns the replicas that are between two tasks, each with its last address on a network. */
export function reservationsOn(view: StoreView, networkId: NetworkId): Map<string, string> {
  const reserved = new Map<string, string>();
  for (const service of view.services.all()) {
    const { mode, task: spec } = service.spec;
    if (service.pendingDelete || isJob(mode) || !networkIdsOf(spec).includes(networkId)) continue;
    const state = stateOf(view, service);
    for (const slot of state.slotsWhere((tasks) => !tasks.some(hasAddresses))) {
      const last = slot.tasks.findLast(({ networks }) => networks.length > 0);
      const [address] = last?.networks.find((on) => on.networkId === networkId)?.addresses ?? [];
      if (last && address !== undefined && expectsTask(state, slot)) reserved.set(replicaOf(last), address);
    }
  }
  return reserved;
}

function hasAddresses(task: LazyTask): boolean {
  return task.state !== TaskState.New && !isOver(task);
}

function expectsTask(state: ServiceState, slot: Slot): boolean {
  if (activeOf(slot).length > 0) return true;
  const node = state.isGlobal ? state.node(slot) : undefined;
  if (state.isGlobal && !(isAccepting(node) && state.suits(node))) return false;
  // The time decides only when a restart happens.
  return isVacant(slot) || decideRestart(state, slot, 0).kind !== 'never';
}
