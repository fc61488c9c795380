import { jobIterationOf } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { isLost, isUnconfirmed, type NodeLookup } from '../slots.ts';
import { isServedTask } from '../volumes/operations/serving.ts';

export interface TaskCounts {
  readonly running: number;
  readonly desired: number;
  readonly completed: number;
}

/**
 * Counts the running, desired and completed tasks of a service. A task counts as running only if its node is ready or its
 * lease keeper reports it, and as desired only if its node is not down.
 * For a job, only the tasks of its current run count.
 */
export function taskCounts(view: StoreView, nodes: NodeLookup, service: Service): TaskCounts {
  const isOfJob = isJob(service.spec.mode);
  const run = jobIterationOf(service);
  let running = 0;
  let wanted = 0;
  let completed = 0;
  for (const task of view.tasks.lazyByService(service.id)) {
    const { state, specVersion } = task;
    if (isOfJob && specVersion !== run) continue;
    if (
      state === TaskState.Running &&
      (!isUnconfirmed(task, nodes) || isServedTask(view, service.id, task.task.id))
    )
      running++;
    if (isOfJob && state === TaskState.Complete) completed++;
    else if (!isAskedToStop(task) && !isLost(task, nodes)) wanted++;
  }
  return { running, desired: desiredTasks(service, wanted), completed };
}

/** As in Docker, the desired tasks of a replicated job are those that may run at the same time. */
function desiredTasks({ spec: { mode }, asleep }: Service, wanted: number): number {
  if (mode.kind === 'replicated') return asleep ? 0 : mode.replicas;
  return mode.kind === 'replicated-job' ? mode.maxConcurrent : wanted;
}
