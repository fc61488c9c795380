import type { Controller, Plan, ReconcileContext } from './controller.ts';
import { waitOfUpdate } from './dependencies/waiting.ts';
import { serviceStates } from './in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import { type Claims, planRebalancing } from './rebalancing.ts';
import { type ServiceState, updateConfigOf } from './service-state.ts';
import { activeOf, endedByItself, newestOf, type Slot } from './slots.ts';
import { isFinishing } from './steps.ts';
import { decideRestart, successorTask } from './succession.ts';
import {
  blocksUpdateUntilMs,
  downUntilMs,
  hasNeverRun,
  inMoveUntilMs,
  isMember,
  isUp,
  outdatedSlots,
  type Progress,
  replaceableSlots,
  taskToKeep,
} from './update-progress.ts';
import { slotOrderOf } from './volumes/writers.ts';

/**
 * Creates successors for tasks that run an old spec, or run on nodes that are drained or no longer satisfy the
 * placement. Replaces at most `parallelism` slots at a time. `handover` then shuts down the old tasks.
 */
export const rollingController: Controller = {
  name: 'rolling',
  plan(view, context) {
    const claims = { bytes: 0 };
    return joinPlans(serviceStates(view, context.scope).map((state) => planService(state, context, claims)));
  },
};

function planService(state: ServiceState, context: ReconcileContext, claims: Claims): Plan {
  const { nowMs } = context;
  const progress: Progress = { state, config: updateConfigOf(state.service), nowMs };
  const moves = planMoves(progress);
  // If a move is planned, the update continues in the next round, which counts the moving slot as busy.
  if (moves.changes.length > 0) return moves;
  return joinPlans([moves, planUpdate(progress, context), planRebalancing(progress, context, claims)]);
}

function planMoves(progress: Progress): Plan {
  const { state } = progress;
  if (state.isGlobal) return EMPTY_PLAN;
  const misplaced = state.slotsToCheck.filter(
    (slot) => isMisplaced(state, slot) && !isFinishing(state, newestOf(slot)),
  );
  return replaceSlots(progress, inOrder(state, misplaced), false, (slot) => inMoveUntilMs(progress, slot));
}

/** Whether a slot has a task that must leave its node, and no successor for it yet. */
function isMisplaced(state: ServiceState, slot: Slot): boolean {
  if (taskToKeep(state, slot) !== undefined) return false;
  const misfits = activeOf(slot).map((task) => state.misfitOf(task));
  return misfits.includes('drained') || misfits.includes('unsuitable');
}

/**
 * Replaces slots with an old spec unless the update is paused or waits for its dependencies. Also after the update has
 * completed: a node that was down may come back with old tasks.
 */
function planUpdate(progress: Progress, context: ReconcileContext): Plan {
  const { state } = progress;
  const status = state.service.update;
  if (status === undefined || status.targetVersion !== state.service.specVersion) return EMPTY_PLAN;
  if (status.state === 'paused' || status.state === 'rollback_paused') return EMPTY_PLAN;
  if (waitOfUpdate(state, context) !== undefined) return EMPTY_PLAN;
  const ready = outdatedSlots(state).filter(({ key }) => !state.awaitsMove(key));
  const outdated = inOrder(state, ready).slice(0, replaceableSlots(state));
  return replaceSlots(progress, outdated, true, (slot) => blocksUpdateUntilMs(progress, status, slot));
}

/**
 * Orders slots for replacement: first slots that are down, because replacing them stops no running task; then running slots;
 * then those that pass a traffic check, so that a primary is replaced once; last slots whose tasks never found a node. A slot
 * with data of its own is never last while it is down, because the running ones wait for it.
 */
function inOrder(state: ServiceState, slots: readonly Slot[]): Slot[] {
  const rank = (slot: Slot): number => {
    if (!isUp(slot)) return hasNeverRun(slot) && !isMember(state, slot) ? 3 : 0;
    return activeOf(slot).some(({ status }) => status.passesTraffic) ? 2 : 1;
  };
  return [...slots].sort((a, b) => rank(a) - rank(b));
}

/**
 * Replaces as many of `slots` as the parallelism allows. `busyUntilMs` tells until when a slot counts as being replaced. A
 * slot that is down for another reason also counts against the parallelism when a running slot is to be replaced, but not
 * when a slot that is down is to be replaced.
 */
function replaceSlots(
  progress: Progress,
  slots: readonly Slot[],
  isUpdate: boolean,
  busyUntilMs: (slot: Slot) => number,
): Plan {
  if (slots.length === 0) return EMPTY_PLAN;
  const { config, nowMs, state } = progress;
  const busy = new Set<Slot>();
  const plans: Plan[] = [];
  for (const slot of state.slots) {
    const untilMs = busyUntilMs(slot);
    if (untilMs <= nowMs) continue;
    busy.add(slot);
    plans.push(waitUntil(untilMs));
  }
  const down = new Set<Slot['key']>();
  for (const slot of state.slots) {
    const untilMs = busy.has(slot) ? 0 : downUntilMs(state, slot);
    if (untilMs <= nowMs) continue;
    down.add(slot.key);
    plans.push(waitUntil(untilMs));
  }
  const limit = config.parallelism === 0 ? Number.POSITIVE_INFINITY : config.parallelism;
  let replacing = busy.size;
  for (const slot of slots) {
    down.delete(slot.key);
    if (replacing + (isUp(slot) ? down.size : 0) >= limit) break;
    const plan = replaceSlot(progress, slot, isUpdate);
    plans.push(plan);
    if (plan.changes.length > 0) replacing++;
  }
  return joinPlans(plans);
}

/**
 * Creates the slot's first task with the new spec at once. If such a task has failed, the restart policy decides, unless that
 * was in an earlier update or move.
 */
function replaceSlot({ state, nowMs }: Progress, slot: Slot, isUpdate: boolean): Plan {
  const startFirst = slotOrderOf(state, slot) === 'start-first';
  const newest = newestOf(slot);
  const sinceMs = isUpdate ? (state.service.update?.startedAtMs ?? 0) : nodeChangedAtMs(state, slot);
  // A time in the future comes from a leader with another clock, and would make every task an earlier one.
  const isEarlier = newest.createdAtMs < sinceMs && sinceMs <= nowMs;
  if (!endedByItself(newest) || state.isOutdated(newest) || isEarlier)
    return { changes: [successorTask(state, slot, { startFirst, isUpdate })] };
  const again = decideRestart(state, slot, nowMs);
  if (again.kind === 'never') return EMPTY_PLAN;
  if (again.kind === 'wait') return waitUntil(again.untilMs);
  const { kind: _, ...when } = again;
  return { changes: [successorTask(state, slot, { startFirst, isUpdate, ...when })] };
}

/** Returns the last change of the node that a slot's task must leave, such as the start of its drain. */
function nodeChangedAtMs({ view }: ServiceState, slot: Slot): number {
  const nodes = activeOf(slot).flatMap(({ nodeId }) => (nodeId && view.nodes.get(nodeId)) || []);
  return Math.max(0, ...nodes.map(({ updatedAtMs }) => updatedAtMs));
}
