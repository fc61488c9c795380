import type { LazyTask } from '#proto/types/lazy-task.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { stateOf } from '../../in-scope.ts';
import { type ServiceState, updateConfigOf } from '../../service-state.ts';
import { isLost } from '../../slots.ts';
import { downUntilMs } from '../../update-progress.ts';
import { boundTasksOf } from '../bindings.ts';
import type { Operating } from './operation.ts';

/* Decides when an operation may stop the tasks of its volumes, and when they have stopped. */

/** A stopped task of a job starts from the beginning, so a move or backup waits this long for its end. */
const JOB_WAIT_MS = 10 * 60_000;

/** Returns the tasks that are bound to one of the volumes, have a node and have not ended. */
export function assignedTasksOf(view: StoreView, volumes: readonly Volume[]): LazyTask[] {
  const tasks = volumes.flatMap((volume) => boundTasksOf(view, volume));
  const assigned = tasks.filter(({ state }) => state >= TaskState.Assigned);
  return [...new Map(assigned.map((task) => [task.task.id, task])).values()];
}

/** Returns the tasks whose end an operation must await. Nothing is known of those on lost nodes. */
export function writersOf(view: StoreView, volumes: readonly Operating[]): LazyTask[] {
  const removals = volumes.filter(({ operation }) => operation.kind === 'remove');
  const tasks = [
    ...assignedTasksOf(view, volumes),
    ...removals.flatMap((each) => leavingTasksOf(view, each)),
  ];
  return tasks.filter((task) => !isLost(task, view.nodes));
}

/** Returns the tasks of removed services that may still use the folder, whether or not they are bound. */
function leavingTasksOf(view: StoreView, { users, operation }: Operating): LazyTask[] {
  return users
    .filter(({ serviceId }) => view.services.get(serviceId)?.pendingDelete)
    .flatMap(({ serviceId }) => view.tasks.lazyByService(serviceId))
    .filter((task) => task.nodeId === operation.nodeId && !isOver(task));
}

/** Returns when the running tasks of these volumes may stop: 0 for now, Infinity until other tasks have changed. */
export function mayStopAtMs(view: StoreView, volumes: readonly Operating[], nowMs: number): number {
  const { kind, stepAtMs, progressAtMs = stepAtMs } = (volumes[0] as Operating).operation;
  if (kind === 'restore') return 0;
  const running = assignedTasksOf(view, volumes).filter(
    (task) => task.state === TaskState.Running && !isAskedToStop(task) && !isLost(task, view.nodes),
  );
  const times = [...Map.groupBy(running, ({ serviceId }) => serviceId)].map(([id, tasks]) => {
    const service = view.services.get(id);
    if (service === undefined) return 0;
    if (isJob(service.spec.mode)) return progressAtMs + JOB_WAIT_MS;
    return maySpareAtMs(stateOf(view, service), tasks, volumes, nowMs);
  });
  return Math.max(0, ...times);
}

/**
 * Replicas with a volume each are often the members of one database. As in an update, no more of them are down at a time than
 * the parallelism allows. Replicas that share the volumes stop together.
 */
function maySpareAtMs(
  state: ServiceState,
  tasks: readonly LazyTask[],
  volumes: readonly Volume[],
  nowMs: number,
): number {
  const { parallelism } = updateConfigOf(state.service);
  const down = state.slots
    .filter(({ key }) => !tasks.some(({ slot }) => slot === key))
    .filter(({ key }) => !state.volumesOf(key).some(({ id }) => volumes.some((each) => each.id === id)))
    .map((slot) => downUntilMs(state, slot))
    .filter((untilMs) => untilMs > nowMs);
  return parallelism === 0 || down.length < parallelism ? 0 : Math.min(...down);
}
