import type { JobResult, JobRun, JobSchedule, Service } from '#proto/types/objects.ts';
import { endedAtMs } from '#scheduler/slots.ts';
import type { Controller, Plan } from '../controller.ts';
import { jobStates } from '../in-scope.ts';
import { isRunHeldUp, resultOfRun } from '../jobs.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import type { ServiceState } from '../service-state.ts';
import { nextTime } from './next-time.ts';
import { type ScheduleSettings, scheduleOf } from './settings.ts';

/**
 * Starts and ends the runs of scheduled jobs; `jobController` creates their tasks. The store records up to which time
 * runs were started, so that neither a new leader nor a corrected clock repeats one.
 */
export const scheduledJobController: Controller = {
  name: 'scheduled-jobs',
  plan(view, { nowMs, scope }) {
    // Set once no manager runs a release before 0.3.0, which could not read the changes.
    if (!view.cluster?.keepsRevisions) return EMPTY_PLAN;
    return joinPlans(jobStates(view, scope).map((state) => planService(state, nowMs)));
  },
};

/** Runs in the history of a job. */
const RUNS_MAX = 20;
/** Characters kept of the error of a run. */
const ERROR_CHARS_MAX = 200;
/** If runs are recorded further in the future than this, a wrong clock has recorded them. */
const AHEAD_MS_MAX = 24 * 3_600_000;
/** Scheduled times that a job leaves out after its clock was set back, because it has run at these already. */
const LEFT_OUT_MAX = 2;

function planService(state: ServiceState, nowMs: number): Plan {
  const { service } = state;
  const settings = scheduleOf(service.spec);
  if (settings === undefined) return service.schedule === undefined ? EMPTY_PLAN : put(state, undefined);
  const { schedule } = service;
  const rule = settings.suspended ? '' : `${settings.expression} ${settings.timeZone}`;
  if (schedule?.rule !== rule) return put(state, begin(service, rule, nowMs));
  if (isTooFarAhead(schedule, settings, nowMs)) return put(state, { ...schedule, sinceMs: nowMs });
  const { forceUpdate = 0 } = service.spec.task;
  // A rollback has restored an older spec.
  if (forceUpdate < schedule.forceUpdate) return put(state, { ...schedule, forceUpdate });
  const run = schedule.runs.at(-1);
  if (run === undefined || run.endedAtMs !== undefined) return maybeStart(state, schedule, settings, nowMs);
  // A version newer than the view exists only in this draft. Handle the run after the commit.
  return run.specVersion > state.view.version ? EMPTY_PLAN : maybeEnd(state, schedule, run, settings, nowMs);
}

/** Whether the clock was set back so far that the job should repeat times instead of pausing until it has caught up. */
function isTooFarAhead(
  { sinceMs }: JobSchedule,
  { cron, timeZone }: ScheduleSettings,
  nowMs: number,
): boolean {
  let atMs = nowMs;
  for (let count = 0; count <= LEFT_OUT_MAX && atMs <= sinceMs; count++)
    atMs = nextTime(cron, timeZone, atMs) ?? Number.POSITIVE_INFINITY;
  return atMs <= sinceMs || sinceMs > nowMs + AHEAD_MS_MAX;
}

/** Returns the state of a new or changed schedule: later times are due. */
function begin({ spec, schedule }: Service, rule: string, nowMs: number): JobSchedule {
  return { forceUpdate: spec.task.forceUpdate ?? 0, runs: [], ...schedule, rule, sinceMs: nowMs };
}

/** Starts a run if a time has passed since the last one, but only one for several times, or if a user has forced one. */
function maybeStart(
  state: ServiceState,
  schedule: JobSchedule,
  settings: ScheduleSettings,
  nowMs: number,
): Plan {
  const { forceUpdate = 0 } = state.service.spec.task;
  const dueMs = dueAtMs(state, schedule, settings, nowMs);
  if (dueMs > nowMs) return waitUntil(dueMs);
  const run: JobRun = { specVersion: versionOfNextRun(state, schedule), dueMs, startedAtMs: nowMs };
  const runs = [...schedule.runs, run].slice(-RUNS_MAX);
  return put(state, { ...schedule, forceUpdate, sinceMs: Math.max(schedule.sinceMs, nowMs), runs });
}

