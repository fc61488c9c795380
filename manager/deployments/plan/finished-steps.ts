import type { ChangedService } from '#proto/types/deployment.ts';
import type { Task } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { isServer } from '../../orchestrator/roles.ts';
import { isFinishedByRollback, type ServiceState } from '../../orchestrator/service-state.ts';
import { endedByItself, hasSucceeded, newestOf } from '../../orchestrator/slots.ts';
import { successorTask } from '../../orchestrator/succession.ts';
import { changesTasks, haveSameContainers } from '../../orchestrator/wanted-spec.ts';
import type { Change } from '../../store/changes.ts';
import type { TransitionInput } from './transition.ts';

/* Keeps a rollback from running an old migration on newer data, if the migration is an ordinary service that exits with 0. */

/** Whether a service has done its work with an earlier spec, by the tasks that were created before `untilMs`. */
export function hasFinishedWith(
  state: ServiceState,
  spec: ServiceSpec,
  untilMs = Number.POSITIVE_INFINITY,
): boolean {
  if (isJob(spec.mode) || isServer({ ...state.service, spec })) return false;
  if (!state.tasks.some((task) => task.state === TaskState.Complete)) return false;
  const isEarlier = (task: Task): boolean => task.createdAtMs < untilMs;
  return state.slots.every(({ tasks }) => showsFinish(state, spec, tasks.filter(isEarlier)));
}

/** A faulty version of a worker may exit with 0, too, and a rollback must start the one before it. */
function showsFinish(state: ServiceState, spec: ServiceSpec, tasks: readonly Task[]): boolean {
  const succeeded = tasks.filter((task) => hasSucceeded({ ...state.service, spec }, task));
  const own = tasks.findLast((task) => hasContainersOf(state, task, spec));
  // The history of tasks may be shorter than that of deployments.
  if (own === undefined) return succeeded.length > 1 && tasks.every(endedByItself);
  return succeeded.includes(own);
}

function hasContainersOf({ view }: ServiceState, task: Task, spec: ServiceSpec): boolean {
  const revision = view.revision(task.serviceId, task.specVersion);
  return revision !== undefined && haveSameContainers(revision.task, spec.task);
}

/** Returns the changes of tasks that go with a new spec, so that a step stays finished in a rollback, and runs after one. */
export function stepChangesOf(state: ServiceState, spec: ServiceSpec, staysFinished: boolean): Change[] {
  if (!changesTasks(state.service, spec)) return [];
  return staysFinished ? removalsOfUnfinishedRuns(state, spec) : repeatsAfterRollback(state, spec);
}

/** Removes the tasks that follow the last success of each slot, which is then finished again. */
function removalsOfUnfinishedRuns({ service, slots }: ServiceState, spec: ServiceSpec): Change[] {
  return slots.flatMap(({ tasks }) => {
    const last = tasks.findLast((task) => hasSucceeded({ ...service, spec }, task));
    return last === undefined ? [] : removalsAfter(last, tasks);
  });
}

/** Removes a deployment's tasks from the slots that had finished before it. */
export function removalsOfLaterRuns(
  { view, deployment }: TransitionInput,
  { serviceId, before }: ChangedService,
): Change[] {
  const service = presentService(view, serviceId);
  if (service === undefined || before === undefined || isJob(before.mode)) return [];
  return stateOf(view, service).slots.flatMap(({ tasks }) => {
    const last = tasks.findLast(({ createdAtMs }) => createdAtMs < deployment.createdAtMs);
    return last && hasSucceeded({ ...service, spec: before }, last) ? removalsAfter(last, tasks) : [];
  });
}

function removalsAfter(last: Task, tasks: readonly Task[]): Change[] {
  const later = tasks.slice(tasks.indexOf(last) + 1);
  return later.map(({ id }) => ({ kind: 'setDesired', taskId: id, desired: TaskState.Remove }));
}

/**
 * Runs a version again that a rollback has left, as a job would run. No update would replace its last task, although the user
 * may have restored the data from before it.
 */
function repeatsAfterRollback(state: ServiceState, spec: ServiceSpec): Change[] {
  if (!isFinishedByRollback(state.service)) return [];
  return state.slots
    .filter((slot) => hasContainersOf(state, newestOf(slot), spec))
    .map((slot) => successorTask(state, slot, { startFirst: true, isUpdate: true }));
}
