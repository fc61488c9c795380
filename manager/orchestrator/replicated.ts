import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import type { Controller } from './controller.ts';
import { serviceStates } from './in-scope.ts';
import { hasOwnData } from './inheritance.ts';
import { currentUpdateOf, type ServiceState } from './service-state.ts';
import { activeOf, isRunning, isVacant, newestOf, type Slot } from './slots.ts';
import { isLostStep } from './steps.ts';
import { replacementTask } from './succession.ts';

/**
 * Gives each replicated service as many slots as it has replicas. Fills slots whose task was shut down, for example because
 * its node was lost; tasks that ended by themselves are left to the restart policy. Scaling never changes the tasks of the
 * slots that remain.
 */
export const replicatedController: Controller = {
  name: 'replicated',
  plan(view, { scope }) {
    const plans = serviceStates(view, scope).flatMap((state) => planService(state) ?? []);
    // Replacements come first, so that they do not wait for the start of another service.
    return {
      changes: [...plans.flatMap(({ replacing }) => replacing), ...plans.flatMap(({ scaling }) => scaling)],
    };
  },
};

function planService(state: ServiceState): { replacing: Change[]; scaling: Change[] } | undefined {
  const { mode } = state.service.spec;
  if (mode.kind !== 'replicated') return undefined;
  const missing = allowedSlots(mode.replicas, state.slotKeys.length) - state.slotKeys.length;
  const removed = missing < 0 ? slotsToRemove(state, -missing) : [];
  const removedKeys = new Set(removed.map(({ key }) => key));
  const needsTask = (slot: Slot): boolean =>
    (isVacant(slot) && !isLostStep(state, newestOf(slot))) ||
    (state.wasStoppedAtData(slot) && activeOf(slot).length === 0);
  const vacant = state.slotsToCheck.filter(
    (slot) => !removedKeys.has(slot.key) && needsTask(slot) && !awaitsUpdate(state, slot),
  );
  const scaling = [...removed.flatMap(remove), ...firstTasks(state, missing)];
  return { replacing: vacant.map((slot) => replacementTask(state, slot)), scaling };
}

/**
 * Whether the update of an outdated slot has yet to begin, which takes one round. If a new spec wakes a service, all its slots
 * are vacant: filling them first would leave nothing to update, so no failure would be rolled back.
 */
function awaitsUpdate(state: ServiceState, slot: Slot): boolean {
  return currentUpdateOf(state.service) === undefined && state.isOutdatedSlot(slot);
}

/**
 * The number of slots for a service. Older releases stored replica counts above the limit: such a service keeps its
 * slots but gets no new ones until it is scaled to an allowed number.
 */
function allowedSlots(requested: number, slots: number): number {
  return requested <= LIMITS.replicasPerServiceMax ? requested : Math.min(requested, slots);
}

function remove(slot: Slot): Change[] {
  return slot.tasks.map((task) => ({ kind: 'setDesired', taskId: task.id, desired: TaskState.Remove }));
}

/** Creates `count` tasks in the free slots with the lowest numbers. */
function firstTasks(state: ServiceState, count: number): Change[] {
  const { service, slotKeys } = state;
  const version = state.versionFor();
  const changes: Change[] = [];
  for (let slot = 1, used = 0; changes.length < count; slot++)
    if (slotKeys[used] === slot) used++;
    else
      changes.push({
        kind: 'createTask',
        serviceId: service.id,
        slot,
        desired: TaskState.Running,
        ...version,
      });
  return changes;
}

/**
 * Slots to remove when a service is scaled down: first those without a running task, then those on the nodes with most
 * tasks of the service, then those with the highest number. Slots with a bound volume or a written file come last, by number alone, so
 * that the remaining slots keep their data.
 */
function slotsToRemove({ slots, view }: ServiceState, count: number): Slot[] {
  const slotsOn = new Map<NodeId, number>();
  const ranked = slots.map((slot) => {
    if (hasOwnData(view, newestOf(slot))) return { slot, rank: 0 };
    const node = slot.tasks.find(isRunning)?.nodeId;
    if (node === undefined) return { slot, rank: slots.length + 1 };
    // The rank of a slot is its number among the slots on its node. Removing the highest ranks first evens out the
    // nodes.
    const rank = (slotsOn.get(node) ?? 0) + 1;
    slotsOn.set(node, rank);
    return { slot, rank };
  });
  ranked.sort((a, b) => b.rank - a.rank || Number(b.slot.key) - Number(a.slot.key));
  return ranked.slice(0, count).map(({ slot }) => slot);
}
