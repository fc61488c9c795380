import type { Node } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import type { Controller } from './controller.ts';
import { serviceStates } from './in-scope.ts';
import { EMPTY_PLAN } from './plans.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, isAccepting, isVacant } from './slots.ts';
import { isFinishing } from './steps.ts';
import { replacementTask } from './succession.ts';

/**
 * Keeps one task of each global service on every active node that satisfies its placement. Tasks stay on a paused node,
 * and are shut down on a drained node or one that no longer satisfies the placement.
 */
export const globalController: Controller = {
  name: 'global',
  plan(view, context) {
    const states = serviceStates(view, context.scope).filter((state) => state.isGlobal);
    if (states.length === 0) return EMPTY_PLAN;
    const nodes = [...view.nodes.all()].filter(isAccepting);
    return { changes: states.flatMap((state) => [...shutDownMisfits(state), ...fillSlots(state, nodes)]) };
  },
};

function shutDownMisfits(state: ServiceState): Change[] {
  return state.slotsToCheck.flatMap(activeOf).flatMap((task): Change[] => {
    const misfit = state.misfitOf(task);
    if (misfit !== 'drained' && misfit !== 'unsuitable') return [];
    if (isFinishing(state, task)) return [];
    return [{ kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown }];
  });
}

function fillSlots(state: ServiceState, nodes: readonly Node[]): Change[] {
  const slots = new Map(state.slots.map((slot) => [slot.key, slot]));
  return nodes
    .filter((node) => state.suits(node, state.versionFor(slots.get(node.id)).specVersion))
    .flatMap((node): Change[] => {
      const slot = slots.get(node.id);
      if (slot === undefined) return [firstTask(state, node)];
      return isVacant(slot) ? [replacementTask(state, slot)] : [];
    });
}

function firstTask(state: ServiceState, node: Node): Change {
  const { id: serviceId } = state.service;
  const place = { slot: 0, nodeId: node.id, desired: TaskState.Running };
  return { kind: 'createTask', serviceId, ...place, ...state.versionFor() };
}
