import { NS_PER_MS } from '#proto/base/duration.ts';
import type { Task, UpdateStatus } from '#proto/types/objects.ts';
import type { UpdateConfig } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { isRebalanced } from '#scheduler/rebalance.ts';
import { compareAge, endedAtMs, isActive, runningSinceMs } from '#scheduler/slots.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, endedByItself, isAccepting, isRunning, isUnplaced, isVacant, type Slot } from './slots.ts';

/*
 * Measures the progress of an update from the stored tasks alone. The tasks of an update are those that match the
 * current spec and were created after the update began.
 */

export interface Progress {
  readonly state: ServiceState;
  readonly config: Required<UpdateConfig>;
  readonly nowMs: number;
}

/**
 * Returns the newest active task of a slot that need not be replaced. A running one is preferred, because its node may have
 * returned before its successor ran. During rebalancing it is not: the task to be moved is running, and its successor must stay.
 */
export function taskToKeep(state: ServiceState, slot: Slot): Task | undefined {
  const fit = activeOf(slot).filter((task) => state.misfitOf(task) === undefined);
  const running = isRebalanced(state.service) ? undefined : fit.findLast(isRunning);
  return running ?? fit.at(-1);
}

/**
 * Whether the task of a slot can be replaced now. A global service keeps its tasks on nodes that accept no new ones, and leaves
 * nodes that do not satisfy the placement.
 */
export function isReplaceable(state: ServiceState, slot: Slot): boolean {
  if (!state.isGlobal) return true;
  const node = state.node(slot);
  return isAccepting(node) && state.suits(node);
}

/** Slots in which all active tasks or, without any, the last task run an old spec. */
export function outdatedSlots(state: ServiceState): Slot[] {
  return state.slotsToCheck.filter((slot) => isReplaceable(state, slot) && state.isOutdatedSlot(slot));
}

/** Slots that the update has changed, or did not have to. */
export function updatedSlots(state: ServiceState): Slot[] {
  return state.slots.filter((slot) => isReplaceable(state, slot) && !state.isOutdatedSlot(slot));
}

/**
 * Whether a task was created by the update. If the update began in the future, it was started by a leader with a
 * different clock, and the times cannot be compared: every task counts.
 */
export function isOfUpdate(status: UpdateStatus, task: Task, nowMs: number): boolean {
  return task.createdAtMs >= status.startedAtMs || status.startedAtMs > nowMs;
}

/**
 * Whether a task counts as a failure of the update: it is not healthy by its deadline, or it ended by itself before it ran
 * or within the monitor period after its start. Both times come from the clock of its node.
 */
export function isFailure(progress: Progress, status: UpdateStatus, task: Task): boolean {
  if (!isOfUpdate(status, task, progress.nowMs) || progress.state.isOutdated(task)) return false;
  if (isActive(task)) return overdueAtMs(progress.state, task) <= progress.nowMs;
  if (!endedByItself(task)) return false;
  const { startedAtMs, atMs } = task.status;
  return startedAtMs === undefined || atMs - startedAtMs <= progress.config.monitorNs / NS_PER_MS;
}

/** The first failure of each slot, ordered by time. */
export function failuresOf(progress: Progress, status: UpdateStatus): Task[] {
  return progress.state.slots
    .flatMap((slot) => slot.tasks.find((task) => isFailure(progress, status, task)) ?? [])
    .sort((a, b) => endedAtMs(a) - endedAtMs(b) || compareAge(a, b));
}

/**
 * When a task that is not healthy yet has taken too long, by the label `shoal.update.deadline`: Infinity if it runs, or has
 * to wait for others. Preparing and starting it have the same limit. Each task that becomes healthy in time extends it.
 */
function overdueAtMs(state: ServiceState, task: Task): number {
  const { status, desired, createdAtMs, startAfterMs = 0 } = task;
  const isHeld = status.state === TaskState.Ready && desired === TaskState.Ready;
  if (isHeld || status.state >= TaskState.Running) return Number.POSITIVE_INFINITY;
  const sinceMs = status.state >= TaskState.Ready ? endedAtMs(task) : Math.max(createdAtMs, startAfterMs);
  return state.deadlineOf(sinceMs);
}