/**
 * The first run of a spec has its version: clients that wait for the run after an update know it by this number. The store
 * replaces 0 by a new version.
 */
function versionOfNextRun(
  { view, service: { id, specVersion } }: ServiceState,
  { runs }: JobSchedule,
): number {
  // Managers of releases before 0.3.0 ran a scheduled job at once.
  const hasRun = view.tasks.byService(id).some((task) => task.specVersion === specVersion);
  return hasRun || (runs.at(-1)?.specVersion ?? 0) >= specVersion ? 0 : specVersion;
}

/** Returns the first scheduled time without a run, the present if a user has forced one, or Infinity. */
function dueAtMs(
  { service }: ServiceState,
  { sinceMs, forceUpdate }: JobSchedule,
  { suspended, cron, timeZone }: ScheduleSettings,
  nowMs: number,
): number {
  if ((service.spec.task.forceUpdate ?? 0) !== forceUpdate) return nowMs;
  return (suspended ? undefined : nextTime(cron, timeZone, sinceMs)) ?? Number.POSITIVE_INFINITY;
}

/** Ends the run in progress if its tasks have ended, its deadline has passed, or the next run replaces it. */
function maybeEnd(
  state: ServiceState,
  schedule: JobSchedule,
  run: JobRun,
  settings: ScheduleSettings,
  nowMs: number,
): Plan {
  const result = resultOfRun(state, nowMs);
  if (result !== undefined) {
    const tasks = state.view.tasks.byService(state.service.id).filter((task) => isOf(run, task));
    const lastMs = Math.max(run.startedAtMs, ...tasks.map(endedAtMs));
    const error =
      result === 'failed' ? tasks.findLast(({ status }) => status.error)?.status.error : undefined;
    return end(state, schedule, { result, endedAtMs: lastMs, error });
  }
  const { deadlineMs = Number.POSITIVE_INFINITY } = settings;
  const overMs = run.startedAtMs + deadlineMs;
  if (nowMs >= overMs)
    return end(state, schedule, { result: 'failed', endedAtMs: nowMs, error: 'its deadline has passed' });
  const replacedMs = mayReplace(state, run, settings)
    ? dueAtMs(state, schedule, settings, nowMs)
    : Number.POSITIVE_INFINITY;
  if (nowMs >= replacedMs) return end(state, schedule, { result: 'replaced', endedAtMs: nowMs });
  return waitUntil(Math.min(overMs, replacedMs));
}

/** Unless the job's settings allow replacing runs, one is replaced only if it is stuck and the spec has changed, which may repair it. */
function mayReplace(
  state: ServiceState,
  { specVersion }: JobRun,
  { concurrency }: ScheduleSettings,
): boolean {
  return concurrency === 'replace' || (specVersion < state.service.specVersion && isRunHeldUp(state));
}

function isOf(run: JobRun, task: { readonly specVersion: number }): boolean {
  return task.specVersion === run.specVersion;
}

interface RunEnd {
  readonly result: JobResult;
  readonly endedAtMs: number;
  readonly error?: string | undefined;
}

/** Scheduled times during the run are skipped, unless the next run replaces it. */
function end(state: ServiceState, schedule: JobSchedule, { error, ...how }: RunEnd): Plan {
  const runs = schedule.runs.map((run, index) => {
    const isLast = index === schedule.runs.length - 1;
    return isLast ? { ...run, ...how, ...(error && { error: error.slice(0, ERROR_CHARS_MAX) }) } : run;
  });
  const skippedMs = how.result === 'replaced' ? 0 : how.endedAtMs;
  return put(state, { ...schedule, runs, sinceMs: Math.max(schedule.sinceMs, skippedMs) });
}

function put({ service }: ServiceState, schedule: JobSchedule | undefined): Plan {
  return { changes: [{ kind: 'setJobSchedule', serviceId: service.id, ...(schedule && { schedule }) }] };
}
