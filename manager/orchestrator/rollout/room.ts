import { memoize } from '#proto/base/memoize.ts';
import type { Service, Task, UpdateStatus } from '#proto/types/objects.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { compareAge, type SlotKey } from '#scheduler/slots.ts';
import { isStep, mayEnd } from '../roles.ts';
import { currentUpdateOf, type ServiceState } from '../service-state.ts';
import { activeOf, isUnplaced, newestOf, type Slot, tasksStillStopping } from '../slots.ts';
import { isBeingDeployed } from '../stacks.ts';

/* A rollout leaves replicas without a node behind, as long as no fewer replicas have a node than before it. */

const NONE: ReadonlySet<SlotKey> = new Set();

/**
 * Returns the slots for which the scheduler finds no node, the one that has waited longest first. A slot with data waits for
 * that data, not for room: it must not get a version that no rollout has observed.
 */
export const slotsWithoutRoom = memoize(new WeakMap<ServiceState, readonly Slot[]>(), (state) => {
  if (isJob(state.service.spec.mode)) return [];
  const lacksNode = (task: Task): boolean => task.status.state === TaskState.Pending && isUnplaced(task);
  const waits = (slot: Slot): boolean =>
    activeOf(slot).length > 0 &&
    activeOf(slot).every(lacksNode) &&
    tasksStillStopping(slot.tasks, state.view.nodes).length === 0 &&
    state.volumesOf(slot.key).length === 0;
  return state
    .slotsWhere((tasks) => tasks.some((task) => task.state === TaskState.Pending))
    .filter(waits)
    .sort((a, b) => compareAge(newestOf(a), newestOf(b)));
});

/** Returns how many slots of a service do not wait for room. */
export function placedCountOf(state: ServiceState): number {
  return state.slotKeys.length - slotsWithoutRoom(state).length;
}

/** Returns `placedBefore` for an update to this spec that begins now. Slots that the spec has added already do not count. */
export function roomMarkOf(state: ServiceState, { mode }: ServiceSpec): Pick<UpdateStatus, 'placedBefore'> {
  const waiting = new Set(slotsWithoutRoom(state).map(({ key }) => key));
  const isAdded = ({ tasks }: Slot): boolean =>
    tasks.every(
      ({ specVersion, status }) =>
        specVersion === state.service.specVersion && status.state < TaskState.Assigned,
    );
  const wanted = mode.kind === 'replicated' ? mode.replicas : state.slotKeys.length;
  if (state.slotKeys.length === 0) return {};
  const placedBefore = state.slots.filter((slot) => !waiting.has(slot.key) && !isAdded(slot)).length;
  return placedBefore < wanted ? { placedBefore } : {};
}

/** Returns the keys of the slots that have the current spec and no node, and for which the rollout does not wait. */
export function slotsLeftWaiting(state: ServiceState): ReadonlySet<SlotKey> {
  if (slotsWithoutRoom(state).length === 0) return NONE;
  return waitingKeysOf(state)(Math.max(0, state.slotKeys.length - leastPlacedOf(state)));
}

/** Cached, because an update asks for each slot. */
const waitingKeysOf = memoize(new WeakMap<ServiceState, (count: number) => Set<SlotKey>>(), (state) =>
  memoize(new Map<number, Set<SlotKey>>(), (count) => {
    const current = slotsWithoutRoom(state).filter((slot) => !state.isOutdatedSlot(slot));
    return new Set(current.slice(0, count).map(({ key }) => key));
  }),
);

/** Returns how many replicas must have a node. Only a deployment passes over a service that had none, and not over a step. */
function leastPlacedOf({ view, service, slotKeys }: ServiceState): number {
  const update = currentUpdateOf(service);
  const isDeployed = isBeingDeployed(view, service);
  const least = isDeployed && update?.placedBefore === 0 && !mustRun(service) ? 0 : 1;
  if (update === undefined || update.completedAtMs !== undefined) return isDeployed ? least : slotKeys.length;
  return Math.max(least, update.placedBefore ?? slotKeys.length);
}

/** Whether others may wait for the end of a service, so that no deployment passes over it. Docker's services have no roles. */
export function mustRun(service: Service): boolean {
  return followsCompose(service.spec) ? isStep(service) : mayEnd(service);
}

/** Says which replicas wait for a node, and why; undefined if none does. */
export function roomText(state: ServiceState): string | undefined {
  const waiting = slotsWithoutRoom(state);
  const reason = waiting[0] && activeOf(waiting[0])[0]?.status.error;
  const verb = waiting.length === 1 ? 'waits' : 'wait';
  return reason && `${waiting.length} of ${state.slotKeys.length} replicas ${verb} for a node: ${reason}`;
}
