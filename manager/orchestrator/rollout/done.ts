import type { Task } from '#proto/types/objects.ts';
import { followsCompose, settingsOf } from '#proto/types/settings/read.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { compareAge, isActive, slotKeyOf } from '#scheduler/slots.ts';
import { lacksRestart } from '../roles.ts';
import type { ServiceState } from '../service-state.ts';
import { activeOf, endedByItself, hasSucceeded, isDone } from '../slots.ts';
import { isBeingDeployed } from '../stacks.ts';

/**
 * Whether a task is done, or is about to be marked so: it has exited with 0, and its service runs once or has no `restart`. The mark
 * is the desired state Complete, which outlasts a change of the service.
 */
export function endsDone(state: ServiceState, task: Task): boolean {
  if (task.status.state !== TaskState.Complete || isAskedToStop(task)) return false;
  if (isDone(task)) return true;
  const { service } = state;
  return (settingsOf(service.spec).runsOnce || lacksRestart(service)) && !state.isOutdated(task);
}

/** For a deployment, as for Compose, a task that exits with 0 and is not restarted has succeeded. For Swarm it has failed. */
export function isMeantToEnd(state: ServiceState, task: Task): boolean {
  const { view, service } = state;
  if (endsDone(state, task)) return true;
  return hasSucceeded(service, task) && (isBeingDeployed(view, service) || repeatsStep(state, task));
}

/**
 * Whether a task of a Compose service follows one that has ended, as after `service update --force` of a step. A failed one may
 * as well be a crashed replica of a server, so it counts only if no task is left to be replaced.
 */
function repeatsStep(state: ServiceState, task: Task): boolean {
  const { service, slots } = state;
  if (!followsCompose(service.spec)) return false;
  const tasks = slots.find(({ key }) => key === slotKeyOf(task))?.tasks ?? [];
  const before = tasks.findLast((each) => compareAge(each, task) < 0);
  if (before === undefined || !endedByItself(before)) return false;
  if (before.status.state === TaskState.Complete) return true;
  return !tasks.some(isActive) && !slots.flatMap(activeOf).some((each) => state.isOutdated(each));
}
