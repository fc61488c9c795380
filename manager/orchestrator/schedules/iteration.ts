import { isScheduled, jobIterationOf } from '#proto/types/job-schedule.ts';
import type { JobRun, Service } from '#proto/types/objects.ts';

/*
 * Computes the `JobIteration` of the API. The Docker client reads it once for a replicated job, and then waits for tasks
 * with that iteration. A scheduled run has no spec version until it starts, so its iteration is derived from the previous
 * run.
 */

/** Returns the iteration that clients wait for: of the first or a forced run if it has not started, else of the last run. */
export function awaitedIteration(service: Service): number {
  const version = jobIterationOf(service);
  if (!isScheduled(service.spec)) return version;
  const runs = service.schedule?.runs ?? [];
  const hasStarted = runs.at(-1)?.specVersion === version;
  return iterationAfter(runs.at(hasStarted ? -2 : -1));
}

/** Returns the iteration of a job's tasks with this spec version. */
export function iterationOfTasks({ spec, schedule }: Service, specVersion: number): number {
  const runs = isScheduled(spec) ? (schedule?.runs ?? []) : [];
  const at = runs.findIndex((run) => run.specVersion === specVersion);
  return at < 0 ? specVersion : iterationAfter(runs[at - 1]);
}

/** Returns a number above the iterations and spec versions of all earlier runs; 0 for the first run in the history. */
function iterationAfter(run: JobRun | undefined): number {
  return run === undefined ? 0 : run.specVersion + 1;
}