/**
 * When the update has succeeded or failed in a slot: 0 if it has already, Infinity if that depends on its tasks. Slots
 * that have failed are settled, and running ones that the update did not change.
 */
export function settledAtMs(progress: Progress, status: UpdateStatus, slot: Slot): number {
  const { state, config, nowMs } = progress;
  if (slot.tasks.some((task) => isFailure(progress, status, task))) return 0;
  if (state.isOutdatedSlot(slot)) return Number.POSITIVE_INFINITY;
  const fit = taskToKeep(state, slot);
  if (fit === undefined) return 0;
  const sinceMs = fit.status.state === TaskState.Running ? runningSinceMs(fit) : undefined;
  if (sinceMs !== undefined && !isOfUpdate(status, fit, nowMs)) return 0;
  return sinceMs === undefined ? overdueAtMs(state, fit) : sinceMs + config.monitorNs / NS_PER_MS;
}

/**
 * Until when a slot counts as being replaced: until its new task runs or has taken too long, 0 if it is not being replaced.
 * A new task that is already a restart does not count, so that a failing slot does not block the others.
 */
export function inFlightUntilMs({ state }: Pick<Progress, 'state'>, slot: Slot): number {
  const fit = taskToKeep(state, slot);
  if (fit === undefined || fit.status.state === TaskState.Running) return 0;
  return (fit.attempt ?? 0) > 0 ? 0 : overdueAtMs(state, fit);
}

/** Like `inFlightUntilMs`, plus the delay of the update settings after each slot. */
export function blocksUpdateUntilMs(progress: Progress, status: UpdateStatus, slot: Slot): number {
  const fit = taskToKeep(progress.state, slot);
  // While the update waits for its canaries, the other slots keep the old spec.
  if (fit !== undefined && progress.state.isOutdated(fit)) return 0;
  const sinceMs = fit?.status.state === TaskState.Running ? runningSinceMs(fit) : undefined;
  if (fit === undefined || sinceMs === undefined) return inFlightUntilMs(progress, slot);
  return isOfUpdate(status, fit, progress.nowMs) ? sinceMs + progress.config.delayNs / NS_PER_MS : 0;
}

/**
 * Like `inFlightUntilMs`, for moves from drained or unsuitable nodes. A new task that finds no node does not count, so
 * that the other slots can still move.
 */
export function inMoveUntilMs(progress: Pick<Progress, 'state'>, slot: Slot): number {
  const fit = taskToKeep(progress.state, slot);
  return fit !== undefined && isUnplaced(fit) ? 0 : inFlightUntilMs(progress, slot);
}

/** Whether a task of the slot is running. */
export function isUp(slot: Slot): boolean {
  return activeOf(slot).some((task) => task.status.state === TaskState.Running);
}

/** Whether no task of the slot has ever run and the active one has no node yet. */
export function hasNeverRun(slot: Slot): boolean {
  const active = activeOf(slot);
  if (active.length === 0 || active.some((task) => task.status.state >= TaskState.Assigned)) return false;
  return slot.tasks.every((task) => task.status.startedAtMs === undefined);
}

/**
 * Until when a slot that is down should run again, so that no other running slot may be stopped meanwhile. 0 for slots that
 * have ended, fail repeatedly or find no node: they could stay down for any time.
 */
export function downUntilMs(state: ServiceState, slot: Slot): number {
  // The slot gets its task in a later pass if this one had too many changes.
  if (!state.isGlobal && isVacant(slot)) return Number.POSITIVE_INFINITY;
  const active = activeOf(slot);
  if (active.length === 0 || isUp(slot) || hasNeverRun(slot) || !isReplaceable(state, slot)) return 0;
  if (active.some((task) => task.attempt || isUnplaced(task))) return 0;
  return Math.max(...active.map((task) => overdueAtMs(state, task)));
}
