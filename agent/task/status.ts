import type { TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';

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
  const { error: _gone, ...kept } = status;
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
  return { ...status, ...info, state, atMs, error };
}

/** Returns the status of a task that is still preparing or starting, with the reason, if there is one. */
export function waitingStatus({ error: _, ...status }: TaskStatus, reason: string | undefined): TaskStatus {
  return reason === undefined ? status : { ...status, error: reason };
}

/** Returns the status of a running task with what changes when its service gets HTTP routes; `status` itself if nothing does. */
export function routedStatus(
  status: TaskStatus,
  { meshAddr, imagePorts, error }: Pick<TaskStatus, 'meshAddr' | 'imagePorts' | 'error'>,
): TaskStatus {
  const next = {
    ...waitingStatus(status, error),
    ...(meshAddr && { meshAddr }),
    ...(imagePorts && { imagePorts }),
  };
  const isSame =
    next.error === status.error &&
    next.meshAddr === status.meshAddr &&
    next.imagePorts?.join() === status.imagePorts?.join();
  return isSame ? status : next;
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
