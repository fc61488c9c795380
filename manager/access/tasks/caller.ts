import { ShoalError } from '#proto/base/errors.ts';
import { type Caller, TASK_CALLER_PREFIX } from '#proto/types/access/caller.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { hasRole } from '#proto/types/access/rights.ts';
import { haveSameSockets, socketRightsOf } from '#proto/types/access/task-socket.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';

/** A node's claim that a request comes from the socket of one of its tasks. */
export interface TaskClaim {
  readonly taskId: string;
  /** From the node's certificate. */
  readonly nodeId: string | undefined;
}

/**
 * Returns the caller of the requests on a task's socket; undefined if the task has no rights. A task that was created with
 * other labels has none: it must neither keep withdrawn rights, nor get those that are meant for its successor's image.
 */
export function taskCallerOf(view: StoreView, { taskId, nodeId }: TaskClaim): Caller | undefined {
  const task = view.tasks.get(taskId as TaskId);
  if (task?.nodeId === undefined || task.nodeId !== nodeId || isTerminal(task.status.state)) return undefined;
  const service = view.services.get(task.serviceId);
  if (service === undefined || service.pendingDelete) return undefined;
  const project = projectOf(view, 'service', service);
  const rights = socketRightsOf(service.spec, project);
  const labels = view.revision(task.serviceId, task.specVersion)?.serviceLabels;
  if (rights === undefined || !haveSameSockets(labels, service.spec.labels)) return undefined;
  const caller = { name: TASK_CALLER_PREFIX + service.spec.name, credential: taskId, address: '', rights };
  return hasRole(rights, 'viewer', project) ? { ...caller, project } : caller;
}

/** Like `taskCallerOf`; throws FORBIDDEN if the task has no rights. */
export function requireTaskCaller(view: StoreView, claim: TaskClaim): Caller {
  const caller = taskCallerOf(view, claim);
  if (caller !== undefined) return caller;
  throw new ShoalError(
    'FORBIDDEN',
    `the socket of task ${claim.taskId} has no rights: the task has ended, or the labels shoal.api… of its service have changed, which apply to new tasks`,
  );
}
