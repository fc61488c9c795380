import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import { isActive } from '#scheduler/slots.ts';
import type { Change } from '../store/changes.ts';
import type { Controller, Plan } from './controller.ts';
import { serviceStates } from './in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import { endsDone } from './rollout/done.ts';
import type { ServiceState } from './service-state.ts';
import { isAccepting, isDone, type Slot } from './slots.ts';
import { decideRestart, mayStartAtMs, needsRestartDecision, successorTask } from './succession.ts';
import { slotOrderOf } from './volumes/writers.ts';

/**
 * Applies the restart policy. A task that ended by itself gets a successor in its slot, which is prepared at once and
 * started after the delay of the policy. Tasks held in state Ready are started when their delay has passed and their
 * predecessor has stopped.
 */
export const restartController: Controller = {
  name: 'restart',
  plan(view, { nowMs, scope }) {
    const states = serviceStates(view, scope);
    return joinPlans(
      states.flatMap((state) => state.slotsToCheck.map((slot) => planSlot(state, slot, nowMs))),
    );
  },
};

function planSlot(state: ServiceState, slot: Slot, nowMs: number): Plan {
  return joinPlans([
    { changes: retireEnded(state, slot) },
    restartEnded(state, slot, nowMs),
    startHeld(state, slot, nowMs),
  ]);
}

function retireEnded(state: ServiceState, slot: Slot): Change[] {
  return slot.tasks
    .filter((task) => !isAskedToStop(task) && isTerminal(task.status.state) && !isDone(task))
    .map((task) => ({
      kind: 'setDesired',
      taskId: task.id,
      desired: endsDone(state, task) ? TaskState.Complete : TaskState.Shutdown,
    }));
}

function restartEnded(state: ServiceState, slot: Slot, nowMs: number): Plan {
  if (!needsRestartDecision(slot) || !mayRestart(state, slot)) return EMPTY_PLAN;
  const decision = decideRestart(state, slot, nowMs);
  if (decision.kind === 'never') return EMPTY_PLAN;
  if (decision.kind === 'wait') return waitUntil(decision.untilMs);
  const { kind: _, ...when } = decision;
  return { changes: [successorTask(state, slot, { startFirst: true, ...when })] };
}

/** Global services get no new task on a node that is down, paused or drained, or does not satisfy the placement. */
function mayRestart(state: ServiceState, slot: Slot): boolean {
  if (!state.isGlobal) return true;
  const node = state.node(slot);
  return isAccepting(node) && state.suits(node, state.versionFor(slot).specVersion);
}

function startHeld(state: ServiceState, slot: Slot, nowMs: number): Plan {
  const startFirst = slotOrderOf(state, slot) === 'start-first';
  const heldTasks = slot.tasks.filter((task) => isActive(task) && task.desired === TaskState.Ready);
  return joinPlans(
    heldTasks.map((task): Plan => {
      const fromMs = mayStartAtMs(state, slot, task, startFirst);
      if (fromMs > nowMs) return waitUntil(fromMs);
      return { changes: [{ kind: 'setDesired', taskId: task.id, desired: TaskState.Running }] };
    }),
  );
}
