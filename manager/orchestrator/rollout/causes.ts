import type { Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { FAULT_WORDS, isTerminal, TaskState, taskStateName } from '#proto/types/states.ts';
import type { RolloutCause } from '#proto/types/verdict.ts';
import { lostHostText } from '../dependencies/lost-hosts.ts';
import { isInFirstStart, isUnhealthy } from '../lifecycle.ts';
import type { ServiceState } from '../service-state.ts';
import { endedByItself, nodeNameOf, taskNameOf } from '../slots.ts';
import { isLostStep } from '../steps.ts';

/* Puts the failures of tasks into words. */

/** Returns the cause for a task that has ended by itself, or has missed the deadline of an update. */
export function causeOfFailure(state: ServiceState, task: Task): RolloutCause {
  const end = endOf(task);
  if (isLostStep(state, task))
    return causeOf(state, task, 'task-ended', 'was lost with its node, and may have done a part of its work');
  if (!endedByItself(task)) {
    const limit = settingsOf(state.service.spec).updateDeadlineMs / 1_000;
    return causeOf(state, task, 'not-ready', `was not healthy within ${limit} s: ${end}`);
  }
  // An unhealthy task was stopped, so its exit code is no cause.
  if (task.status.fault === 'unhealthy') return causeOf(state, task, 'unhealthy', unhealthyText(task));
  const what =
    task.status.state === TaskState.Complete
      ? 'exited with code 0, but its restart policy expects it to keep running: if it is meant to end, set `restart: "no"`'
      : `failed: ${end.replace(/^task: non-zero exit \((\d+)\)/, 'exit code $1')}`;
  return causeOf(state, task, 'task-ended', what);
}

/** Returns `is unhealthy` with the output of the health check. */
function unhealthyText(task: Task, when = ''): string {
  return `is unhealthy${when}${endOf(task).split(FAULT_WORDS.unhealthy)[1] ?? ''}`;
}

export function causeOfDelay(state: ServiceState, task: Task): RolloutCause {
  if (isUnhealthy(task)) return causeOf(state, task, 'not-ready', activityOf(state, task));
  return causeOf(state, task, 'not-ready', `did not become ready in time: it ${activityOf(state, task)}`);
}

export function causeOf(
  { service, view }: Pick<ServiceState, 'service' | 'view'>,
  task: Task,
  kind: RolloutCause['kind'],
  what: string,
): RolloutCause {
  const { id, nodeId, status } = task;
  const name = taskNameOf(service, task);
  const exitCode = endedByItself(task) ? status.container?.exitCode : undefined;
  return {
    kind,
    message: `task ${name} ${what}`,
    task: {
      id,
      name,
      ...(nodeId !== undefined && { node: nodeNameOf(view.nodes, nodeId) }),
      ...(exitCode !== undefined && { exitCode }),
    },
  };
}

/** Whether Swarm's status names only the task for this cause, because `docker service ps` shows its error. */
export function isEndOfTask({ kind }: RolloutCause): boolean {
  return kind === 'task-ended' || kind === 'unhealthy';
}

/** Returns the end of the status of an update that a cause has stopped. */
export function reasonInStatus(cause: RolloutCause): string {
  return isEndOfTask(cause)
    ? `due to failure or early termination of task ${cause.task?.id}`
    : `because ${cause.message}`;
}

/** Returns what a task is doing, such as `is preparing on node-1`. */
export function activityOf(state: ServiceState, task: Task): string {
  const ofHost = lostHostText(state.view, state.service, task);
  return `${ownActivityOf(state, task)}${ofHost ? `; ${ofHost}` : ''}`;
}

function ownActivityOf({ view }: ServiceState, task: Task): string {
  const { status, nodeId, desired } = task;
  if (isTerminal(status.state)) return `has ended: ${endOf(task)}`;
  if (isUnhealthy(task)) return unhealthyText(task, isInFirstStart(view, task) ? ' in its first start' : '');
  // A starting task runs already: its error names what it lacks so far, such as a listener on its port.
  if (status.error !== undefined)
    return `${status.state === TaskState.Starting ? 'is not ready' : 'cannot start'}: ${status.error}`;
  if (nodeId === undefined) return 'waits for a node';
  const where = `on ${nodeNameOf(view.nodes, nodeId)}`;
  if (status.state === TaskState.Ready && desired === TaskState.Ready)
    return `waits ${where} for ${task.attempt ? 'its restart delay' : 'the task before it to stop'}`;
  const name = taskStateName(status.state);
  // In other states the message only repeats the state.
  return status.message === name || status.state !== TaskState.Preparing
    ? `is ${name} ${where}`
    : `is ${name} ${where}: ${status.message}`;
}

export function endOf({ status }: Task): string {
  return status.state === TaskState.Complete ? 'exit code 0' : (status.error ?? status.message);
}
