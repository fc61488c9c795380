import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { Change } from '../store/changes.ts';
import type { Controller } from './controller.ts';
import { serviceStates } from './in-scope.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, isVacant, type Slot } from './slots.ts';
import { replacementTask } from './succession.ts';

/**
 * Gives each replicated service as many slots as it has replicas. Fills slots whose task was taken away, for example
 * with its node; tasks that ended by themselves are left to the restart policy. Scaling never changes the tasks of the
 * slots that remain.
 */
export const replicatedController: Controller = {
  name: 'replicated',
  watches: ['service', 'task', 'node'],
  plan: (view, context) => ({ changes: serviceStates(view, context.scope).flatMap(planService) }),
};

function planService(state: ServiceState): Change[] {
  const { mode } = state.service.spec;
  if (mode.kind !== 'replicated') return [];
  const missing = allowedSlots(mode.replicas, state.slotCount) - state.slotCount;
  const removed = missing < 0 ? slotsToRemove(state.slots, -missing) : [];
  const removedKeys = new Set(removed.map(({ key }) => key));
  const vacant = state.restless.filter((slot) => !removedKeys.has(slot.key) && isVacant(slot));
  return [
    ...removed.flatMap(remove),
    ...vacant.map((slot) => replacementTask(state, slot)),
    ...freeNumbers(state, Math.min(missing, createdMax(state))).map((slot) => first(state, slot)),
  ];
}

/** So many tasks are created, allocated and assigned in one log entry, which stores each of them once. */
const CREATED_MAX = 250;

/** Tasks created by one plan; the next pass creates more. Each pass reads the tasks that wait, so fewer passes are better then. */
function createdMax({ restless }: ServiceState): number {
  return Math.max(CREATED_MAX, Math.floor(restless.length / 4));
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

function first(state: ServiceState, slot: number): Change {
  const { id: serviceId } = state.service;
  return { kind: 'createTask', serviceId, slot, desired: TaskState.Running, ...state.versionFor() };
}

/** The lowest free slot numbers. */
function freeNumbers(state: ServiceState, count: number): number[] {
  if (count <= 0) return [];
  if (state.isGapless) return Array.from({ length: count }, (_, index) => state.slotCount + 1 + index);
  const { slots } = state;
  const free: number[] = [];
  for (let number = 1, at = 0; free.length < count; number++)
    if (slots[at]?.key === number) at++;
    else free.push(number);
  return free;
}

/**
 * Slots to remove when a service is scaled down: first those without a running task, then those on the nodes with most
 * tasks of the service, then those with the highest number.
 */
function slotsToRemove(slots: readonly Slot[], count: number): Slot[] {
  const slotsOn = new Map<NodeId, number>();
  const ranked = slots.map((slot) => {
    const node = runningNode(slot);
    if (node === undefined) return { slot, rank: Number.POSITIVE_INFINITY };
    // The rank of a slot is its number among the slots on its node. Removing the highest ranks first evens out the
    // nodes.
    const rank = (slotsOn.get(node) ?? 0) + 1;
    slotsOn.set(node, rank);
    return { slot, rank };
  });
  ranked.sort((a, b) => compareRanks(b.rank, a.rank) || Number(b.slot.key) - Number(a.slot.key));
  return ranked.slice(0, count).map(({ slot }) => slot);
}

/** Subtraction alone would give NaN for two infinite ranks. */
function compareRanks(a: number, b: number): number {
  return a === b ? 0 : a - b;
}

function runningNode(slot: Slot): NodeId | undefined {
  const { only } = slot;
  if (only !== undefined)
    return only.state === TaskState.Running && !isAskedToStop(only) ? only.nodeId : undefined;
  return activeOf(slot).find((task) => task.status.state === TaskState.Running)?.nodeId;
}
