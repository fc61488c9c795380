import { iterationOf } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { isLost, isUnconfirmed } from '../orchestrator/slots.ts';
import type { StoreView } from '../store/view.ts';
import type { TaskCounts } from './convert/service-view.ts';

/**
 * Returns the running, desired and completed tasks of a service. Tasks on nodes that are down do not count, those on nodes
 * that have not reported not as running, and tasks of a job only in its current run.
 */
export function taskCounts(view: StoreView, service: Service): TaskCounts {
  const isOfJob = isJob(service.spec.mode);
  const run = iterationOf(service);
  let running = 0;
  let wanted = 0;
  let completed = 0;
  for (const task of view.tasks.lazyByService(service.id)) {
    const { state, specVersion } = task;
    if (isOfJob && specVersion !== run) continue;
    if (state === TaskState.Running && !isUnconfirmed(task, view.nodes)) running++;
    if (isOfJob && state === TaskState.Complete) completed++;
    else if (!isAskedToStop(task) && !isLost(task, view.nodes)) wanted++;
  }
  return { running, desired: desiredTasks(service, wanted), completed };
}

/** As in Docker, the desired tasks of a replicated job are those that may run at the same time. */
function desiredTasks({ spec: { mode } }: Service, wanted: number): number {
  if (mode.kind === 'replicated') return mode.replicas;
  return mode.kind === 'replicated-job' ? mode.maxConcurrent : wanted;
}
