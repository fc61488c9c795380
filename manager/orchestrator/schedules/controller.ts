import type { JobResult, JobRun, JobSchedule, Service } from '#proto/types/objects.ts';
import { endedAtMs } from '#scheduler/slots.ts';
import type { Controller, Plan } from '../controller.ts';
import { jobStates } from '../in-scope.ts';
import { isRunHeldUp, resultOfRun } from '../jobs.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import type { ServiceState } from '../service-state.ts';
import { nextRunMs, type ScheduleSettings, scheduleIn } from './settings.ts';

/**
 * Starts and ends the runs of scheduled jobs; `jobController` creates their tasks. The store records the time up to which
 * the schedule has been handled (`sinceMs`), so that neither a new leader nor a corrected clock repeats a run.
 */
export const scheduledJobController: Controller = {
  name: 'scheduled-jobs',
  plan(view, { nowMs, scope }) {
    return joinPlans(jobStates(view, scope).map((state) => planService(state, nowMs)));
  },
};

/** Runs in the history of a job. */
const RUNS_MAX = 20;
/** Characters kept of the error of a run. */
const ERROR_CHARS_MAX = 200;
/** If a schedule's `sinceMs` is further in the future than this, it was written with a wrong clock. */
const AHEAD_MS_MAX = 24 * 3_600_000;
/** After the clock is set back, a job skips at most this many scheduled times at which it has already run. */
const LEFT_OUT_MAX = 2;

function planService(state: ServiceState, nowMs: number): Plan {
  const { service } = state;
  const settings = scheduleIn(state.view.cluster, service);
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

/**
 * Whether the clock was set back so far that the job should repeat its runs, not pause until the clock reaches `sinceMs`.
 */
function isTooFarAhead({ sinceMs }: JobSchedule, settings: ScheduleSettings, nowMs: number): boolean {
  let atMs = nowMs;
  for (let count = 0; count <= LEFT_OUT_MAX && atMs <= sinceMs; count++)
    atMs = nextRunMs(settings, atMs) ?? Number.POSITIVE_INFINITY;
  return atMs <= sinceMs || sinceMs > nowMs + AHEAD_MS_MAX;
}

/** Returns the state of a new or changed schedule. Only scheduled times after `nowMs` start runs. */
function begin({ spec, schedule }: Service, rule: string, nowMs: number): JobSchedule {
  return { forceUpdate: spec.task.forceUpdate ?? 0, runs: [], ...schedule, rule, sinceMs: nowMs };
}

/** Starts a run if a scheduled time has passed or a user has forced a run. Several missed times start only one run. */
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
 * Returns the spec version of the next run; 0 makes the store assign a new version. The first run of a spec gets the version
 * of that spec, because clients that wait after an update identify the run by it.
 */
function versionOfNextRun(
  { view, service: { id, specVersion } }: ServiceState,
  { runs }: JobSchedule,
): number {
  // The spec may have run without a record: releases before 0.3.0 ignored the schedule and ran the job at once.
  const hasRun = view.tasks.byService(id).some((task) => task.specVersion === specVersion);
  return hasRun || (runs.at(-1)?.specVersion ?? 0) >= specVersion ? 0 : specVersion;
}

/**
 * Returns when the next run is due: now if a user has forced it, else the next scheduled time; Infinity if there is none.
 */
function dueAtMs(
  { service }: ServiceState,
  { sinceMs, forceUpdate }: JobSchedule,
  settings: ScheduleSettings,
  nowMs: number,
): number {
  if ((service.spec.task.forceUpdate ?? 0) !== forceUpdate) return nowMs;
  return (settings.suspended ? undefined : nextRunMs(settings, sinceMs)) ?? Number.POSITIVE_INFINITY;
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

/** Whether the next run may replace this run: with concurrency `replace`, or if it is stuck and a newer spec may fix it. */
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

/** Records the end of the last run. Scheduled times that passed during the run are skipped, unless it was replaced. */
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
