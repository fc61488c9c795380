import type { TaskStatus } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { type TaskFault, TaskState } from '#proto/types/states.ts';

/** Messages shown to users next to the state, the same as in Docker Swarm. */
const MESSAGES: Partial<Record<TaskState, string>> = {
  [TaskState.Assigned]: 'assigned',
  [TaskState.Accepted]: 'accepted',
  [TaskState.Preparing]: 'preparing',
  [TaskState.Ready]: 'prepared',
  [TaskState.Starting]: 'starting',
  [TaskState.Running]: 'started',
  [TaskState.Complete]: 'finished',
  [TaskState.Shutdown]: 'shutdown',
};

/** Returns the status for the new `state`. Keeps the information about the container and clears the error. */
export function statusInState(
  status: TaskStatus,
  state: TaskState,
  atMs: number,
  info: Partial<TaskStatus> = {},
): TaskStatus {
  const kept = waitingStatus(status, undefined);
  const startedAtMs = state === TaskState.Running ? atMs : status.startedAtMs;
  return {
    ...kept,
    ...info,
    state,
    atMs,
    message: MESSAGES[state] ?? '',
    ...(startedAtMs === undefined ? {} : { startedAtMs }),
  };
}

/**
 * Returns the status after a failure: Rejected before the container was started, Failed afterwards. As in Docker Swarm,
 * the message remains that of the previous state.
 */
export function failedStatus(
  status: TaskStatus,
  error: string,
  atMs: number,
  info: Partial<TaskStatus> = {},
): TaskStatus {
  const state = status.state < TaskState.Starting ? TaskState.Rejected : TaskState.Failed;
  return { ...waitingStatus(status, undefined), ...info, state, atMs, error };
}

/** Returns the status of a task that is still preparing or starting, with the reason, if there is one. */
export function waitingStatus(
  { error: _error, fault: _fault, ...status }: TaskStatus,
  reason: string | undefined,
  fault?: TaskFault,
): TaskStatus {
  return reason === undefined ? status : { ...status, error: reason, ...(fault && { fault }) };
}

/** Returns the status of a running task with what can change while it runs; `status` itself if nothing has. */
export function refreshedStatus(
  status: TaskStatus,
  {
    meshAddr,
    imagePorts,
    openPorts,
    oomKill,
    hasListened,
    hasWrittenFiles,
    error,
    fault,
  }: Partial<TaskStatus>,
): TaskStatus {
  const next = {
    ...waitingStatus(status, error, fault),
    ...(meshAddr && { meshAddr }),
    ...(imagePorts && { imagePorts }),
    ...(openPorts && { openPorts }),
    ...(oomKill && { oomKill }),
    ...(hasListened && { hasListened }),
    ...(hasWrittenFiles && { hasWrittenFiles }),
  };
  return sameValue(next, status) ? status : next;
}

/** Returns the status of a running task with the result of its traffic check: a failure has a reason. */
export function trafficStatus(status: TaskStatus, failure: string | undefined): TaskStatus {
  const started = MESSAGES[TaskState.Running];
  const message =
    failure === undefined ? `${started}` : `${started}, and fails its traffic check: ${failure}`;
  return { ...status, passesTraffic: failure === undefined, message };
}

/** Returns the error for an ended process, with Docker Swarm's text: `task: non-zero exit (1)`. */
export function exitError(code: number, reason: string | undefined): string | undefined {
  if (code === 0) return reason;
  return `task: non-zero exit (${code})${reason === undefined ? '' : `: ${reason}`}`;
}
