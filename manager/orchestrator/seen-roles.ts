import type { SeenRole } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { runningSinceMs } from '#scheduler/slots.ts';
import { managersRun } from '../store/releases.ts';
import type { Controller, Plan } from './controller.ts';
import { serviceStates } from './in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from './plans.ts';
import { isServer, mayEnd } from './roles.ts';
import type { ServiceState } from './service-state.ts';
import { activeOf, newestOf } from './slots.ts';

/** Replicas run the same program, so some tasks stand for all. */
const TASKS_READ_MAX = 32;

/** Stores what the tasks of a service show of its role, because the history of tasks is short. */
export const seenRoleController: Controller = {
  name: 'seen-roles',
  plan(view, { scope, nowMs }) {
    const open = serviceStates(view, scope).filter(({ service }) => !isServer(service));
    return open.length > 0 && managersRun(view, '0.7.0')
      ? joinPlans(open.map((state) => planService(state, nowMs)))
      : EMPTY_PLAN;
  },
};

function planService(state: ServiceState, nowMs: number): Plan {
  const { id: serviceId, seenAs } = state.service;
  const store = (role?: SeenRole): Plan => ({
    changes: [{ kind: 'setSeenAs', serviceId, ...(role && { role }) }],
  });
  if (hasListened(state)) return store('server');
  if (seenAs === undefined) return isDone(state) ? store('step') : EMPTY_PLAN;
  // A worker may have exited with 0 once, as in a faulty version. It would otherwise hold up every drain.
  const untilMs = runsAsStepUntilMs(state);
  return untilMs <= nowMs ? store() : waitUntil(untilMs);
}

function hasListened({ service, tasks }: ServiceState): boolean {
  if (!followsCompose(service.spec)) return false;
  const begun = tasks.filter(({ state }) => state >= TaskState.Starting).slice(0, TASKS_READ_MAX);
  return begun.some(({ task }) => task.status.hasListened);
}

/** Whether the last task of a slot has exited with 0, and the service has no other task. */
function isDone(state: ServiceState): boolean {
  if (!mayEnd(state.service) || !state.tasks.some((task) => task.state === TaskState.Complete)) return false;
  const { slots } = state;
  return (
    slots.flatMap(activeOf).length === 0 &&
    slots.some((slot) => newestOf(slot).status.state === TaskState.Complete)
  );
}

/** The role outlasts a rollback's wait for the task, so that a cut step is reported. */
function runsAsStepUntilMs({ service, slots }: ServiceState): number {
  const starts = slots.flatMap(activeOf).flatMap((task) => runningSinceMs(task) ?? []);
  return (
    starts.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY) +
    2 * settingsOf(service.spec).updateDeadlineMs
  );
}
