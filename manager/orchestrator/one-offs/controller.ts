import { isOneOff } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Controller, Plan } from '../controller.ts';
import { jobStates } from '../in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import type { ServiceState } from '../service-state.ts';
import { isOnNode } from '../volumes/bindings.ts';

/** Time for the client to read the exit status, and for the scheduler to find a node. */
const IDLE_MS_MAX = 60_000;

/**
 * Removes the job of a one-off task when it has had no task on a node for a while: its client was killed, or it found no node
 * and must not run at some later time. Usually the client removes the job first.
 */
export const oneOffController: Controller = {
  name: 'one-offs',
  plan(view, { nowMs, scope }) {
    const oneOffs = jobStates(view, scope).filter(({ service }) => isOneOff(service.spec));
    return joinPlans(oneOffs.map((state) => planRemoval(state, nowMs)));
  },
};

function planRemoval({ service, tasks }: ServiceState, nowMs: number): Plan {
  if (tasks.some((task) => isOnNode(task) && task.desired < TaskState.Shutdown)) return EMPTY_PLAN;
  const idleSinceMs = tasks
    .filter(({ state }) => state >= TaskState.Assigned)
    .reduce((latest, { task }) => Math.max(latest, task.updatedAtMs), service.createdAtMs);
  if (nowMs < idleSinceMs + IDLE_MS_MAX) return waitUntil(idleSinceMs + IDLE_MS_MAX);
  return { changes: [{ kind: 'delete', table: 'service', id: service.id }] };
}
